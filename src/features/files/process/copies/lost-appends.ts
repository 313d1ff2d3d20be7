/** Lines that a command has appended just before a power cut can be left as NULs. The next attempt would append behind them. */
import { closeSync, lstatSync, openSync, readSync, truncateSync } from 'node:fs'
import { KiB, tryOrUndefined } from '../../../../base/index.ts'
import { type Entry, isFile } from '../../core/index.ts'
import { fileEntry } from '../walk.ts'
import type { CopyBaseline } from './changes.ts'

const TEXT_NAME = /\.(csv|tsv|log|jsonl|ndjson|txt|out|err|md)$/
const NEWLINE = 0x0a
const piece = Buffer.alloc(64 * KiB)

/**
 * Cuts the NULs off the end of the texts among the results of an interrupted command. A binary file may end in NULs, so a text needs a
 * usual name, or has to be an uploaded file that has grown after a whole line.
 */
export function trimLostAppends(
  folder: string,
  entries: readonly Entry[],
  { placed }: CopyBaseline,
): Entry[] {
  return entries.map((entry) => {
    if (!isFile(entry)) return entry
    const { path, size } = entry
    const location = `${folder}/${path}`
    const hasTextName = TEXT_NAME.test(path)
    const uploadedBytes = placed.get(path)?.size || size
    if (!hasTextName && size <= uploadedBytes) return entry
    const end = tryOrUndefined(() => findEndOfText(location, size))
    if (end === undefined || end.bytes === size) return entry
    if (!hasTextName && (end.bytes < uploadedBytes || !end.isWholeLine)) return entry
    tryOrUndefined(() => truncateSync(location, end.bytes))
    return { ...entry, ...fileEntry(lstatSync(location), path, Date.now()) }
  })
}

/** Where the trailing NULs begin. `undefined` if the file has only NULs, or has others near its start or end, as UTF-16 and archives do. */
function findEndOfText(location: string, size: number): { bytes: number; isWholeLine: boolean } | undefined {
  const file = openSync(location, 'r')
  const readUpTo = (end: number): Buffer => {
    const length = Math.min(end, piece.length)
    return piece.subarray(0, readSync(file, piece, 0, length, end - length))
  }
  try {
    for (let end = size; end > 0; end -= piece.length) {
      const tail = readUpTo(end)
      const last = tail.findLastIndex((byte) => byte !== 0)
      if (last < 0) continue
      const [bytes, isWholeLine] = [end - tail.length + last + 1, tail[last] === NEWLINE]
      const isBinary = [Math.min(bytes, piece.length), bytes].some((at) => readUpTo(at).includes(0))
      return isBinary ? undefined : { bytes, isWholeLine }
    }
    return undefined
  } finally {
    closeSync(file)
  }
}
