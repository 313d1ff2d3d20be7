/** Reads the fields of one rule or channel in `populi.toml`. Its errors name the line. */
import { CodedError, LIMITS } from '../../../base/index.ts'
import {
  describeAcceptedValues,
  findClosestWord,
  formatValueForError,
  Refused,
  type ValueKind,
  wordKind,
} from '../../../base/values/index.ts'
import type { TomlFile } from '../../../node/config/index.ts'
import type { Argv } from './rule.ts'

type Table = Readonly<Record<string, unknown>>

const isTable = (value: unknown): value is Table =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

export const RULE_OR_CHANNEL_NAME_KIND: ValueKind<string> = wordKind(
  'up to 40 letters, digits, dots, - and _',
  (text) => {
    if (/^[\p{L}\p{N}][\p{L}\p{M}\p{N}._-]{0,39}$/u.test(text)) return text
    return new Refused(text.includes(' ') ? 'write - instead of a space' : undefined)
  },
)

export const ENTRY_COMMAND_KIND: ValueKind<Argv> = {
  accepts: 'a line for the shell, or a list such as ["program", "argument"]',
  isConfidential: true,
  read(given) {
    if (typeof given === 'string')
      return given.trim() === '' ? new Refused() : ENTRY_COMMAND_KIND.read(['sh', '-c', given])
    if (!Array.isArray(given) || given.some((word) => typeof word === 'object')) return new Refused()
    const [program = '', ...rest] = given.map(String)
    return program === '' || given.join().includes('\0') ? new Refused() : [program, ...rest]
  },
}

export class TomlTableReader {
  private readonly table: Table
  private readonly placeOf: (key: string | undefined) => string

  private constructor(table: Table, placeOf: TomlTableReader['placeOf']) {
    this.table = table
    this.placeOf = placeOf
  }

  /** Returns a reader for each `[[name]]` table in the file, or for its single `[name]` table. */
  static allOf(file: TomlFile, name: string): readonly TomlTableReader[] {
    return [file.values.get(name) ?? []].flat().map((table: unknown, index) => {
      const entry = new TomlTableReader(isTable(table) ? table : {}, (key) => placeOf(file, name, index, key))
      if (!isTable(table))
        throw entry.invalid(undefined, `expected a table that begins with the line [[${name}]]`)
      if (index >= LIMITS.rulesMax)
        throw entry.invalid(undefined, `the limit is ${LIMITS.rulesMax} of these tables`)
      return entry
    })
  }

  invalid(key: string | undefined, flaw: string): CodedError {
    return new CodedError('reaction.invalid', { where: this.placeOf(key), flaw })
  }

  has(key: string): boolean {
    return Object.hasOwn(this.table, key)
  }

  allow(keys: readonly string[]): void {
    const unknown = Object.keys(this.table).find((key) => !keys.includes(key))
    if (unknown === undefined) return
    const meant = findClosestWord(unknown, keys)
    // The unknown key may be a global setting added at the end of the file, which TOML treats as part of the last table.
    const misplaced = isTable(this.table[unknown])
      ? ' (settings belong above the first line in square brackets)'
      : ''
    const advice = meant === undefined ? misplaced : ` (did you mean ${meant}?)`
    throw this.invalid(unknown, `unknown key ${unknown}: expected one of ${keys.join(', ')}${advice}`)
  }

  optional<Value>(key: string, kind: ValueKind<Value>): Value | undefined {
    return this.has(key) ? this.required(key, kind) : undefined
  }

  required<Value>(key: string, kind: ValueKind<Value>): Value {
    if (!this.has(key)) throw this.invalid(undefined, `${key} is missing: expected ${kind.accepts}`)
    const value = kind.read(this.table[key])
    if (!(value instanceof Refused)) return value
    const got = kind.isConfidential === true ? '' : ` "${formatValueForError(this.table[key])}"`
    throw this.invalid(key, `invalid ${key}${got}: expected ${describeAcceptedValues(kind, value)}`)
  }

  inner(key: string, accepts: string): TomlTableReader {
    const table = this.required(key, { accepts, read: (given) => (isTable(given) ? given : new Refused()) })
    return new TomlTableReader(table, (inner) => this.placeOf(inner ?? key))
  }
}

/** The TOML parser reports no positions, so this searches the text for the table header and for the key below it. */
function placeOf({ path, text }: TomlFile, name: string, index: number, key: string | undefined): string {
  const lines = text.split('\n')
  const header = new RegExp(String.raw`^\s*\[+\s*${name}\s*\]`)
  const headers = lines.flatMap((line, at) => (header.test(line) ? [at] : []))
  const first = headers[index]
  if (first === undefined) return `entry ${index + 1} of ${name} in ${path}`
  const keysIn = (line: string): readonly (string | undefined)[] =>
    [...line.replace(/"[^"]*"|#.*/g, '').matchAll(/(?<![\w-])([\w-]+)\s*[=.]/g)].map(([, found]) => found)
  const below = lines.slice(first, headers[index + 1]).findIndex((line) => keysIn(line).includes(key))
  return `line ${first + Math.max(0, below) + 1} of ${path}`
}
