/**
 * The output of simulated commands: lines of 16 bytes, each with the command's mark and its own number. So every piece
 * of output can be identified, and missing, repeated or misplaced pieces are visible.
 */
import type { OutputPiece } from '../../src/task/index.ts'
import type { Printed } from '../work-facts.ts'
import { digestOf } from './facts.ts'

export const LINE_BYTES = 16
const MARK_CHARS = 8
const ZERO = 0x30
const LINE = /^([0-9a-f]{8})(\d{7})\n$/
/** Length of the longest notice that a submitter inserts into the output. */
const NOTICE_BYTES_MAX = 1024

/** The mark of a command, derived from the execution that it belongs to. */
export const markOf = (execution: string): string => digestOf(Buffer.from(execution)).slice(0, MARK_CHARS)

export function printed(mark: string, firstLine: number, lines: number): Uint8Array {
  const bytes = Buffer.alloc(lines * LINE_BYTES, `${mark}0000000\n`)
  for (let line = 0; line < lines; line++)
    for (
      let left = firstLine + line, at = (line + 1) * LINE_BYTES - 2;
      left > 0;
      left = Math.floor(left / 10)
    )
      bytes[at--] = ZERO + (left % 10)
  return bytes
}

/** A notice that a submitter inserts into the output: that the task begins again, or that output is missing. */
const MARKER = /^\n\[populi: [^\n]*\]\n/

/** Mark for output that is missing before the next piece. */
export const GAP_MARK = 'gap'
export const gapOf = (bytes: number): Printed => ({ mark: GAP_MARK, from: 0, to: bytes })

/** The content of a log from `begin` on. */
export function readPieces(begin: number, pieces: readonly OutputPiece[]): readonly Printed[] {
  const found: Printed[] = []
  let chunks: Uint8Array[] = []
  let end = begin
  const finish = (): void => {
    found.push(...readPrinted(Buffer.concat(chunks)))
    chunks = []
  }
  for (const { offset, chunk } of pieces) {
    if (offset > end) {
      finish()
      found.push(gapOf(offset - end))
    }
    chunks.push(chunk)
    end = offset + chunk.length
  }
  finish()
  return found
}

/**
 * Splits output into the pieces of each command. Anything that is not a complete line of a command gets the mark `?`.
 */
export function readPrinted(bytes: Uint8Array): readonly Printed[] {
  const pieces: Printed[] = []
  const text = Buffer.from(bytes).toString('latin1')
  for (let at = 0; at < text.length;) {
    const entry = text[at] === '\n' ? MARKER.exec(text.slice(at, at + NOTICE_BYTES_MAX)) : null
    if (entry !== null) {
      at += entry[0].length
      continue
    }
    const [, mark = '?', number = 0] = LINE.exec(text.slice(at, at + LINE_BYTES)) ?? []
    // Nearly always, all the rest follows this line. One comparison is much cheaper than reading each line.
    const lines = Math.floor((text.length - at) / LINE_BYTES)
    const isWhole =
      at === 0 &&
      mark !== '?' &&
      Buffer.compare(printed(mark, Number(number), lines), bytes.subarray(0, lines * LINE_BYTES)) === 0
    const length = isWhole ? lines * LINE_BYTES : LINE_BYTES
    at += length
    const from = Number(number) * LINE_BYTES
    const to = from + length
    const last = pieces.at(-1)
    if (last !== undefined && last.mark === mark && last.to === from)
      pieces[pieces.length - 1] = { ...last, to }
    else pieces.push({ mark, from, to })
  }
  return pieces
}
