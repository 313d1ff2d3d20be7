/**
 * Reads the text format of Prometheus (0.0.4) and accepts nothing that the description of the format does not allow.
 * It is written from that description, and shares no code with the program that it checks.
 */
export interface Series {
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

interface Family {
  readonly type: string
  readonly help: string
}

export interface Scrape {
  readonly series: readonly Series[]
  readonly families: ReadonlyMap<string, Family>
  /** The value of the only series with this name and these labels, others ignored. */
  value(name: string, labels?: Readonly<Record<string, string>>): number | undefined
}

const NAME = /^[a-zA-Z_:][a-zA-Z0-9_:]*$/
const LABEL = /^([a-zA-Z_][a-zA-Z0-9_]*)="((?:[^"\\\n]|\\[\\n"])*)"(,|$)/
const NUMBER = /^-?\d+(\.\d+)?(e[+-]?\d+)?$/

/** @throws Error that names the line */
export function parseStrictly(text: string): Scrape {
  if (text !== '' && !text.endsWith('\n')) throw new Error('the last line has no end')
  const reader = new Reader()
  for (const line of text.split('\n').slice(0, -1)) reader.read(line)
  reader.end()
  const { series, families } = reader
  return {
    series,
    families,
    value: (name, labels = {}) => {
      const fit = series.filter(
        (one) =>
          one.name === name && Object.entries(labels).every(([key, value]) => one.labels[key] === value),
      )
      if (fit.length > 1) throw new Error(`${fit.length} series of ${name} fit`)
      return fit[0]?.value
    },
  }
}

class Reader {
  readonly series: Series[] = []
  readonly families = new Map<string, Family>()
  private readonly seen = new Set<string>()
  private help: readonly [name: string, text: string] | undefined
  private current: { readonly name: string; readonly type: string; lines: number } | undefined

  read(line: string): void {
    const [mark, word, name = '', ...rest] = line.split(' ')
    if (mark !== '#') return this.readSeries(line)
    if (!NAME.test(name)) throw new Error(`not a name: ${line}`)
    const text = rest.join(' ')
    if (word === 'HELP') {
      this.end()
      if (!/^([^\\]|\\[\\n])+$/.test(text)) throw new Error(`not a help text: ${line}`)
      this.help = [name, unescaped(text)]
    } else if (word === 'TYPE') this.begin(name, text)
    else throw new Error(`neither HELP nor TYPE: ${line}`)
  }

  /** The lines of one family stand together, and there is at least one. */
  end(): void {
    if (this.current?.lines === 0 || (this.help !== undefined && this.current === undefined))
      throw new Error(`${this.current?.name ?? this.help?.[0]} has no series`)
    this.current = undefined
    this.help = undefined
  }

  private begin(name: string, type: string): void {
    if (this.help?.[0] !== name) throw new Error(`${name} has no help`)
    if (this.families.has(name)) throw new Error(`${name} comes twice`)
    if (!['gauge', 'counter', 'histogram'].includes(type)) throw new Error(`${name} has the type ${type}`)
    this.families.set(name, { type, help: this.help[1] })
    this.current = { name, type, lines: 0 }
  }

  private readSeries(line: string): void {
    const [, name = '', , inner = '', number = ''] = /^([^{ ]+)(\{(.*)\})? (\S+)$/.exec(line) ?? []
    const { current } = this
    if (!NAME.test(name) || current === undefined) throw new Error(`not a series: ${line}`)
    const suffixes = current.type === 'histogram' ? ['_bucket', '_sum', '_count'] : ['']
    if (!suffixes.some((suffix) => name === current.name + suffix))
      throw new Error(`${name} stands among ${current.name}`)
    if (!NUMBER.test(number)) throw new Error(`not a number: ${line}`)
    const labels = labelsOf(inner, line)
    const identity = JSON.stringify([name, Object.entries(labels).sort()])
    if (this.seen.has(identity)) throw new Error(`a series comes twice: ${line}`)
    this.seen.add(identity)
    current.lines += 1
    this.series.push({ name, labels, value: Number(number) })
  }
}

function labelsOf(text: string, line: string): Readonly<Record<string, string>> {
  const labels: Record<string, string> = {}
  let rest = text
  while (rest !== '') {
    const [whole, name = '', value = '', end] = LABEL.exec(rest) ?? []
    if (whole === undefined || name in labels) throw new Error(`labels of ${line}`)
    labels[name] = unescaped(value)
    rest = rest.slice(whole.length)
    if (end === ',' && rest === '') throw new Error(`labels of ${line}`)
  }
  return labels
}

const unescaped = (text: string): string =>
  text.replace(/\\(.)/g, (_, escaped: string) => (escaped === 'n' ? '\n' : escaped))
