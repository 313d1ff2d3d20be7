/** Tells from its two ends whether a file in a common format of checkpoints was written to its end. */
import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs'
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

type Read = (position: number, length: number) => Buffer

/** @returns `undefined` for another format, and for a file that cannot be read. */
export function readCheckpointForm(location: string): CheckpointForm {
  return tryOrUndefined(() => {
    const file = openSync(location, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW)
    const read: Read = (position, length) => {
      const bytes = Buffer.allocUnsafe(length)
      return bytes.subarray(0, readSync(file, bytes, 0, length, Math.max(0, position)))
    }
    try {
      return judgeContent(location, fstatSync(file).size, read)
    } finally {
      closeSync(file)
    }
  })
}

function judgeContent(path: string, size: number, read: Read): CheckpointForm {
  const head = read(0, HEAD_BYTES).toString('latin1')
  // PyTorch, Keras and NumPy write zip files.
  if (head.startsWith(ZIP_START))
    return read(size - ZIP_END_BYTES_MAX, ZIP_END_BYTES_MAX).includes(ZIP_END) ? 'terminated' : 'cut'
  // joblib puts arrays between the opcodes, and other programs append them, so only the presence of STOP says something.
  if (PICKLE_STARTS.some((start) => head.startsWith(start)))
    return read(size - 1, 1).toString() === '.' ? 'terminated' : undefined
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

function judgeJson(text: string): CheckpointForm {
  // Python writes these numbers, which JSON lacks.
  if (tryOrUndefined(() => JSON.parse(text.replace(/\b(NaN|Infinity)\b/g, '0')))) return 'whole'
  return /[\]}]$/.test(text.trimEnd()) ? undefined : 'cut'
}
