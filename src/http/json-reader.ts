/**
 * Reads JSON as the old server does, directly into the shape that a route expects. A text that is not JSON gets 400,
 * and JSON of the wrong shape gets 422. The first takes precedence wherever it stands in the text. So the reader reads
 * the whole text, and remembers the first value that does not fit.
 *
 * It is written by hand because no parser offers what is needed. `JSON.parse` turns `1.0` into an integer, keeps the
 * last of two equal keys and accepts half a surrogate pair. Its reviver shows the source of numbers, but not the key
 * that was lost. Packages for exact numbers (lossless-json) recurse without a limit, and their errors have no kind and
 * no line. Strings with escapes are left to `JSON.parse`. A small body takes about a microsecond. A property test
 * compares accepted texts with `JSON.parse`.
 */
import { LIMITS } from '../base/index.ts'
import { type Field, FLOAT_MAX, type ObjectShape, type Shape, type ValueOfShape } from '../contract/index.ts'

/** A parse error. `detail` gives the position and the problem in ASCII, and never quotes the body. */
interface JsonFault {
  readonly kind: 'notJson' | 'wrongShape'
  readonly detail: string
}

/** Thrown to abort parsing at a syntax error. It is always caught in this file. */
class SyntaxFault extends Error {
  readonly at: number

  constructor(what: string, at: number) {
    super(what)
    this.at = at
  }
}

export function parseLegacyJson<const Of extends ObjectShape>(
  shape: Of,
  text: string,
): { readonly value: ValueOfShape<Of> } | { readonly fault: JsonFault } {
  const reader = new JsonReader(text)
  try {
    const value = reader.readAll(shape)
    if (reader.misfit === undefined) return { value: value as ValueOfShape<Of> }
    return { fault: { kind: 'wrongShape', detail: reader.misfit } }
  } catch (thrown) {
    if (!(thrown instanceof SyntaxFault)) throw thrown
    return { fault: { kind: 'notJson', detail: `${thrown.message} ${place(text, thrown.at)}` } }
  }
}

/** Names of the kinds of values, for error texts. */
const NAMES = {
  object: 'a map',
  list: 'a sequence',
  text: 'a string',
  flag: 'a boolean',
  null: 'null',
} as const
const EXPECTED: Readonly<Record<Shape['kind'], string>> = {
  text: 'a string',
  word: 'one of its words',
  flag: 'a boolean',
  unsigned: 'a whole number from 0 on',
  float: 'a number',
  list: 'a sequence',
  counts: 'a map',
  object: 'a map',
}

const SPACE = /[ \t\n\r]*/y
const NUMBER = /-?(?:0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?/y
const WORDS = [
  ['true', true],
  ['false', false],
  ['null', null],
] as const

const QUOTE = 0x22
const BACKSLASH = 0x5c
const COMMA = 0x2c
const COLON = 0x3a
const OPEN_LIST = 0x5b
const CLOSE_LIST = 0x5d
const OPEN_OBJECT = 0x7b
const CLOSE_OBJECT = 0x7d

class JsonReader {
  /** Describes the first value that does not match its shape. */
  misfit: string | undefined
  private readonly text: string
  private at = 0
  private depth = 0
  /** The field path of the value being parsed, for error messages. */
  private readonly path: string[] = []

  constructor(text: string) {
    this.text = text
  }

  readAll(shape: Shape): unknown {
    const value = this.value(shape)
    if (value === null) this.mismatch(shape, NAMES.null)
    this.space()
    if (this.at < this.text.length) throw new SyntaxFault('trailing characters', this.at)
    return value
  }

  /** Parses one JSON value. @param shape `undefined` for an unknown field. @returns `null` for JSON `null`; the caller checks whether that is allowed. */
  private value(shape: Shape | undefined): unknown {
    const first = this.next()
    if (first === QUOTE) return this.fittingText(shape)
    if (first === OPEN_OBJECT || first === OPEN_LIST) {
      if (this.depth >= LIMITS.jsonDepthMax) throw new SyntaxFault('recursion limit exceeded', this.at)
      this.depth += 1
      this.at += 1
      const value = first === OPEN_OBJECT ? this.object(shape) : this.list(shape)
      this.depth -= 1
      return value
    }
    if (first === 0x2d || (first >= 0x30 && first <= 0x39)) return this.number(shape)
    for (const [word, value] of WORDS) {
      if (!this.text.startsWith(word, this.at)) continue
      this.at += word.length
      if (value !== null) this.expect(shape, 'flag')
      return value
    }
    throw new SyntaxFault(first === -1 ? 'EOF while parsing a value' : 'expected value', this.at)
  }

  private object(shape: Shape | undefined): unknown {
    this.expect(shape, 'object')
    const fields = shape?.kind === 'object' ? shape.fields : undefined
    const result: Record<string, unknown> = {}
    const seen = new Set<string>()
    for (let first = true; !this.closes(CLOSE_OBJECT, first); first = false) {
      if (this.next() !== QUOTE) throw new SyntaxFault('key must be a string', this.at)
      const name = this.string()
      if (this.next() !== COLON) throw new SyntaxFault('expected `:`', this.at)
      this.at += 1
      const field = fields?.get(name)
      if (field === undefined) {
        this.value(undefined)
        continue
      }
      if (seen.has(name)) this.track(`duplicate field \`${name}\``)
      seen.add(name)
      const value = this.field(name, field)
      if (value !== null) result[name] = value
    }
    for (const [name, { presence, default: value }] of fields ?? []) {
      if (presence === 'required' && !seen.has(name)) this.track(`missing field \`${name}\``)
      else if (presence === 'defaulted') result[name] ??= value
    }
    return result
  }

  private field(name: string, { shape, presence }: Field): unknown {
    this.path.push(name)
    const value = this.value(shape)
    if (value === null && presence !== 'optional' && presence !== 'nullable') this.mismatch(shape, NAMES.null)
    this.path.pop()
    return value
  }

  private list(shape: Shape | undefined): unknown {
    this.expect(shape, 'list')
    const of = shape?.kind === 'list' ? shape.of : undefined
    const items: unknown[] = []
    for (let first = true; !this.closes(CLOSE_LIST, first); first = false) {
      const item = this.value(of)
      if (of === undefined) continue
      if (item === null) this.mismatch(of, NAMES.null)
      items.push(item)
    }
    return items
  }

  /** Whether the object or list ends here. If not, consumes the comma before the next entry. */
  private closes(end: number, first: boolean): boolean {
    const next = this.next()
    if (next === end) {
      this.at += 1
      return true
    }
    if (first) return false
    if (next !== COMMA) {
      const kind = end === CLOSE_LIST ? 'list' : 'object'
      throw new SyntaxFault(
        next === -1 ? `EOF while parsing ${kind}` : `expected \`,\` or end of ${kind}`,
        this.at,
      )
    }
    this.at += 1
    if (this.next() === end) throw new SyntaxFault('trailing comma', this.at)
    return false
  }

  private number(shape: Shape | undefined): unknown {
    NUMBER.lastIndex = this.at
    const match = NUMBER.exec(this.text)
    if (match === null) throw new SyntaxFault('invalid number', this.at)
    const [digits, fraction, exponent] = match
    const value = Number(digits)
    if (!Number.isFinite(value)) throw new SyntaxFault('number out of range', this.at)
    this.at += digits.length
    if (shape === undefined) return value
    if (shape.kind === 'float') {
      if (Math.abs(value) > FLOAT_MAX) this.mismatch(shape, 'a number out of range')
      return value
    }
    const whole = fraction === undefined && exponent === undefined && !digits.startsWith('-')
    if (shape.kind !== 'unsigned' || !whole)
      this.mismatch(shape, whole ? 'an integer' : 'a negative or fractional number')
    else if (value >= 2 ** shape.bits && BigInt(digits) >= 2n ** BigInt(shape.bits))
      this.mismatch(shape, 'a number out of range')
    return Math.min(value, Number.MAX_SAFE_INTEGER)
  }

  private fittingText(shape: Shape | undefined): string {
    const value = this.string()
    if (shape?.kind === 'word' && !shape.words.includes(value)) this.track('unknown variant')
    else if (shape?.kind !== 'word') this.expect(shape, 'text')
    return value
  }

  /** Reads a string from its opening quote. Only a string with a backslash needs to be decoded. */
  private string(): string {
    const start = this.at
    let escaped = false
    for (let at = start + 1; at < this.text.length; at += 1) {
      const code = this.text.charCodeAt(at)
      if (code === BACKSLASH) {
        escaped = true
        at += 1
      } else if (code === QUOTE) {
        this.at = at + 1
        return escaped ? this.unescaped(start, at + 1) : this.text.slice(start + 1, at)
      } else if (code < 0x20) throw new SyntaxFault('control character in a string', at)
    }
    throw new SyntaxFault('EOF while parsing a string', this.text.length)
  }

  private unescaped(start: number, end: number): string {
    let value: string
    try {
      value = JSON.parse(this.text.slice(start, end))
    } catch {
      throw new SyntaxFault('invalid escape', start)
    }
    // Reject lone surrogates, because UTF-8 cannot encode them.
    if (!value.isWellFormed()) throw new SyntaxFault('lone surrogate in an escape', start)
    return value
  }

  /** Returns the next character that is not white space, without consuming it; −1 at the end. */
  private next(): number {
    const code = this.text.charCodeAt(this.at)
    if (code > 0x20) return code
    this.space()
    return this.at < this.text.length ? this.text.charCodeAt(this.at) : -1
  }

  private space(): void {
    SPACE.lastIndex = this.at
    SPACE.test(this.text)
    this.at = SPACE.lastIndex
  }

  private expect(shape: Shape | undefined, got: 'object' | 'list' | 'text' | 'flag'): void {
    if (shape !== undefined && shape.kind !== got) this.mismatch(shape, NAMES[got])
  }

  private mismatch(shape: Shape, got: string): void {
    this.track(`invalid type: ${got}, expected ${EXPECTED[shape.kind]}`)
  }

  private track(what: string): void {
    if (this.misfit !== undefined) return
    const path = this.path.length === 0 ? '' : `${this.path.join('.')}: `
    this.misfit = `${path}${what} ${place(this.text, this.at)}`
  }
}

function place(text: string, at: number): string {
  const before = text.slice(0, at)
  const line = before.split('\n').length
  return `at line ${line} column ${at - before.lastIndexOf('\n')}`
}
