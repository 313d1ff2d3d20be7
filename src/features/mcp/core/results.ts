/** Truncates output, lists and strings to a size that a model can read. */
import { LIMITS } from '../../../base/index.ts'

/** The maximum number of continuation bytes in a UTF-8 character. */
const CONTINUATIONS_MAX = 3

const isContinuation = (byte = 0): boolean => (byte & 0xc0) === 0x80

/** The number of bytes at the start that belong to an earlier character. */
function brokenStart(bytes: Uint8Array): number {
  let count = 0
  while (count < CONTINUATIONS_MAX && isContinuation(bytes[count])) count += 1
  return count
}

/** The number of bytes at the end that begin a character and do not complete it. */
function brokenEnd(bytes: Uint8Array): number {
  for (let count = 1; count <= Math.min(CONTINUATIONS_MAX, bytes.length); count += 1) {
    const byte = bytes.at(-count) ?? 0
    const length = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : byte >= 0xc0 ? 2 : 1
    if (!isContinuation(byte)) return count < length ? count : 0
  }
  return 0
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: colours and cursor movements begin with the escape character.
const TERMINAL_CODES = /\x1b\[[0-?]*[ -/]*[@-~]/g
/** Control characters and invalid UTF-8. They are replaced, because JSON escapes each control character with six characters. */
const NOT_TEXT = /(?:[^\P{Cc}\t\n\r]|\ufffd)+/gu

/** Keeps only the text after the last carriage return, with which progress bars redraw their line. */
const lastStateOf = (line: string): string => line.slice(line.trimEnd().lastIndexOf('\r') + 1)

interface Page {
  readonly text: string
  /** The byte offsets at which this page and the next one start. */
  readonly from: number
  readonly next: number
  /** Set if the output had non-text bytes. Each run of them was replaced with one U+FFFD. */
  readonly binary?: true
}

/**
 * Decodes a page that starts and ends at character boundaries.
 * @param from the offset of the bytes in the output.
 * @param isLast no output can follow these bytes.
 */
export function decodeOutputPage(bytes: Uint8Array, from: number, isLast: boolean): Page {
  const start = from === 0 ? 0 : brokenStart(bytes)
  const end = bytes.length - (isLast ? 0 : brokenEnd(bytes))
  const decoded = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes.subarray(start, end))
  const lines = decoded.replaceAll(TERMINAL_CODES, '').replaceAll(NOT_TEXT, '\ufffd').split('\n')
  const text = lines.map(lastStateOf).join('\n')
  return { text, from: from + start, next: from + end, ...(text.includes('\ufffd') && { binary: true }) }
}

export const truncateAgentText = (text: string): string =>
  text.length <= LIMITS.agentTextCharsMax
    ? text
    : `${text.slice(0, LIMITS.agentTextCharsMax).toWellFormed()}…`

/** Keeps the entries that fit the size limit, and replaces the rest with a message that gives their number. */
export function truncateAgentList<Entry>(all: readonly Entry[]): readonly (Entry | string)[] {
  let chars = 0
  const end = all.findIndex((entry) => {
    chars += JSON.stringify(entry).length
    return chars > LIMITS.agentListCharsMax
  })
  return end === -1 ? all : [...all.slice(0, end), `${all.length - end} more are left out`]
}
