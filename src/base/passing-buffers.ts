/**
 * Triggers cheap garbage collections while data streams through the process. Each layer copies the data into new buffers. Their bytes are outside
 * V8's heap, so they do not fill the young generation, whose cheap collection would free them. V8 only sees the total grow and runs a full
 * collection for every 7 MiB, which takes two thirds of the time of a node that streams output (measured with Node 24.21). Code that moves bytes
 * counts them here, so that the young generation is collected in time.
 */
import { collectGarbage } from './collect-garbage.ts'
import { MiB } from './units.ts'

/** Streamed data is copied up to ten times, so this keeps garbage below the 64 MiB that triggers a full GC. A minor GC takes 1 ms. */
const COLLECT_EVERY_BYTES = 4 * MiB

let passed = { in: 0, out: 0 }

/**
 * Counts streamed bytes, and runs a minor GC every `COLLECT_EVERY_BYTES`. Directions are counted separately. Otherwise a relaying node
 * would collect twice while a buffer is in use, and V8 would promote that buffer to the old generation.
 */
export function countStreamedBytes(direction: 'in' | 'out', bytes: number): void {
  passed[direction] += bytes
  if (passed[direction] < COLLECT_EVERY_BYTES) return
  passed = { in: 0, out: 0 }
  collectGarbage({ type: 'minor', execution: 'sync' })
}
