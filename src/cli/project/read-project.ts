/** Reads `populi.project.toml`. The definitions of the options of `populi run` read its values, so both accept the same. */
import { statSync } from 'node:fs'
import { isAbsolute, relative, resolve, sep } from 'node:path'
import type { Option } from 'commander'
import { CodedError, fileTrouble, LIMITS, toCodedError } from '../../base/index.ts'
import { nearest, shownText, switchKind, valueFrom } from '../../base/values/index.ts'

/** The shell command that prepares the copy of the folder, and the files after whose change it runs again. */
export interface Setup {
  readonly run: string
  readonly when: readonly string[]
}

interface ReadProject {
  /** Values by the names that commander gives them, such as `minVram`. */
  readonly options: Readonly<Record<string, unknown>>
  /** The same for people, such as `gpus = 2`, by the same names. Variables are only named. */
  readonly shown: ReadonlyMap<string, string>
  readonly setup: Setup | undefined
}

type Table = Readonly<Record<string, unknown>>

const SETUP = 'setup'
const SETUP_WHEN = 'setup-when'
/** Options that can be repeated take a list. */
const LISTS: readonly string[] = ['with', 'label', 'path']

export class ProjectReader {
  private readonly path: string
  private readonly root: string
  private readonly known: ReadonlyMap<string, Option>

  /** @param known the options that the file can contain, by their names. */
  constructor(path: string, root: string, known: ReadonlyMap<string, Option>) {
    this.path = path
    this.root = root
    this.known = known
  }

  /** @throws CodedError `project.invalid`, `project.unknown_option`, `project.unreadable`, `input.not_text`, `limit.exceeded` */
  async read(): Promise<ReadProject> {
    const { [SETUP]: run, [SETUP_WHEN]: when, ...rest } = await this.table()
    const options: Record<string, unknown> = {}
    const shown = new Map<string, string>()
    for (const [key, given] of Object.entries(rest)) {
      const option = this.known.get(key)
      if (option === undefined) throw this.unknown(key)
      const name = option.attributeName()
      options[name] = this.value(option, key, given)
      const names = Object.keys(Object(given)).map((variable) => `env.${variable}`)
      shown.set(name, key === 'env' ? names.join(', ') : `${key} = ${shownText(JSON.stringify(given))}`)
    }
    return { options, shown, setup: this.setup(run, when) }
  }

  private async table(): Promise<Table> {
    // Most commands run without such a file, and need no parser.
    const { parseToml, readTextFile } = await import('../../node/text-files/index.ts')
    let text: string
    try {
      text = readTextFile(this.path, LIMITS.writtenFileBytesMax)
    } catch (cause) {
      if (cause instanceof CodedError) throw cause
      throw new CodedError('project.unreadable', { path: this.path, reason: fileTrouble(cause) }, { cause })
    }
    // A shell would take the carriage returns of Windows as a part of the last word.
    return parseToml(text.replaceAll('\r\n', '\n'), ({ line, got, why }) =>
      this.invalid(
        `line ${line}`,
        this.withoutSecret(got),
        `TOML with texts in quotes, such as on = "attic" (${why})`,
      ),
    )
  }

  /** The line of an environment variable could contain a secret. */
  private withoutSecret(line: string): string {
    const [, key = ''] = /^([\w-]+)\s*=/.exec(line) ?? []
    const isOption = key !== 'env' && (this.known.has(key) || key === SETUP || key === SETUP_WHEN)
    return isOption || !line.includes('=') ? line : `${line.slice(0, line.indexOf('='))}= …`
  }

  private value(option: Option, key: string, given: unknown): unknown {
    if (key === 'env') return this.variables(option, given)
    if (!option.required) {
      const isOn = this.accepted(key, () => valueFrom(switchKind, key, given))
      return option.negate ? !isOn : isOn
    }
    const texts = LISTS.includes(key) ? this.texts(key, given) : [this.text(key, given)]
    const value = this.parsed(
      option,
      key,
      texts.map((one) => this.placed(key, one)),
    )
    // Only now, because the option may refuse the number for a better reason.
    this.checkPoint(key, given)
    return value
  }

  private variables(option: Option, given: unknown): unknown {
    if (typeof given !== 'object' || given === null || Array.isArray(given) || given instanceof Date)
      throw this.invalid('env', '…', 'a table such as env = { STEPS = "500" }')
    const pairs = Object.entries(given).map(([name, value]) => {
      if (!/^[^=\0]+$/.test(name)) throw this.invalid('env', name, 'names without "="')
      this.checkPoint(`env.${name}`, value)
      return `${name}=${this.text(`env.${name}`, value, true)}`
    })
    return this.parsed(option, 'env', pairs)
  }

  /** Gives the texts to the option one after another, as commander does when an option is repeated. */
  private parsed(option: Option, key: string, texts: readonly string[]): unknown {
    const { parseArg } = option
    if (parseArg === undefined) return texts[0]
    return this.accepted(key, () =>
      texts.reduce<unknown>((before, text) => parseArg.call(option, text, before), undefined),
    )
  }

  /** Names the file in the errors of `read`. */
  private accepted<Value>(key: string, read: () => Value): Value {
    try {
      return read()
    } catch (thrown) {
      const { code, details } = toCodedError(thrown)
      if (code !== 'input.invalid') throw thrown
      throw this.invalid(key, String(details['got']), String(details['accepts']))
    }
  }

  private texts(key: string, given: unknown): readonly string[] {
    return Array.isArray(given) ? given.map((one) => this.text(key, one)) : [this.text(key, given)]
  }

  /** @param isSecret the value may be a secret, so the error does not repeat it. */
  private text(key: string, given: unknown, isSecret = false): string {
    const got = isSecret ? '…' : shownText(given)
    if (['string', 'boolean', 'number'].includes(typeof given)) return String(given)
    throw this.invalid(key, got, 'one text in quotes')
  }

  /** A version such as 3.10 would silently become another one. */
  private checkPoint(key: string, given: unknown): void {
    if (typeof given === 'number' && !Number.isSafeInteger(given))
      throw this.invalid(
        key,
        '…',
        'quotes around a number with a decimal point, because TOML reads 3.10 as 3.1',
      )
  }

  /** Relative paths in the file begin at its folder. */
  private placed(key: string, text: string): string {
    if (key === 'with') return resolve(this.root, this.inside(key, text))
    return key === 'cwd' && !text.startsWith('@') ? resolve(this.root, text) : text
  }

  private setup(run: unknown, when: unknown): Setup | undefined {
    if (run === undefined) {
      if (when === undefined) return undefined
      throw this.invalid(SETUP_WHEN, shownText(when), 'setup as well, such as setup = "uv sync"')
    }
    if (typeof run !== 'string' || run.trim() === '')
      throw this.invalid(SETUP, shownText(run), 'a shell command, such as "uv sync"')
    return {
      run,
      when: when === undefined ? [] : this.texts(SETUP_WHEN, when).map((one) => this.fileInside(one)),
    }
  }

  /** The path of a file, seen from the folder of the project. */
  private inside(key: string, path: string): string {
    const found = relative(this.root, resolve(this.root, path))
    if (found !== '' && found !== '..' && !found.startsWith(`..${sep}`) && !isAbsolute(found)) return found
    throw this.invalid(key, path, `a path in ${this.root}`)
  }

  /** The file need not exist yet, because the setup may write it. */
  private fileInside(path: string): string {
    const found = this.inside(SETUP_WHEN, path)
    if (statSync(resolve(this.root, found), { throwIfNoEntry: false })?.isDirectory() === true)
      throw this.invalid(SETUP_WHEN, path, 'a file, not a folder')
    return found
  }

  private invalid(key: string, got: string, accepts: string): CodedError {
    return new CodedError('project.invalid', { path: this.path, key, got, accepts })
  }

  private unknown(key: string): CodedError {
    const known = [...this.known.keys(), SETUP, SETUP_WHEN].sort()
    const meant = nearest(key, known)
    return new CodedError('project.unknown_option', {
      path: this.path,
      key,
      known: known.join(', '),
      ...(meant !== undefined && { meant }),
    })
  }
}
