/**
 * The deadline of the node process itself, which the guardian enforces. A function that runs in the node's own process
 * cannot be ended from outside, so the whole process has to end when a call outlives its lease (ADR 0014).
 *
 * The guardian knows one time, the earliest of all running calls. It must have that time *before* a call begins,
 * because a handler may block the event loop from its first line. So `hold` sends the time at once, but only if it is
 * earlier than the one that the guardian has. A later time, or the end of the last call, is sent at the end of the turn
 * of the event loop: a thousand calls that begin and end within one turn cost two messages.
 */
import type { BootMs } from '../base/index.ts'
import { NO_DEADLINE } from './execution.ts'
import type { GuardianCommand } from './protocol.ts'

interface Held {
  readonly killAt: BootMs
  readonly label: string
}

export class NodeKillDeadline {
  private readonly send: (command: GuardianCommand) => Promise<void> | undefined
  private readonly calls = new Map<object, Held>()
  /** The deadline last sent to the guardian: `undefined` if none, `unknown` while a message is in flight. */
  private told: BootMs | undefined | 'unknown'
  private isUpdateDue = false
  private readonly waiting: (() => void)[] = []

  /** @param send returns `undefined` if the message is already flushed, and so reaches the guardian even if this process dies. */
  constructor(send: (command: GuardianCommand) => Promise<void> | undefined) {
    this.send = send
  }

  /**
   * Registers or updates a function call's kill deadline with the guardian. If this returns a promise, await it before starting the call.
   *
   * @throws (rejects) CodedError `exec.guardian_lost`
   */
  hold(call: object, held: Held): Promise<void> | undefined {
    this.calls.set(call, held)
    if (typeof this.told === 'number' && this.told <= held.killAt) {
      this.updateSoon()
      return undefined
    }
    return this.tell(held)
  }

  release(call: object): void {
    if (this.calls.delete(call)) this.updateSoon()
    if (this.waiting.length > 0 && !this.isOwed) for (const resolve of this.waiting.splice(0)) resolve()
  }

  /** Resolves when no call with a deadline is left. The guardian has to stay until then. */
  released(): Promise<void> {
    if (!this.isOwed) return Promise.resolve()
    return new Promise((resolve) => this.waiting.push(resolve))
  }

  /** Whether any call is running. */
  get isHeld(): boolean {
    return this.calls.size > 0
  }

  /** Resends the deadline after the guardian was replaced. */
  guardianChanged(): void {
    this.told = undefined
    this.update()
  }

  private get isOwed(): boolean {
    return [...this.calls.values()].some(({ killAt }) => killAt < NO_DEADLINE.killAt)
  }

  private updateSoon(): void {
    if (this.isUpdateDue) return
    this.isUpdateDue = true
    setImmediate(() => {
      this.isUpdateDue = false
      this.update()
    })
  }

  private update(): void {
    const next = this.earliest()
    if (next?.killAt === this.told) return
    // Fails harmlessly if there is no guardian, because `guardianChanged` sends the deadline to the next one.
    this.tell(next)?.catch(() => undefined)
  }

  private tell(next: Held | undefined): Promise<void> | undefined {
    const sent = this.send({ kind: 'guard-node', killAt: next?.killAt, label: next?.label ?? '' })
    this.told = sent === undefined ? next?.killAt : 'unknown'
    return sent?.then(() => {
      // Send the deadline again: if the guardian was replaced meanwhile, an older message may have arrived after a newer one.
      this.told = 'unknown'
      this.updateSoon()
    })
  }

  private earliest(): Held | undefined {
    let first: Held | undefined
    for (const held of this.calls.values())
      if (first === undefined || held.killAt < first.killAt) first = held
    return first
  }
}
