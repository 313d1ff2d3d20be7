/** The queue of outgoing messages. Each channel delivers in order and retries independently, so a broken channel delays no other. */

import { z } from 'zod'
import {
  type AgeMeter,
  backoffMs,
  type Clock,
  type CodedError,
  LIMITS,
  toCodedError,
} from '../../../base/index.ts'
import { formatDuration } from '../../../base/values/index.ts'
import { absent } from '../../../node/control/index.ts'
import type { Scheduler, StopTimer } from '../../../node/index.ts'
import { type EventDedupeClaim, eventDedupeClaimSchema } from './claims.ts'
import { messageSchema, type NotificationMessage } from './deliver.ts'
import type { NotificationChannel } from './rule.ts'

const PAUSE_MS_MIN = 1000
const PAUSE_MS_MAX = 60_000
/** A message older than this gets its age appended to its text. */
const FRESH_MS = 60_000

/** `elsewhere`: another machine sends the message. `failed` is counted once per attempt. */
export const MESSAGE_OUTCOMES = ['sent', 'elsewhere', 'failed', 'dropped'] as const
export type MessageOutcome = (typeof MESSAGE_OUTCOMES)[number]

export const notificationSchema = z.object({
  channel: z.string(),
  message: messageSchema,
  atUnixMs: z.number(),
  /** The claim to win before sending, so that only one machine sends the message. Absent if no coordination is needed. */
  claim: absent(eventDedupeClaimSchema),
})
export type Notification = z.infer<typeof notificationSchema>

interface OutboxInit {
  readonly clock: Pick<Clock, 'wall'>
  readonly clockHistory: AgeMeter
  readonly scheduler: Scheduler
  readonly deliver: (channel: NotificationChannel, message: NotificationMessage) => Promise<void>
  readonly wins: (claim: EventDedupeClaim) => Promise<boolean>
  readonly onOutcome: (message: Notification, outcome: MessageOutcome, error?: CodedError) => void
}

interface Lane {
  failures: number
  stopPause?: StopTimer | undefined
  sending?: Promise<void> | undefined
  problem?: CodedError | undefined
}

export class Outbox {
  pending: readonly Notification[]
  private readonly init: OutboxInit
  private readonly lanes = new Map<string, Lane>()
  private channels: readonly NotificationChannel[] = []
  private isStopped = false

  constructor(init: OutboxInit, saved: readonly Notification[] = []) {
    this.init = init
    this.pending = saved
  }

  /** The error of each channel whose last attempt failed. */
  get problems(): readonly CodedError[] {
    return [...this.lanes.values()].flatMap(({ problem }) => problem ?? [])
  }

  waitingFor(name: string): readonly Notification[] {
    return this.pending.filter(({ channel }) => channel === name)
  }

  /** Sets the channels and retries all queued messages immediately, because the configuration may have been corrected. */
  use(channels: readonly NotificationChannel[]): void {
    this.channels = channels
    for (const [name, lane] of this.lanes) {
      lane.stopPause?.()
      if (lane.sending === undefined) this.lanes.delete(name)
    }
    for (const name of new Set(this.pending.map(({ channel }) => channel))) void this.send(name)
  }

  /** Queues a message. Resolves when it has been sent or dropped, or after the first failure of its channel. */
  post(message: Notification): Promise<void> {
    this.pending = [...this.pending, message]
    if (this.pending.length > LIMITS.noticesWaitingMax) {
      const queued = ({ channel }: Notification): number => this.waitingFor(channel).length
      this.remove(
        this.pending.reduce((one, other) => (queued(other) > queued(one) ? other : one)),
        'dropped',
      )
    }
    return this.send(message.channel)
  }

  /** Stops starting new delivery attempts. Attempts in progress continue. */
  stop(): void {
    this.isStopped = true
    for (const { stopPause } of this.lanes.values()) stopPause?.()
  }

  /** Resolves when each channel has delivered its messages, or has failed. */
  async idle(): Promise<void> {
    await Promise.all([...this.lanes.values()].map(({ sending }) => sending))
  }

  private send(name: string): Promise<void> {
    const lane = this.lanes.get(name) ?? { failures: 0 }
    this.lanes.set(name, lane)
    lane.stopPause?.()
    lane.sending ??= Promise.resolve().then(() => this.drain(name, lane))
    return lane.sending
  }

  private async drain(name: string, lane: Lane): Promise<void> {
    while (!this.isStopped) {
      const [next] = this.waitingFor(name)
      if (next === undefined) break
      if ((await this.attempt(next, lane)) || this.isStopped) continue
      const pauseMs = backoffMs(++lane.failures, PAUSE_MS_MIN, PAUSE_MS_MAX)
      lane.stopPause = this.init.scheduler.after(pauseMs, () => void this.send(name))
      break
    }
    lane.sending = undefined
  }

  /** @returns whether the notification has left the outbox. */
  private async attempt(notification: Notification, lane: Lane): Promise<boolean> {
    const { clock, clockHistory, deliver, wins, onOutcome } = this.init
    const { message, claim } = notification
    const channel = this.channels.find(({ name }) => name === notification.channel)
    const ageMs = clock.wall() - notification.atUnixMs
    const isExpired = clockHistory.measureAge(notification.atUnixMs) > LIMITS.noticeAgeMsMax
    if (channel === undefined || isExpired) return this.remove(notification, 'dropped')
    if (claim !== undefined && !(await wins(claim))) return this.remove(notification, 'elsewhere')
    if (this.isStopped) return false
    notification.claim = undefined
    const age = ageMs < FRESH_MS ? '' : ` That was ${formatDuration(ageMs)} ago.`
    try {
      await deliver(channel, { ...message, text: message.text + age })
      lane.problem = undefined
      lane.failures = 0
      return this.remove(notification, 'sent')
    } catch (thrown) {
      lane.problem = toCodedError(thrown)
      onOutcome(notification, 'failed', lane.problem)
      return lane.problem.code === 'notify.refused' && this.remove(notification, 'dropped')
    }
  }

  private remove(message: Notification, outcome: MessageOutcome): true {
    this.pending = this.pending.filter((other) => other !== message)
    this.init.onOutcome(message, outcome)
    return true
  }
}
