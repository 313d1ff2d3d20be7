import { parse, TomlError, type TomlTable } from 'smol-toml'
import { type CodedError, LIMITS } from '../../base/index.ts'

interface TomlFlaw {
  readonly line: number
  /** The text of that line. */
  readonly got: string
  readonly why: string
  readonly cause: TomlError
}

/** @param refused makes the error for a text that is not TOML. */
export function parseToml(text: string, refused: (flaw: TomlFlaw) => CodedError): TomlTable {
  try {
    return parse(text)
  } catch (cause) {
    if (!(cause instanceof TomlError)) throw cause
    const got = text.split('\n')[cause.line - 1] ?? ''
    // Only the first line of the parser's message. The others draw the place in the file, which `got` already shows.
    const why = cause.message.split('\n', 1).join()
    throw refused({ line: cause.line, got: got.trim(), why, cause })
  }
}

const MARK = 'marked-by-populi-'

/**
 * The line on which a key is written, or else its nearest table. The parser does not tell it, so this renames one occurrence of the word after the
 * other, until the parser finds the new name in the right table. So comments, long texts and other tables cannot mislead it.
 */
export function lineOfKey(text: string, keys: readonly string[]): number | undefined {
  const [tables, key] = [keys.slice(0, -1), keys.at(-1)]
  if (key === undefined) return undefined
  const word = new RegExp(String.raw`(?<![\w-])${key.replace(/\W/g, '.')}["']?[ \t]*[=.\]]`, 'g')
  for (const { index } of [...text.matchAll(word)].slice(0, LIMITS.keyOccurrencesTriedMax))
    if (hasKey(text.slice(0, index) + MARK + text.slice(index), [...tables, MARK + key]))
      return text.slice(0, index).split('\n').length
  return lineOfKey(text, tables)
}

function hasKey(text: string, keys: readonly string[]): boolean {
  try {
    return keys.reduce<unknown>((table, key) => Object(table)[key], parse(text)) !== undefined
  } catch (thrown) {
    if (thrown instanceof TomlError) return false
    throw thrown
  }
}

export function isTable(value: TomlTable[string]): value is TomlTable {
  return Object.getPrototypeOf(value) === Object.prototype || Object.getPrototypeOf(value) === null
}
