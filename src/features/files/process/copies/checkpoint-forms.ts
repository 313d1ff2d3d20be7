/** Tells from its two ends whether a file in a common format of checkpoints was written to its end. */
import { closeSync, constants, fstatSync, openSync, readSync, type Stats } from 'node:fs'
import { MiB, tryOrUndefined } from '../../../../base/index.ts'
import type { CheckpointForm } from '../../core/index.ts'

const JSON_BYTES_MAX = 4 * MiB
const HEAD_BYTES = 9
/** The last record of a zip file, with the longest comment. */
const ZIP_END_BYTES_MAX = 22 + 0xffff
const [ZIP_START, ZIP_END] = ['PK\x03\x04', 'PK\x05\x06']
const SAFETENSORS_LENGTH_BYTES = 8
/** The opcode PROTO, the protocol 4 or 5, and FRAME. */
const PICKLE_STARTS = ['\x80\x04\x95', '\x80\x05\x95']
const NPY_START = '\x93NUMPY'
/** The start, the version, and the length of the header in version 1. Later versions have two more bytes. */
const NPY_PREFIX_BYTES = 10
const NPY_HEADER_BYTES_MAX = 4096
/** The header of an array with items of one fixed size. It ends with the first newline. */
const NPY_HEADER = /^[^{]*\{'descr': '[<>|=]([biufcSUV])(\d+)'.*'shape': \(([\d, ]*)\).*\n/
const NPY_CHARACTER_BYTES = 4
const BLOCK_BYTES = 512
/** Some file systems keep a small file in its inode. */
const INLINE_BYTES_MAX = 4096
/** The kernel writes a file back in pages. */
const BLANK_PAGE = Buffer.alloc(4096)
const SCANNED_BYTES = MiB

type Read = (position: number, length: number) => Buffer

/** The file's command may still run, and replace it with a link or a pipe. @returns `undefined` if it cannot be read. */
function inspect<Found>(location: string, judge: (read: Read, stats: Stats) => Found): Found | undefined {
  return tryOrUndefined(() => {
    const file = openSync(location, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW)
    const read: Read = (position, length) => {
      const bytes = Buffer.allocUnsafe(length)
      return bytes.subarray(0, readSync(file, bytes, 0, length, Math.max(0, position)))
    }
    try {
      return judge(read, fstatSync(file))
    } finally {
      closeSync(file)
    }
  })
}

export const readHead = (location: string, bytes: number): string | undefined =>
  inspect(location, (read) => read(0, bytes).toString('latin1'))

/** @returns `undefined` for another format, and for a file that cannot be read. */
export const readCheckpointForm = (location: string): CheckpointForm =>
  inspect(location, (read, { size, blocks }) => {
    const form = judgeContent(location, size, read)
    // A memory map has its length before its data, and holes where nothing was written.
    return form === 'whole' && location.endsWith('.npy') && size > blocks * BLOCK_BYTES + INLINE_BYTES_MAX
      ? undefined
      : form
  })

/** Reads the whole file. @returns true for one that cannot be read. */
export const hasBlankBlock = (location: string): boolean =>
  inspect(location, (read, { size }) => {
    for (let position = 0; position < size; position += SCANNED_BYTES) {
      const bytes = read(position, SCANNED_BYTES)
      for (let at = 0; at < bytes.length; at += BLANK_PAGE.length) {
        const page = bytes.subarray(at, at + BLANK_PAGE.length)
        if (page.compare(BLANK_PAGE, 0, page.length) === 0) return true
      }
    }
    return false
  }) ?? true

function judgeContent(path: string, size: number, read: Read): CheckpointForm {
  const head = read(0, HEAD_BYTES).toString('latin1')
  // PyTorch, Keras and NumPy write zip files.
  if (head.startsWith(ZIP_START))
    return read(size - ZIP_END_BYTES_MAX, ZIP_END_BYTES_MAX).includes(ZIP_END) ? 'terminated' : 'cut'
  // joblib puts arrays between the opcodes, and other programs append them, so only the presence of STOP says something.
  if (PICKLE_STARTS.some((start) => head.startsWith(start)))
    return read(size - 1, 1).toString() === '.' ? 'terminated' : undefined
  if (head.startsWith(NPY_START)) return judgeNpy(size, read)
  if (path.endsWith('.safetensors') && head.endsWith('{')) return judgeSafetensors(size, read)
  if (path.endsWith('.json') && /^\s*[[{]/.test(head) && size <= JSON_BYTES_MAX)
    return judgeJson(read(0, size).toString())
  return undefined
}

function judgeSafetensors(size: number, read: Read): CheckpointForm {
  const headerBytes = Number(read(0, SAFETENSORS_LENGTH_BYTES).readBigUInt64LE())
  if (headerBytes > JSON_BYTES_MAX) return undefined
  const dataBytes = size - SAFETENSORS_LENGTH_BYTES - headerBytes
  if (dataBytes < 0) return 'cut'
  const tensors: Record<string, { data_offsets?: number[] }> = JSON.parse(
    read(SAFETENSORS_LENGTH_BYTES, headerBytes).toString(),
  )
  return Object.values(tensors).some(({ data_offsets: [, end = 0] = [] }) => end > dataBytes)
    ? 'cut'
    : 'whole'
}

function judgeNpy(size: number, read: Read): CheckpointForm {
  const text = read(NPY_PREFIX_BYTES, NPY_HEADER_BYTES_MAX).toString('latin1')
  const [header, kind, width, shape = ''] = NPY_HEADER.exec(text) ?? []
  if (header === undefined) return undefined
  const itemBytes = Number(width) * (kind === 'U' ? NPY_CHARACTER_BYTES : 1)
  const dataBytes = (shape.match(/\d+/g) ?? []).reduce((bytes, length) => bytes * Number(length), itemBytes)
  const missing = NPY_PREFIX_BYTES + header.length + dataBytes - size
  if (missing === 0) return 'whole'
  // A longer file has further arrays.
  return missing > 0 ? 'cut' : undefined
}

function judgeJson(text: string): CheckpointForm {
  // Python writes these numbers, which JSON lacks.
  if (tryOrUndefined(() => JSON.parse(text.replace(/\b(NaN|Infinity)\b/g, '0')))) return 'whole'
  return /[\]}]$/.test(text.trimEnd()) ? undefined : 'cut'
}
