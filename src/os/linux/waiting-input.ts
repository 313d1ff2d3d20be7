/**
 * Standard input that can be peeked at without consuming it. Bytes that a remote command does not read must stay available: otherwise a
 * loop such as `while read -r host; do populi run --on "$host" -- uptime; done < hosts` would lose its list to the first command.
 */
import { closeSync, fstatSync, readFileSync, readSync } from 'node:fs'

export interface PeekableInput {
  /** Returns up to `max` bytes without consuming them; empty at the end of input; `undefined` if none are available yet. */
  peek(max: number): Uint8Array | undefined
  /** Whether the input ends after the `bytes` that `peek` returned. */
  isAll(bytes: number): boolean
  /** Consumes bytes that `peek` has returned. */
  take(bytes: number): void
}

/** Opens a file, pipe or socket for peeking. Returns `undefined` for other inputs, and on macOS, which has neither tee(2) nor `/proc`. */
export async function openPeekableInput(descriptor: number): Promise<PeekableInput | undefined> {
  if (process.platform !== 'linux') return undefined
  const stat = fstatSync(descriptor)
  if (stat.isFile()) return waitingFile(descriptor)
  if (stat.isFIFO() || stat.isSocket()) return waitingPipe(descriptor, stat.isSocket())
  return undefined
}

function take(descriptor: number, bytes: number): void {
  const buffer = Buffer.allocUnsafe(bytes)
  for (let taken = 0; taken < bytes;) {
    const count = readSync(descriptor, buffer, 0, bytes - taken, null)
    if (count === 0) return
    taken += count
  }
}

function waitingFile(descriptor: number): PeekableInput {
  /** Node.js has no API for the file offset, so it is read from `/proc`. */
  const position = (): number =>
    Number(/^pos:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${descriptor}`, 'latin1'))?.[1] ?? 0)
  return {
    peek: (max) => {
      const buffer = Buffer.alloc(max)
      return buffer.subarray(0, readSync(descriptor, buffer, 0, max, position()))
    },
    isAll: (bytes) => position() + bytes >= fstatSync(descriptor).size,
    take: (bytes) => take(descriptor, bytes),
  }
}

const SPLICE_F_NONBLOCK = 2
const MSG_PEEK = 0x02
const MSG_DONTWAIT = 0x40
const POLLIN = 0x01
const POLLHUP = 0x10
const POLLRDHUP = 0x2000
const FIONREAD = 0x541b
const O_CLOEXEC = 0o2000000

type Call = (...args: readonly unknown[]) => number

/** Peeks at a pipe with tee(2), and at a socket with recv(2) and `MSG_PEEK`. */
async function waitingPipe(descriptor: number, isSocket: boolean): Promise<PeekableInput | undefined> {
  const { default: koffi } = await import('koffi').catch(() => ({ default: undefined }))
  if (koffi === undefined) return undefined
  const library = koffi.load(null)
  const bind = (name: string, result: string, ...args: string[]): Call =>
    library.func(name, result, args) as Call
  const poll = bind('poll', 'int', 'void *', 'ulong', 'int')
  const ioctl = bind('ioctl', 'int', 'int', 'ulong', 'void *')
  const hasEnded = (): boolean => {
    const request = Buffer.alloc(8)
    request.writeInt32LE(descriptor, 0)
    request.writeInt16LE(POLLIN | POLLRDHUP, 4)
    return poll(request, 1, 0) > 0 && (request.readInt16LE(6) & (POLLHUP | POLLRDHUP)) !== 0
  }
  const waiting = (): number => {
    const bytes = new Int32Array(1)
    return ioctl(descriptor, FIONREAD, bytes) === 0 ? (bytes[0] ?? 0) : 0
  }
  const recv = bind('recv', 'long', 'int', 'void *', 'ulong', 'int')
  const pipe2 = bind('pipe2', 'int', 'void *', 'int')
  const tee = bind('tee', 'long', 'int', 'int', 'ulong', 'uint')
  const peek = (buffer: Buffer): number => {
    if (isSocket) return recv(descriptor, buffer, buffer.length, MSG_PEEK | MSG_DONTWAIT)
    const ends = new Int32Array(2)
    if (pipe2(ends, O_CLOEXEC) !== 0) return -1
    const [readEnd = -1, writeEnd = -1] = ends
    const count = tee(descriptor, writeEnd, buffer.length, SPLICE_F_NONBLOCK)
    if (count > 0) readSync(readEnd, buffer, 0, count, null)
    closeSync(readEnd)
    closeSync(writeEnd)
    return count
  }
  return {
    peek: (max) => {
      const buffer = Buffer.alloc(max)
      const count = peek(buffer)
      return count < 0 ? undefined : buffer.subarray(0, count)
    },
    isAll: (bytes) => hasEnded() && waiting() === bytes,
    take: (bytes) => take(descriptor, bytes),
  }
}
