/**
 * Raft's time, in ticks of `tickMs`. A node that hears its leader needs almost none of them. So instead of waking up
 * for each tick, it sleeps until the next one that matters, and counts the passed ones when it wakes up or steps a
 * message.
 *
 * *A process that stood still has heard no message, but that is not the fault of its peers.* The delay of a timer does
 * not count: the messages of a living leader are waiting by then, and must be read before the leader can be taken for
 * dead. A delay is noticed only when the timer fires. So no timer is longer than half of the time until the tick that
 * finds a peer silent (and at least two ticks), and at most that much of a delay counts. For the same reason that tick
 * comes only with a timer, never with a message. A leader's heartbeat judges no peer, so a leader sleeps until it is
 * due.
 *
 * A timer that turns out to be too early is set again when it fires, which is rarer than messages are.
 *
 * Rejected: a timer per tick (40 wake-ups a second, each 100 µs on a cold core, which is more than everything else that
 * an idle node does); an interval that grows and shrinks without counting (a node that has just heard its leader would
 * count time from before).
 */
import type { RaftCore } from '../../raft/index.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'

interface RaftTicksInit {
  readonly core: Pick<RaftCore, 'tick' | 'setSlowness' | 'ticksUntilDue' | 'ticksUntilVerdict'>
  readonly scheduler: Scheduler
  readonly tickMs: number
  readonly slowness: () => number
  /** Called when ticks have passed with a timer, because the core may have something to do. */
  readonly onTicks: () => void
}

export class RaftTicks {
  private readonly init: RaftTicksInit
  /** The core has counted the time up to here. */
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

  /** Call this before a message is stepped, so that the core knows how long it has waited for it. */
  catchUp(): void {
    this.count(this.init.core.ticksUntilDue - 1)
  }

  /** Call this after everything that may change the tick that the core waits for. */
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
