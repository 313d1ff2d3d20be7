import type { Readable } from 'node:stream'
import { LIMITS } from '../base/index.ts'
import type { OutputStream } from './execution.ts'
import { computeOutputCredit } from './protocol.ts'

/**
 * Carries the output of one command from its two pipes to the node, under a window: at most
 * `LIMITS.execWindowBytesMax`, plus one read, is on its way to the reader. Beyond that the pipes are not read, so they
 * fill up and the command's next write waits. A slow reader slows the command down, and memory stays bounded at both
 * ends.
 *
 * A piece is sent at once when none is on its way. Otherwise it waits until the reader has taken those, or until
 * `LIMITS.execPieceBytesMax` have been gathered (as in RFC 896). Each piece has a fixed cost at every hop, and many commands print
 * one line at a time.
 */
export class OutputPump {
  /** Resolves when both pipes have reached EOF or were closed by `poll`. */
  readonly closed: Promise<void>
  private readonly pipes: readonly Readable[]
  private readonly send: (stream: OutputStream, bytes: Buffer) => void
  private unacknowledged = 0
  /** Chunks of one stream that were read but not yet sent. Empty while nothing is in flight. */
  private gathered: Buffer[] = []
  private gatheredCredit = 0
  private gatheredFrom: OutputStream = 'stdout'
  private writersAreDead = false
  private silentPolls = 0
  private pollsLeft = Number.POSITIVE_INFINITY

  constructor(
    pipes: Readonly<Record<OutputStream, Readable>>,
    send: (stream: OutputStream, bytes: Buffer) => void,
  ) {
    this.send = send
    this.pipes = [pipes.stdout, pipes.stderr]
    for (const stream of ['stdout', 'stderr'] as const)
      pipes[stream].on('data', (piece: Buffer) => {
        this.silentPolls = 0
        this.gather(stream, piece)
        if (this.isWindowFull) for (const pipe of this.pipes) pipe.pause()
      })
    this.closed = Promise.all(this.pipes.map(whenClosed)).then(() => this.sendGathered())
  }

  acknowledge(credit: number): void {
    const wasFull = this.isWindowFull
    this.unacknowledged -= credit
    if (this.unacknowledged === 0) this.sendGathered()
    if (wasFull && !this.isWindowFull) for (const pipe of this.pipes) pipe.resume()
  }

  /** Adds a message of the guardian to the command's errors. */
  insert(text: string): void {
    this.gather('stderr', Buffer.from(text))
  }

  /** Delivers the output left in the pipes, then resolves. Call after all of the command's processes have exited. */
  drain(): Promise<void> {
    this.writersAreDead = true
    return this.closed
  }

  /** Limits draining to `pollsMax` polls, so that a slow reader cannot hold up a command that is being stopped. */
  hurry(pollsMax: number): void {
    this.pollsLeft = Math.min(this.pollsLeft, pollsMax)
  }

  /**
   * Called at regular intervals. Closes pipes that stay open and idle after the command's processes have died, because another process
   * has inherited them and EOF would never come. Counts calls rather than time: the event loop reads all available data between two
   * calls, even if this process was starved of CPU for a second.
   */
  poll(): void {
    if (!this.writersAreDead) return
    this.pollsLeft--
    if (!this.isWindowFull) this.silentPolls++
    if (this.silentPolls <= LIMITS.execIdlePollsMax && this.pollsLeft > 0) return
    for (const pipe of this.pipes) pipe.destroy()
  }

  private gather(stream: OutputStream, piece: Buffer): void {
    if (stream !== this.gatheredFrom) this.sendGathered()
    this.gatheredFrom = stream
    this.gathered.push(piece)
    this.gatheredCredit += computeOutputCredit(piece)
    if (this.unacknowledged === 0 || this.gatheredCredit >= LIMITS.execPieceBytesMax) this.sendGathered()
  }

  private sendGathered(): void {
    const [first] = this.gathered
    if (first === undefined) return
    const piece = this.gathered.length === 1 ? first : Buffer.concat(this.gathered)
    this.gathered = []
    this.gatheredCredit = 0
    this.unacknowledged += computeOutputCredit(piece)
    this.send(this.gatheredFrom, piece)
  }

  private get isWindowFull(): boolean {
    return this.unacknowledged + this.gatheredCredit >= LIMITS.execWindowBytesMax
  }
}

function whenClosed(pipe: Readable): Promise<void> {
  return new Promise((resolve) => {
    // Ignore read errors: `close` follows them, just as it follows EOF.
    pipe.on('error', () => undefined)
    pipe.on('close', resolve)
  })
}
