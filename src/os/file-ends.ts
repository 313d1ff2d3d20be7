import { closeSync, openSync, readSync } from 'node:fs'

/** @returns the first and the last `bytesMax / 2` bytes of a larger file. */
export function readEnds(place: string, size: number, bytesMax: number): Buffer {
  const [file, bytes] = [openSync(place, 'r'), Buffer.alloc(Math.min(size, bytesMax))]
  try {
    const half = size > bytesMax ? bytesMax / 2 : size
    readSync(file, bytes, 0, half, 0)
    if (half < size) readSync(file, bytes, half, half, size - half)
    return bytes
  } finally {
    closeSync(file)
  }
}
