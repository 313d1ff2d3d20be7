/** The output of an attempt with secrets. Their values are masked before the output reaches a disk or another machine. */

import { LIMITS } from '../../base/index.ts'
import type { Outcome, OutputPiece } from '../../task/index.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'
import type { RestartSafeOutput } from './replayed-output.ts'
import { maskSecretsInText, SecretMask, type SecretPattern } from './secret-mask.ts'

type Stream = OutputPiece['stream']

const STREAMS = ['stdout', 'stderr'] as const
const LINE_FEED = 0x0a

export class MaskedOutput {
  private readonly output: RestartSafeOutput
  private readonly patterns: readonly SecretPattern[]
  private readonly scheduler: Pick<Scheduler, 'after'>
  private readonly masks: Readonly<Record<Stream, SecretMask>>
  private readonly timers = new Map<Stream, StopTimer>()
  /** Serialises writes, so that bytes released by the timer stay in order. */
  private last: Promise<void> = Promise.resolve()
  private isLineOpen = false

  constructor(
    output: RestartSafeOutput,
    patterns: readonly SecretPattern[],
    scheduler: Pick<Scheduler, 'after'>,
  ) {
    this.output = output
    this.patterns = patterns
    this.scheduler = scheduler
    this.masks = { stdout: new SecretMask(patterns), stderr: new SecretMask(patterns) }
  }

  get totalBytes(): number {
    return this.output.totalBytes
  }

  get longestSecretBytes(): number {
    return Math.max(...this.patterns.map(({ bytes }) => bytes.length))
  }

  notify(line: Uint8Array): Promise<void> {
    return this.output.notify(Buffer.from(maskSecretsInText(this.patterns, Buffer.from(line).toString())))
  }

  async take(stream: Stream, chunk: Uint8Array): Promise<void> {
    const mask = this.masks[stream]
    this.timers.get(stream)?.()
    const passed = mask.take(chunk)
    for (const name of mask.found) this.output.masked.add(name)
    await this.pass(stream, passed)
    // Start the timer that flushes held bytes only after the write: a command blocked by a slow reader is not idle.
    this.timers.get(stream)?.()
    if (!mask.holdsLittle) return
    const release = (): void => void this.pass(stream, mask.release()).catch(() => undefined)
    this.timers.set(stream, this.scheduler.after(LIMITS.maskHoldMsMax, release))
  }

  /**
   * Flushes held bytes and appends a notice naming the masked secrets, because masking may have altered piped data.
   * @returns the outcome with the final output size and with secrets masked in its texts.
   */
  async end(outcome: Outcome, lineEnd: string): Promise<Outcome> {
    for (const stop of this.timers.values()) stop()
    const names = [...this.output.masked].sort()
    try {
      for (const stream of STREAMS) await this.pass(stream, this.masks[stream].release())
      const notice = `${this.isLineOpen ? lineEnd : ''}populi: the output has asterisks in place of the value of ${names.join(', ')}${lineEnd}`
      if (names.length > 0) await this.pass('stderr', Buffer.from(notice))
    } catch {
      // Ignore the error: the result must be reported even if the output log cannot be opened.
    }
    const masked = (text: string): string => maskSecretsInText(this.patterns, text)
    const { error, unproven, left } = outcome
    return {
      ...outcome,
      outputBytes: this.output.totalBytes,
      ...(error && { error: masked(error) }),
      ...(unproven && { unproven: masked(unproven) }),
      ...(left && { left: left.map(({ pid, command }) => ({ pid, command: masked(command) })) }),
    }
  }

  private pass(stream: Stream, chunk: Uint8Array): Promise<void> {
    if (chunk.length === 0) return this.last
    this.isLineOpen = chunk.at(-1) !== LINE_FEED
    const passed = this.last.then(() => this.output.take(stream, chunk))
    this.last = passed.catch(() => undefined)
    return passed
  }
}
