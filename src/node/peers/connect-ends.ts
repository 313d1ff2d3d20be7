/** Joins two connections, so that they behave like one. */
import { once } from 'node:events'
import { connect, Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { LIMITS } from '../../base/index.ts'

/** Forwards data, half-closes, resets and backpressure in both directions. */
export function spliceConnections(one: Duplex, other: Duplex): void {
  passOn(one, other)
  passOn(other, one)
}

function passOn(from: Duplex, to: Duplex): void {
  ignoreStreamErrors(from)
  const check = (): void => {
    if (!(from.readableEnded && from.writableFinished)) resetConnection(to)
  }
  if (from.destroyed) check()
  from.once('close', check)
  pipeInBatches(from, to)
}

/**
 * Like `pipe`, but batches the chunks of one event loop iteration into one write. A batch never exceeds the bytes forwarded before it, so
 * a connection that stalls early buffers little.
 */
function pipeInBatches(from: Duplex, to: Duplex): void {
  let passedBytes = 0
  const flush = (): void => to.uncork()
  from.on('data', (chunk: Uint8Array) => {
    if (to.writableCorked === 0) {
      to.cork()
      setImmediate(flush)
    }
    const isFull = !to.write(chunk)
    passedBytes += chunk.length
    if (!isFull || to.writableLength < Math.min(passedBytes / 2, LIMITS.forwardWriteBytesMax)) return
    from.pause()
    flush()
  })
  to.on('drain', () => from.resume())
  if (from.readableEnded) to.end()
  from.once('end', () => to.end())
  from.resume()
}

/** Ignores a stream's `error` events, which would otherwise crash the process. Callers handle the `close` event that follows. */
export const ignoreStreamErrors = (end: Duplex): Duplex => end.on('error', () => undefined)

/** Aborts a connection with a TCP reset, so that the other side does not mistake truncated data for a normal end. */
export function resetConnection(end: Duplex): void {
  // A unix socket has no port, and cannot be reset.
  if (end instanceof Socket && end.remotePort !== undefined) end.resetAndDestroy()
  else end.destroy()
}

/** Connects to a port of this machine's loopback and to nothing else. `undefined` when nothing listens there. */
export async function connectToLoopback(port: number): Promise<Socket | undefined> {
  for (const host of ['127.0.0.1', '::1']) {
    const socket = connect({ host, port, allowHalfOpen: true, noDelay: true })
    try {
      await once(socket, 'connect')
      return socket
    } catch {
      socket.destroy()
    }
  }
  return undefined
}

/** Consumes and returns the first `count` bytes; `undefined` if the stream ends earlier. */
export async function readFirstBytes(stream: Duplex, count: number): Promise<Buffer | undefined> {
  ignoreStreamErrors(stream)
  for (;;) {
    const bytes: Buffer | null = stream.read(count)
    if (bytes !== null) return bytes.length === count ? bytes : undefined
    if (stream.destroyed || stream.readableEnded) return undefined
    await new Promise<void>((settle) => {
      const go = (): void => {
        stream.off('readable', go).off('close', go)
        settle()
      }
      stream.on('readable', go).on('close', go)
    })
  }
}
