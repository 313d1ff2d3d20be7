/** Compares files by their content. */
import { createHash } from 'node:crypto'
import { closeSync, openSync, readSync } from 'node:fs'
import { MiB } from '../../../base/index.ts'
import type { Relation } from '../core/index.ts'

const PIECE_BYTES = MiB

export function relate(here: string, result: string): Relation {
  const [left, right] = [piecesOf(here), piecesOf(result)]
  try {
    for (;;) {
      const [a, b] = [left.next().value, right.next().value]
      const common = Math.min(a?.length ?? 0, b?.length ?? 0)
      if (a !== undefined && b !== undefined && a.compare(b, 0, common, 0, common) !== 0) return 'other'
      if (a?.length === b?.length) {
        if (a === undefined) return 'same'
      } else return (a?.length ?? 0) < (b?.length ?? 0) ? 'beginning_of_result' : 'continues_result'
    }
  } finally {
    left.return(undefined)
    right.return(undefined)
  }
}

export function sha256Of(path: string): string {
  const hash = createHash('sha256')
  for (const piece of piecesOf(path)) hash.update(piece)
  return hash.digest('hex')
}

/** Each piece but the last one has the full length. It is valid until the next one. */
function* piecesOf(path: string): Generator<Buffer, undefined> {
  const descriptor = openSync(path, 'r')
  try {
    const buffer = Buffer.allocUnsafe(PIECE_BYTES)
    for (;;) {
      let filled = 0
      for (let read = -1; read !== 0 && filled < buffer.length; filled += read)
        read = readSync(descriptor, buffer, filled, buffer.length - filled, null)
      if (filled > 0) yield buffer.subarray(0, filled)
      if (filled < buffer.length) return undefined
    }
  } finally {
    closeSync(descriptor)
  }
}
