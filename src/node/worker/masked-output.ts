/** The output of an attempt with secrets. Their values are masked before the output reaches a disk or another machine. */

import { LIMITS } from '../../base/index.ts'
import { SerialQueue } from '../../os/index.ts'
import type { Command, Outcome, OutputPiece } from '../../task/index.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'
import type { RestartSafeOutput } from './replayed-output.ts'
import { maskSecretsInText, SecretMask, type SecretPattern } from './secret-mask.ts'
import { createPlaceholderMask, extendPlaceholderTerms, type StreamReplacer } from './secret-placeholders.ts'

type Stream = OutputPiece['stream']

type MaskedCommand = Pick<Command, 'terminal' | 'input' | 'placeholders'>

const STREAMS = ['stdout', 'stderr'] as const
const LINE_FEED = 0x0a

export class MaskedOutput {
  private readonly output: RestartSafeOutput
  private readonly patterns: readonly SecretPattern[]
  private readonly scheduler: Pick<Scheduler, 'after'>
  private readonly masks: Readonly<Record<Stream, SecretMask | StreamReplacer>>
  private readonly command: MaskedCommand
  private readonly timers = new Map<Stream, StopTimer>()
  /** Serialises writes, so that bytes released by the timer stay in order. */
  private readonly chunks = new SerialQueue()
  private isLineOpen = false

  /** @param inherited those of `patterns` that belong to the task around an `exec`. */
  constructor(
    output: RestartSafeOutput,
    patterns: readonly SecretPattern[],
    scheduler: Pick<Scheduler, 'after'>,
    command: MaskedCommand = {},
    inherited: readonly SecretPattern[] = [],
  ) {
    this.output = output
    this.patterns = patterns
    this.scheduler = scheduler
    this.command = command
    const placeholders = command.placeholders && extendPlaceholderTerms(command.placeholders, inherited)
    const stdout = placeholders ? createPlaceholderMask(patterns, placeholders) : new SecretMask(patterns)
    this.masks = { stdout, stderr: new SecretMask(patterns) }
  }

  get totalBytes(): number {
    return this.output.totalBytes
  }

  /** A replay must include the secret that a restart has split, and any secret that overlaps it. */
  get replayOverlapBytes(): number {
    return 2 * Math.max(...this.patterns.map(({ bytes }) => bytes.length))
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
    if (!this.mayRelease(mask)) return
    const release = (): void => void this.pass(stream, mask.release()).catch(() => undefined)
    this.timers.set(stream, this.scheduler.after(LIMITS.maskHoldMsMax, release))
  }

  /**
   * Flushes held bytes and appends a notice naming the masked secrets, so that a reader of the log knows that it differs from the output.
   * @returns the outcome with the final output size and with secrets masked in its texts.
   */
  async end(outcome: Outcome, lineEnd: string): Promise<Outcome> {
    for (const stop of this.timers.values()) stop()
    try {
      for (const stream of STREAMS) await this.pass(stream, this.masks[stream].end())
      const names = [...new Set([...this.output.masked, ...this.masks.stdout.found])].sort()
      const notice = `${this.isLineOpen ? lineEnd : ''}populi: ${this.describeMasking(names)}${lineEnd}`
      if (names.length > 0) await this.pass('stderr', Buffer.from(notice))
    } catch {
      // Ignore the error: the result must be reported even if the output log cannot be opened.
    }
    const masked = (text: string): string => maskSecretsInText(this.patterns, text)
    const { error, unproven, left } = outcome
    return {
      ...outcome,
      ...(this.hasChangedPipe &&
        outcome.exitCode === 0 && { exitCode: 1, error: 'a secret was masked in its piped output' }),
      outputBytes: this.output.totalBytes,
      ...(error && { error: masked(error) }),
      ...(unproven && { unproven: masked(unproven) }),
      ...(left && { left: left.map(({ pid, command }) => ({ pid, command: masked(command) })) }),
    }
  }

  /** Whether a reader that asked for unchanged standard output got asterisks. */
  private get hasChangedPipe(): boolean {
    const { stdout } = this.masks
    return this.command.placeholders !== undefined && stdout instanceof SecretMask && stdout.found.size > 0
  }

  /** The notice is part of the log, so it must also be true when `populi logs` prints it. */
  private describeMasking(names: readonly string[]): string {
    const what = `asterisks in place of the value of ${names.join(', ')}`
    if (this.hasChangedPipe)
      return `the piped output is damaged: it has ${what}, because the machine where you typed lacks the task's secrets; fetch files with \`populi cp\`, or encode the output with \`base64\` in the task`
    return this.command.placeholders
      ? `standard error and \`populi logs\`, even if redirected, have ${what}; only the original \`run\` or \`exec\` printed standard output unchanged`
      : `the output has ${what}`
  }

  /** Only a command that may be waiting for an answer needs the possible start of a secret released after a pause. */
  private mayRelease(mask: SecretMask | StreamReplacer): boolean {
    if (this.command.terminal !== undefined && mask instanceof SecretMask) return mask.holdsLittle
    return (
      this.command.input === true && mask.tail.length > 0 && mask.tail.length <= LIMITS.maskReleasedBytesMax
    )
  }

  private pass(stream: Stream, chunk: Uint8Array): Promise<void> {
    if (chunk.length === 0) return this.chunks.settled
    this.isLineOpen = chunk.at(-1) !== LINE_FEED
    return this.chunks.run(() => this.output.take(stream, chunk))
  }
}
