import { parse, TomlError, type TomlTable } from 'smol-toml'
import { type CodedError, LIMITS } from '../../base/index.ts'

interface TomlFlaw {
  readonly line: number
  /** The text of the offending line. */
  readonly got: string
  readonly why: string
  /** The expected syntax, if the cause is known and is not a matter of quotes. */
  readonly expected: string | undefined
}

const GOT_CHARS_MAX = 200
/** Invisible or look-alike spaces, as pasted from web pages and word processors. */
const ODD_SPACE = /[^\S \t\r\n]|[\u200b-\u200d\u2060]/u

/** @param refused builds the error to throw for invalid TOML. */
export function parseToml(text: string, refused: (flaw: TomlFlaw) => CodedError): TomlTable {
  const flaw = (line: number, why: string, expected?: string): CodedError => {
    const got = (text.split(/\r\n?|\n/)[line - 1] ?? '').trim().slice(0, GOT_CHARS_MAX).toWellFormed()
    return refused({ line, got, why, expected: expected ?? causeIn(text, line, why) })
  }
  let table: TomlTable
  try {
    table = parse(text, { maxDepth: LIMITS.tomlDepthMax })
  } catch (cause) {
    if (!(cause instanceof TomlError)) throw cause
    // Keep only the first line of the parser's message. The rest is a source excerpt, which `got` already provides.
    throw flaw(cause.line, cause.message.split('\n', 1).join())
  }
  if (!isTooDeep(table)) return table
  const dots = text.split('\n').map((line) => line.split('.').length)
  const deepest = dots.reduce((most, count, at) => (count > (dots[most] ?? 0) ? at : most), 0)
  throw flaw(
    deepest + 1,
    'its tables are nested too deeply',
    `at most ${LIMITS.tomlDepthMax} levels of tables`,
  )
}

/** Whether tables are nested beyond the limit. Needed because the parser's own depth limit does not cover dotted keys. */
function isTooDeep(table: TomlTable): boolean {
  let level: readonly unknown[] = [table]
  for (let depth = 0; depth <= LIMITS.tomlDepthMax && level.length > 0; depth++)
    level = level.flatMap((value) =>
      Object.values(Object(value)).filter((inner) => typeof inner === 'object'),
    )
  return level.length > 0
}

/** Diagnoses syntax errors that are invisible in an editor or caused by copy and paste. */
function causeIn(text: string, line: number, why: string): string | undefined {
  const written = text.split('\n')[line - 1] ?? ''
  const table = /^\s*\[+([\w.-]+)\]/.exec(written)?.[1]
  if (why.includes('redefine'))
    return table === undefined
      ? 'each key once; keep one of the two lines'
      : `each table once; move the lines below this one up to the other settings of ${table}, in the same form`
  const odd = ODD_SPACE.exec(written)?.[0].codePointAt(0)
  if (/\r(?!$)/.test(written))
    return 'lines that end with LF or CRLF, but these end with CR alone; save the file with Unix line ends'
  if (/^\s*(```|~~~)/.test(written))
    return 'TOML without the fence of Markdown; delete the lines with ``` or ~~~'
  if (odd === undefined) return undefined
  const code = `U+${odd.toString(16).toUpperCase().padStart(4, '0')}`
  return `ordinary spaces, but this line has ${odd === 0xa0 ? 'a no-break space' : 'an invisible character'} (${code}); type the line again`
}

const MARK = 'marked-by-populi-'

/**
 * The line number of a key, or else of its nearest table. The parser reports no positions, so each occurrence of the word is renamed in
 * turn until the parser finds the new name in the right table. Matches in comments, strings and other tables are thus ignored.
 */
export function findTomlKeyLine(text: string, keys: readonly string[]): number | undefined {
  const [tables, key] = [keys.slice(0, -1), keys.at(-1)]
  if (key === undefined) return undefined
  const word = new RegExp(String.raw`(?<![\w-])${key.replace(/\W/g, '.')}["']?[ \t]*[=.\]]`, 'g')
  for (const { index } of [...text.matchAll(word)].slice(0, LIMITS.keyOccurrencesTriedMax))
    if (hasKey(text.slice(0, index) + MARK + text.slice(index), [...tables, MARK + key]))
      return text.slice(0, index).split('\n').length
  return findTomlKeyLine(text, tables)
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
