/** Records, across restarts, the spans of the wall clock that this node has seen pass. Ages are measured by them (ADR 0114). */

import {
  type AgeMeter,
  type BootMs,
  type Clock,
  type ClockSpan,
  clockSpanSchema,
  encode,
  LIMITS,
  type Logger,
  measureAge,
} from '../../base/index.ts'
import { loadSavedItems, type MetaStore } from '../../store/index.ts'
import type { Scheduler } from '../transport/ports.ts'

const KEY = 'clock-spans'
/** A smaller step of the wall clock is a routine correction, and does not end a span. */
const JUMP_MS_MIN = 5000

interface ClockHistoryInit {
  readonly clock: Clock
  readonly meta: MetaStore
  readonly logger: Logger
}

export class ClockHistory implements AgeMeter {
  private readonly init: ClockHistoryInit
  private earlier: readonly ClockSpan[]
  private current: ClockSpan
  private polledAt: BootMs
  private savedAt = Number.NEGATIVE_INFINITY

  constructor(init: ClockHistoryInit) {
    const { clock, meta, logger } = init
    this.init = init
    this.earlier = loadSavedItems(meta, KEY, clockSpanSchema, 'span of the clock', logger)
    this.current = { fromUnixMs: clock.wall(), toUnixMs: clock.wall() }
    this.polledAt = clock.now()
  }

  /** @returns the function that stops the recording and saves it. It never rejects. */
  start(scheduler: Scheduler): () => Promise<void> {
    this.poll()
    const stop = scheduler.every(LIMITS.clockPollMs, () => this.poll())
    return () => {
      stop()
      this.poll()
      return this.save()
    }
  }

  readonly spans = (): ClockSpan[] => {
    this.poll()
    return [...this.earlier, this.current]
  }

  readonly measureAge = (stampUnixMs: number): number => measureAge(this.spans(), stampUnixMs)

  private poll(): void {
    const [now, wall] = [this.init.clock.now(), this.init.clock.wall()]
    const { fromUnixMs, toUnixMs } = this.current
    const expected = toUnixMs + Math.round(Math.min(now - this.polledAt, LIMITS.countedSleepMsMax))
    const hasJumped = Math.abs(wall - expected) >= JUMP_MS_MIN
    if (hasJumped) this.earlier = [...this.earlier, { fromUnixMs, toUnixMs: expected }]
    this.current = { fromUnixMs: hasJumped ? wall : Math.min(fromUnixMs, wall), toUnixMs: wall }
    this.polledAt = now
    if (hasJumped || now + LIMITS.clockPollMs - this.savedAt >= LIMITS.clockSaveMs) void this.save()
  }

  private save(): Promise<void> {
    const { meta, logger } = this.init
    this.savedAt = this.polledAt
    this.earlier = this.earlier.slice(1 - LIMITS.clockSpansMax)
    return meta
      .put(KEY, encode([...this.earlier, this.current]))
      .catch((err: unknown) => logger.warn({ err }, 'the running time of this node could not be saved'))
  }
}
