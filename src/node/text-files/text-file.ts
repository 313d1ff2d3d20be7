/**
 * Reads text files that people write: `populi.toml`, files with secrets, the stores of a hub. They are read strictly,
 * because a wrongly guessed character would make a label or a token that exists nowhere else. UTF-8 is read with and
 * without a byte-order mark, UTF-16 with one.
 */

import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { CodedError, limitExceeded, tryOrUndefined } from '../../base/index.ts'

const UTF_16_MARKS = [
  ['utf-16le', 0xff, 0xfe],
  ['utf-16be', 0xfe, 0xff],
] as const

const LINE_FEED = 0x0a
const PIECE_BYTES = 65_536

/** @throws CodedError `input.not_text`, `limit.exceeded`; the system's error when the file cannot be read. */
export const readTextFile = (path: string, bytesMax: number): string =>
  decodeText(path, readBytes(path, bytesMax))

/**
 * Reads a file of another program, such as pip, which takes more encodings. Only its ASCII characters are sure to be right.
 * @throws CodedError `limit.exceeded`; the system's error when the file cannot be read.
 */
export function readForeignText(path: string, bytesMax: number): string {
  const bytes = readBytes(path, bytesMax)
  const mark = bytes.length % 4 === 0 && bytes.toString('hex', 0, 4)
  if (mark === 'fffe0000' || mark === '0000feff') {
    const units = mark === 'fffe0000' ? bytes : bytes.swap32()
    const toCharacter = (at: number): string =>
      String.fromCodePoint(Math.min(units.readUInt32LE(at), 0x10ffff))
    return Array.from({ length: bytes.length / 4 - 1 }, (_, at) => toCharacter(4 + 4 * at)).join('')
  }
  // Without their NUL bytes, lines that were appended in UTF-16 read like the others.
  return (
    tryOrUndefined(() => decodeText(path, bytes)) ??
    bytes.toString('latin1').replace(/^(\xff\xfe|\xfe\xff|\xef\xbb\xbf)|\0/g, '')
  )
}

function readBytes(path: string, bytesMax: number): Buffer {
  const file = openSync(path, 'r')
  try {
    const { size } = fstatSync(file)
    const tooLarge = (got: string): CodedError => limitExceeded(path, got, `${bytesMax} bytes`)
    if (size > bytesMax) throw tooLarge(`${size} bytes`)
    // Pipes and devices report no size, so also enforce the limit while reading.
    const pieces: Buffer[] = []
    for (let bytes = 0; bytes <= bytesMax;) {
      const piece = Buffer.allocUnsafe(PIECE_BYTES)
      const count = readSync(file, piece)
      if (count === 0) return Buffer.concat(pieces)
      pieces.push(Buffer.from(piece.subarray(0, count)))
      bytes += count
    }
    throw tooLarge(`more than ${bytesMax} bytes`)
  } finally {
    closeSync(file)
  }
}

/** Decodes UTF-8, or UTF-16 with a byte-order mark. @param path names the file in errors, which never include its content. */
export function decodeText(path: string, bytes: Uint8Array): string {
  const encoding = UTF_16_MARKS.find(([, first, second]) => first === bytes[0] && second === bytes[1])?.[0]
  const text = decoded(encoding ?? 'utf-8', bytes)
  const isMixed = encoding === 'utf-16le' && endsWithAsciiLine(bytes)
  if (text !== undefined && !text.includes('\0') && !isMixed) return text
  throw new CodedError('input.not_text', { path, why: flawOf(bytes, encoding !== undefined, text) })
}

/** Splits at LF, CRLF and CR. Files that were joined with `cat` can have a byte-order mark at the start of any line. */
export const splitLines = (text: string): string[] => text.replace(/^\uFEFF/gm, '').split(/\r\n?|\n/)

/** What a shell appends to a file in UTF-16 would decode as Chinese characters. */
const endsWithAsciiLine = (bytes: Uint8Array): boolean =>
  /[ -~]{2}\r?\n$/.test(String.fromCharCode(...bytes.subarray(-4)))

/** Encodes `text` with the same encoding and byte-order mark as the bytes in `like`. */
export function encodeText(text: string, like: Uint8Array): Buffer {
  const [first, second] = like
  const utf16 = (): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le')
  if (first === 0xff && second === 0xfe) return utf16()
  if (first === 0xfe && second === 0xff) return utf16().swap16()
  return Buffer.from((first === 0xef ? '\uFEFF' : '') + text)
}

function flawOf(bytes: Uint8Array, isMarked: boolean, text: string | undefined): string {
  if (isMarked) return 'it begins with a UTF-16 byte-order mark, but the rest is not UTF-16'
  const nuls = [0, 1].map((side) => bytes.filter((byte, at) => byte === 0 && at % 2 === side).length)
  if (Math.min(...nuls) === 0 && Math.max(...nuls) * 3 > bytes.length)
    return 'it looks like UTF-16 without a byte-order mark'
  const raw = Buffer.from(bytes).toString('latin1')
  const utf16At = raw.search(/([ -~]\0){3}/)
  if (utf16At >= 0)
    return `line ${raw.slice(0, utf16At).split('\n').length} looks like UTF-16, which \`>>\` appends in Windows PowerShell`
  if (text === undefined) return `line ${brokenLine(bytes)} is in another encoding, such as Windows-1252`
  const line = text.slice(0, text.indexOf('\0')).split('\n').length
  return `line ${line} contains a NUL character, which a power cut can leave in a file`
}

/** The text without its byte-order mark; `undefined` when the bytes are not in this encoding. */
function decoded(encoding: string, bytes: Uint8Array): string | undefined {
  return tryOrUndefined(() => new TextDecoder(encoding, { fatal: true }).decode(bytes))
}

/** Finds the number of the first line that is not valid UTF-8. Lines can be checked separately, as no multi-byte character contains a line feed. */
function brokenLine(bytes: Uint8Array): number {
  let line = 1
  for (let begin = 0; begin < bytes.length; line += 1) {
    const end = bytes.indexOf(LINE_FEED, begin)
    if (end < 0 || decoded('utf-8', bytes.subarray(begin, end)) === undefined) break
    begin = end + 1
  }
  return line
}
