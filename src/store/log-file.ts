/**
 * Checks a log file of LevelDB (its write-ahead log, or the manifest) before LevelDB reads it.
 *
 * LevelDB silently skips a record that does not fit *and the rest of its block of 32 KiB*, and continues with the next
 * block. Such a record has one of two causes. Either the last batch was being written when the machine stopped: it was
 * never acknowledged as durable, nothing follows it, and dropping it is right. Or bytes were damaged: then the
 * beginning of a later batch is still there, unless the damage hit the last batch, and the file is refused. The two
 * cases look the same only at the very end of the file; docs/decisions/0004 says how the high-water mark tells them
 * apart.
 *
 * Layout (doc/log_format.md of LevelDB): blocks of 32 KiB; records `masked CRC-32C (4) · length (2) · type (1) · data`
 * that do not cross blocks; a batch is one FULL record, or FIRST, MIDDLE …, LAST; fewer than 7 bytes at the end of a
 * block are zero.
 */
import { maskedCrc32c } from './crc32c.ts'

const BLOCK_BYTES = 32 * 1024
const HEADER_BYTES = 7
const FULL = 1
const FIRST = 2
const LAST = 4

interface LogContents {
  /** The complete write batches, up to the first corruption or the end of the file. */
  readonly batches: readonly Buffer[]
  readonly damage: string | undefined
}

interface LogRecord {
  readonly type: number
  readonly data: Buffer
  readonly end: number
}

export function parseLevelDbLogFile(file: Buffer): LogContents {
  const batches: Buffer[] = []
  let parts: Buffer[] = []
  let at = 0
  while (at < file.length) {
    const left = BLOCK_BYTES - (at % BLOCK_BYTES)
    if (left < HEADER_BYTES) {
      at += left
      continue
    }
    const record = recordAt(file, at)
    if (record === undefined && !batchBeginsAfter(file, at)) break
    const begins = record?.type === FULL || record?.type === FIRST
    if (record === undefined || begins !== (parts.length === 0))
      return { batches, damage: `the record at byte ${at}` }
    parts.push(record.data)
    if (record.type === FULL || record.type === LAST) {
      batches.push(Buffer.concat(parts))
      parts = []
    }
    at = record.end
  }
  return { batches, damage: undefined }
}

/** The valid record at offset `at`, if there is one. */
function recordAt(file: Buffer, at: number): LogRecord | undefined {
  const blockEnd = Math.min(file.length, at - (at % BLOCK_BYTES) + BLOCK_BYTES)
  if (at + HEADER_BYTES > blockEnd) return undefined
  const end = at + HEADER_BYTES + file.readUInt16LE(at + 4)
  if (end > blockEnd || file.readUInt32LE(at) !== maskedCrc32c(file.subarray(at + 6, end))) return undefined
  const type = file.readUInt8(at + 6)
  return type >= FULL && type <= LAST ? { type, data: file.subarray(at + HEADER_BYTES, end), end } : undefined
}

/**
 * Whether a batch begins anywhere after `at`. After a damaged record no length can be trusted, so every byte is tried.
 */
function batchBeginsAfter(file: Buffer, at: number): boolean {
  for (let next = at + 1; next + HEADER_BYTES <= file.length; next += 1) {
    const type = file[next + 6]
    if ((type === FULL || type === FIRST) && recordAt(file, next) !== undefined) return true
  }
  return false
}
