/** `populi.toml` as dotted keys: `[peer]` with `port = 9846` becomes `peer.port` → `9846`. */
import { parse, type TomlTable } from 'smol-toml'
import { CodedError, describeFileError, LIMITS } from '../../base/index.ts'
import { findClosestWord } from '../../base/values/index.ts'
import { isTable, parseToml, readTextFile } from '../text-files/index.ts'

export interface TomlFile {
  readonly path: string
  readonly text: string
  /** The parsed values, by dotted key. */
  readonly values: ReadonlyMap<string, unknown>
}

/** Matches URLs, topics and tokens, to redact them from errors. Anyone who knows a notification channel's URL or topic can use it. */
const MAY_BE_SECRET = /(https?:\/\/|\b(?:topic|token)\s*[=:]\s*).*/

/**
 * The settings in the file at `path`; none when there is no file.
 * @throws CodedError `config.invalid` when it cannot be read or is not TOML, `input.not_text`, `config.unknown_key` for a key that is not in `known`.
 */
export function readTomlFile(
  path: string,
  known: ReadonlySet<string>,
  tables: ReadonlySet<string>,
): TomlFile {
  const text = fileText(path)
  const values = parsed(path, text, tables)
  for (const key of values.keys()) if (!known.has(key)) throw unknownKeyError(key, path, known)
  return { path, text, values }
}

/** Parses TOML into a map of dotted keys. @param tables the keys whose table value is kept whole instead of flattened. @throws TomlError */
export const parseTomlToDottedKeys = (
  text: string,
  tables: ReadonlySet<string> = new Set(),
): ReadonlyMap<string, unknown> => valuesOf(parse(text), tables)

const valuesOf = (table: TomlTable, tables: ReadonlySet<string>): ReadonlyMap<string, unknown> =>
  new Map(leaves(table, '', tables))

function parsed(path: string, text: string, tables: ReadonlySet<string>): ReadonlyMap<string, unknown> {
  const table = parseToml(text, ({ line, got, why, expected }) => {
    const accepts =
      expected ?? 'TOML 1.0 with straight quotes around texts, such as: peer.host = "192.168.1.5"'
    return new CodedError('config.invalid', {
      key: `line ${line} of ${path}`,
      got: got.replace(MAY_BE_SECRET, '$1…'),
      source: why,
      accepts,
    })
  })
  return valuesOf(table, tables)
}

function fileText(path: string): string {
  try {
    return readTextFile(path, LIMITS.writtenFileBytesMax)
  } catch (cause) {
    if (cause instanceof CodedError) throw cause
    if (cause instanceof Error && 'code' in cause && cause.code === 'ENOENT') return ''
    throw new CodedError(
      'config.invalid',
      {
        key: 'configuration file',
        got: path,
        source: describeFileError(cause),
        accepts: 'a file that this user can read',
      },
      { cause },
    )
  }
}

function* leaves(
  table: TomlTable,
  prefix: string,
  tables: ReadonlySet<string>,
): Generator<readonly [key: string, value: unknown]> {
  for (const [name, value] of Object.entries(table)) {
    const key = prefix + name
    if (isTable(value) && !tables.has(key)) yield* leaves(value, `${key}.`, tables)
    else yield [key, value]
  }
}

/** @param where a human-readable description of where the key was found. */
export function unknownKeyError(key: string, where: string, known: Iterable<string>): CodedError {
  const names = [...known].sort()
  const meant = findClosestWord(key, names)
  return new CodedError('config.unknown_key', {
    key,
    path: where,
    known: names.join(', '),
    ...(meant !== undefined && { meant }),
  })
}
