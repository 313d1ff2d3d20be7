/** Virtual time, and the timers of one process in it. Time passes only in `run`. */
import { type BootMs, bootMs, type Clock, type UnixMs, unixMs } from '../../../src/base/index.ts'
import type { Scheduler, StopTimer } from '../../../src/node/transport/ports.ts'

interface Timer {
  readonly at: number
  /** When two timers are due at the same moment, the one that was set first runs first. */
  readonly order: number
  readonly callback: () => void
  isCancelled: boolean
}

/** A clock and the timers that run by it. */
export class VirtualTime implements Clock, Scheduler {
  /** Resolves when real input and output has come to rest. No time passes before that. */
  whenIdle: (() => Promise<void>) | undefined
  private at = 1000
  private order = 0
  /** A binary heap: the first one is next. */
  private readonly timers: Timer[] = []

  now(): BootMs {
    return bootMs(this.at)
  }

  wall(): UnixMs {
    return unixMs(1_700_000_000_000 + this.at)
  }

  after(delayMs: number, callback: () => void): StopTimer {
    const timer = { at: this.at + delayMs, order: ++this.order, callback, isCancelled: false }
    this.push(timer)
    return () => {
      timer.isCancelled = true
    }
  }

  every(periodMs: number, callback: () => void): StopTimer {
    let cancel: StopTimer = () => undefined
    const again = (): void => {
      cancel = this.after(periodMs, again)
      callback()
    }
    cancel = this.after(periodMs, again)
    return () => cancel()
  }

  /** Lets `ms` pass, timer by timer. Between two timers, everything that was woken up comes to rest. */
  async run(ms: number): Promise<void> {
    const end = this.at + ms
    for (;;) {
      await settle()
      if (this.whenIdle) await this.whenIdle()
      while (this.timers[0]?.isCancelled) this.pop()
      const next = this.timers[0]
      if (next === undefined || next.at > end) break
      this.pop()
      this.at = Math.max(this.at, next.at)
      next.callback()
    }
    this.at = end
    await settle()
  }

  private push(timer: Timer): void {
    let at = this.timers.length
    for (let above = (at - 1) >> 1; at > 0; above = (at - 1) >> 1) {
      const parent = this.timers[above]
      if (parent === undefined || isBefore(parent, timer)) break
      this.timers[at] = parent
      at = above
    }
    this.timers[at] = timer
  }

  /** Removes the first timer. */
  private pop(): void {
    const last = this.timers.pop()
    if (last === undefined || this.timers.length === 0) return
    let at = 0
    for (;;) {
      const [left, right] = [this.timers[2 * at + 1], this.timers[2 * at + 2]]
      const child = left === undefined || (right !== undefined && isBefore(right, left)) ? right : left
      if (child === undefined || isBefore(last, child)) break
      this.timers[at] = child
      at = child === left ? 2 * at + 1 : 2 * at + 2
    }
    this.timers[at] = last
  }

  /** @throws when `condition` does not hold within `ms`. */
  async until(what: string, condition: () => boolean, ms = 20_000): Promise<void> {
    const end = this.at + ms
    while (!condition()) {
      if (this.at >= end) throw new RangeError(`not within ${ms} ms: ${what}`)
      await this.run(10)
    }
  }
}

const isBefore = (a: Timer, b: Timer): boolean => a.at < b.at || (a.at === b.at && a.order < b.order)

/** Lets promises settle that depend on other promises, some turns deep. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 3; turn++) await new Promise<void>((resolve) => setImmediate(resolve))
}

/** One process. After its end nothing of it happens any more. While it is stopped (SIGSTOP), everything waits. */
export class Incarnation implements Clock, Scheduler {
  private readonly time: VirtualTime
  private ended = false
  private waiting: (() => void)[] | undefined
  /** How far the wall clock of its machine is ahead. */
  private readonly wallAheadMs: number

  constructor(time: VirtualTime, wallAheadMs = 0) {
    this.time = time
    this.wallAheadMs = wallAheadMs
  }

  get isOver(): boolean {
    return this.ended
  }

  get isStopped(): boolean {
    return this.waiting !== undefined
  }

  end(): void {
    this.ended = true
  }

  /** SIGSTOP. */
  stop(): void {
    this.waiting ??= []
  }

  /** SIGCONT: everything that became due meanwhile happens now. */
  goOn(): void {
    const waiting = this.waiting ?? []
    this.waiting = undefined
    for (const work of waiting) this.time.after(0, () => this.take(work))
  }

  /** Does `work` as soon as the process can. */
  take(work: () => void): void {
    if (this.ended) return
    if (this.waiting === undefined) work()
    else this.waiting.push(work)
  }

  now(): BootMs {
    return this.time.now()
  }

  wall(): UnixMs {
    return unixMs(this.time.wall() + this.wallAheadMs)
  }

  after(delayMs: number, callback: () => void): StopTimer {
    let isCancelled = false
    const cancel = this.time.after(delayMs, () => this.take(() => (isCancelled ? undefined : callback())))
    return () => {
      isCancelled = true
      cancel()
    }
  }

  /** Calls do not pile up while the process is stopped. */
  every(periodMs: number, callback: () => void): StopTimer {
    let cancel: StopTimer = () => undefined
    const again = (): void => {
      cancel = this.after(periodMs, again)
      callback()
    }
    cancel = this.after(periodMs, again)
    return () => cancel()
  }
}
