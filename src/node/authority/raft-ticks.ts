/**
 * Drives Raft's clock, in ticks of `tickMs`. A follower that receives heartbeats has nothing to do on most ticks. So instead of
 * waking for each tick, it sleeps until the next one that matters, and counts the elapsed ticks when it wakes or steps a message.
 *
 * *A stall of this process must not make peers time out.* Time by which a timer fires late is not counted: a live leader's messages
 * are queued by then, and must be read before it can be presumed dead. A stall is noticed only when the timer fires. So a timer
 * lasts at most half the time until a peer times out (and at least two ticks), which bounds how much of a stall is counted. For the
 * same reason only a timer, never a message, delivers the tick at which a peer times out. Sending a heartbeat times out no peer, so
 * a leader sleeps until the heartbeat is due.
 *
 * A timer that turns out to be too early is reset when it fires, which happens less often than messages arrive.
 *
 * Rejected: a timer per tick (40 wake-ups a second, each 100 µs on a cold core, more than everything else that an idle node does);
 * an adaptive interval without counting (a node that has just received a heartbeat would count time from before it).
 */
import type { RaftCore } from '../../raft/index.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'

interface RaftTicksInit {
  readonly core: Pick<RaftCore, 'tick' | 'setSlowness' | 'ticksUntilDue' | 'ticksUntilVerdict'>
  readonly scheduler: Scheduler
  readonly tickMs: number
  readonly slowness: () => number
  /** Called after the timer has advanced the core's ticks, because the core may then have work to do. */
  readonly onTicks: () => void
}

export class RaftTickTimer {
  private readonly init: RaftTicksInit
  /** The time up to which ticks have been passed to the core. */
  private countedTo = 0
  /** When the timer is due. */
  private wakeAt = 0
  private cancel: StopTimer | undefined

  constructor(init: RaftTicksInit) {
    this.init = init
  }

  start(): void {
    this.countedTo = this.init.scheduler.now()
    this.wait()
  }

  stop(): void {
    this.cancel?.()
    this.cancel = undefined
  }

  /** Passes elapsed ticks to the core. Call this before stepping a message, so that the core knows when the message arrived. */
  catchUp(): void {
    this.count(this.init.core.ticksUntilDue - 1)
  }

  /** Arms the timer. Call this after anything that may change the core's next deadline. */
  wait(): void {
    const { core, scheduler, tickMs } = this.init
    const ticks = Math.min(core.ticksUntilDue, Math.max(2, core.ticksUntilVerdict >> 1))
    const wakeAt = this.countedTo + tickMs * ticks
    if (this.cancel !== undefined && this.wakeAt <= wakeAt) return
    this.cancel?.()
    this.wakeAt = wakeAt
    // Rounded up to whole milliseconds, because the runtime's timers round down and would fire too early.
    this.cancel = scheduler.after(Math.max(Math.ceil(wakeAt - scheduler.now()), 1), () => {
      this.cancel = undefined
      core.setSlowness(this.init.slowness())
      this.count(Number.POSITIVE_INFINITY)
      this.init.onTicks()
    })
  }

  private count(ticksMax: number): void {
    const { core, scheduler, tickMs } = this.init
    const now = scheduler.now()
    const lateMs = now - this.wakeAt
    if (lateMs >= tickMs) {
      this.countedTo += lateMs
      this.wakeAt = now
    }
    const ticks = Math.min(Math.floor((now - this.countedTo) / tickMs), ticksMax)
    for (let tick = 0; tick < ticks; tick++) core.tick()
    this.countedTo += ticks * tickMs
  }
}
