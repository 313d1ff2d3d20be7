/** One table of `mesh.toml`. Its errors name the line. */

import { CodedError, describeFileError, LIMITS } from '../../../../base/index.ts'
import { findClosestWord, parseValueOrThrow, type ValueKind } from '../../../../base/values/index.ts'
import { TomlOptionParser } from '../../../../cli/index.ts'
import { findTomlKeyLine, parseToml, readTextFile } from '../../../../node/text-files/index.ts'

type Table = Readonly<Record<string, unknown>>

export class MeshFileSection {
  readonly table: Table
  readonly values: TomlOptionParser = new TomlOptionParser((key, got, accepts) =>
    this.flaw(`invalid ${key} "${got}": expected ${accepts}`, ...key.split('.')),
  )
  private readonly file: { readonly path: string; readonly text: string }
  private readonly keys: readonly string[]

  private constructor(file: MeshFileSection['file'], keys: readonly string[], table: Table) {
    this.file = file
    this.keys = keys
    this.table = table
  }

  /** @throws CodedError `apply.*`, `input.not_text`, `limit.exceeded` */
  static ofFile(path: string): MeshFileSection {
    // Convert CRLF line endings, because a shell would treat the carriage return as part of a command's last word.
    const text = textOf(path).replaceAll('\r\n', '\n')
    // The error does not quote the line, which may contain the value of an environment variable.
    const table = parseToml(text, ({ line, why, expected }) => {
      const flaw = `expected ${expected ?? 'TOML with straight quotes around texts, such as cron = "@daily"'} (${why})`
      return new CodedError('apply.invalid', { where: `${path}:${line}`, flaw })
    })
    return new MeshFileSection({ path, text }, [], table)
  }

  /** The file and line of a key, such as `/home/ada/fleet/mesh.toml:12`. */
  where(...keys: readonly string[]): string {
    return `${this.file.path}:${findTomlKeyLine(this.file.text, [...this.keys, ...keys]) ?? 1}`
  }

  flaw(flaw: string, ...keys: readonly string[]): CodedError {
    return new CodedError('apply.invalid', { where: this.where(...keys), flaw })
  }

  allow(known: readonly string[]): this {
    const unknown = Object.keys(this.table).find((key) => !known.includes(key))
    if (unknown === undefined) return this
    const meant = findClosestWord(unknown, known)
    const advice = meant === undefined ? `expected one of ${known.join(', ')}` : `did you mean ${meant}?`
    throw this.flaw(`unknown key ${unknown}: ${advice}`, unknown)
  }

  optional<Value>(key: string, kind: ValueKind<Value>): Value | undefined {
    return Object.hasOwn(this.table, key) ? this.required(key, kind) : undefined
  }

  required<Value>(key: string, kind: ValueKind<Value>): Value {
    if (!Object.hasOwn(this.table, key)) throw this.flaw(`${key} is missing: expected ${kind.accepts}`)
    return this.values.accepted(key, () => parseValueOrThrow(kind, key, this.table[key]))
  }

  /** A missing table is treated as empty. @param header the expected table header, for the error message. */
  inner(key: string, header: string): MeshFileSection {
    const table = this.table[key] ?? {}
    if (typeof table !== 'object' || Array.isArray(table) || table instanceof Date)
      throw this.flaw(`invalid ${key}: expected a table that begins with the line ${header}`, key)
    return new MeshFileSection(this.file, [...this.keys, key], { ...table })
  }
}

function textOf(path: string): string {
  try {
    return readTextFile(path, LIMITS.writtenFileBytesMax)
  } catch (cause) {
    if (cause instanceof CodedError) throw cause
    throw new CodedError('apply.unreadable', { path, reason: describeFileError(cause) }, { cause })
  }
}
