import type { Writable } from 'node:stream'

const draining = new WeakMap<Writable, Promise<void>>()

/** Resolves when the stream takes data again. All callers share one listener. */
export function drained(stream: Writable): Promise<void> {
  const promise =
    draining.get(stream) ??
    new Promise<void>((resolve) =>
      stream.once('drain', () => {
        draining.delete(stream)
        resolve()
      }),
    )
  draining.set(stream, promise)
  return promise
}
