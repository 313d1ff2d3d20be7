/** Reads the input lines of `--each`. */

import { createReadStream } from 'node:fs'
import { CodedError, checkLimit, invalidInput, LIMITS, limitExceeded } from '../base/index.ts'
import { decodeText, splitLines } from '../node/text-files/index.ts'
import type { CliIo } from './io.ts'
import { absolutePath } from './io.ts'

/** The line is also passed as an environment variable, so 64 bytes are reserved for the variable's name. */
const LINE_BYTES_MAX = LIMITS.argumentBytesMax - 64

/**
 * Reads the `--each` list, split at newlines or at NULs (`find -print0`). Blank lines are skipped, and the others are not trimmed.
 * @param typed a file, or `-` for standard input.
 * @throws CodedError `input.invalid`, `input.not_text`, `limit.exceeded`
 */
export async function readEachOptionLines(io: CliIo, typed: string): Promise<readonly string[]> {
  const name = typed === '-' ? 'standard input' : typed
  const invalid = (accepts: string): CodedError => invalidInput('--each', typed, accepts)
  if (typed === '-' && io.isStdinTerminal)
    throw invalid('a file, or - with a list from a pipe, as in `ls | populi submit --each - -- COMMAND`')
  const bytes = await bytesOf(
    typed === '-' ? io.stdin : createReadStream(absolutePath(io, typed)),
    name,
  ).catch((thrown: unknown) => {
    if (thrown instanceof CodedError) throw thrown
    throw invalid(
      `a file that can be read (${(thrown as NodeJS.ErrnoException).code ?? thrown}), or - for standard input`,
    )
  })
  const lines = linesOf(name, bytes).filter((line) => line.trim() !== '')
  if (lines.length === 0) throw invalid(`a list with at least one line, but ${name} has none`)
  checkLimit(`the number of lines in ${name}`, lines.length, LIMITS.arrayMembersMax)
  const long = lines.find((line) => Buffer.byteLength(line) > LINE_BYTES_MAX)
  if (long !== undefined)
    throw invalid(
      `lines that fit into an argument, but the one that begins with "${long.slice(0, 20)}" has ${Buffer.byteLength(long)} bytes`,
    )
  return lines
}

/** Joins the lines of each member with NUL. As with xargs, a member gets fewer lines if they would be too long. */
export function groupLines(lines: readonly string[], maxArgs = 1): readonly string[] {
  const groups: string[][] = []
  let bytes = 0
  for (const line of lines) {
    const [last, size] = [groups.at(-1), Buffer.byteLength(line) + 1]
    const fits = last !== undefined && last.length < maxArgs && bytes + size <= LINE_BYTES_MAX
    if (fits) last.push(line)
    else groups.push([line])
    bytes = fits ? bytes + size : size
  }
  return groups.map((group) => group.join('\0'))
}

function linesOf(name: string, bytes: Buffer): readonly string[] {
  // A trailing NUL means a NUL-separated list, unless the byte order mark or the last line ending shows that the text is UTF-16.
  const isNulSeparated =
    bytes.at(-1) === 0 &&
    bytes.length > 1 &&
    !/^(\xff\xfe|\xfe\xff)|(\0[\r\n]\0)$/.test(bytes.toString('latin1'))
  if (!isNulSeparated) return splitLines(decodeText(name, bytes))
  const parts = bytes.toString('latin1').split('\0')
  return parts.map((part) => decodeText(name, Buffer.from(part, 'latin1')))
}

async function bytesOf(source: AsyncIterable<Uint8Array>, name: string): Promise<Buffer> {
  const pieces: Uint8Array[] = []
  const max = LIMITS.arrayListBytesMax
  let size = 0
  for await (const piece of source) {
    size += piece.length
    if (size > max) throw limitExceeded(`the list in ${name}`, `more than ${max} bytes`, `${max} bytes`)
    pieces.push(piece)
  }
  return Buffer.concat(pieces)
}
