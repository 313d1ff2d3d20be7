/**
 * The clocks of one machine. Its boot clock runs slightly too fast or too slow, also while the machine is suspended or
 * dead. That of a virtual machine can stop during a suspend instead. Its wall clock can jump. Its timers stand still during a suspend, as on Linux.
 */
import { type BootMs, bootMs, type Clock, type UnixMs, unixMs } from '../../src/base/index.ts'
import type { EventQueue } from './event-queue.ts'

/** Wall clock at the start of every run. Any value works if it is always the same. */
const EPOCH_UNIX_MS = 1_700_000_000_000

export class HardwareClock implements Clock {
  private readonly queue: EventQueue
  private ratePerMs: number
  private sinceMs = 0
  private bootAtSince: number
  private wallOffsetMs = 0
  private asleepSinceMs: number | undefined
  private sleptMs = 0
  private isStopped = false
  private readonly onWake: (() => void)[] = []

  /** @param rate ms of this clock per ms of real time. @param startMs value of the boot clock when the world begins. */
  constructor(queue: EventQueue, rate: number, startMs: number) {
    this.queue = queue
    this.ratePerMs = rate
    this.bootAtSince = startMs
  }

  get rate(): number {
    return this.ratePerMs
  }

  now(): BootMs {
    const passedMs = this.isStopped ? 0 : this.queue.nowMs - this.sinceMs
    return bootMs(this.bootAtSince + passedMs * this.ratePerMs)
  }

  wall(): UnixMs {
    return unixMs(Math.round(EPOCH_UNIX_MS + this.now() + this.wallOffsetMs))
  }

  /** Timers that are already set keep their real time. The error is small compared with their purpose. */
  setRate(rate: number): void {
    this.bootAtSince = this.now()
    this.sinceMs = this.queue.nowMs
    this.ratePerMs = rate
  }

  jumpWall(byMs: number): void {
    this.wallOffsetMs += byMs
  }

  get isAsleep(): boolean {
    return this.asleepSinceMs !== undefined
  }

  /** Real time that this machine has slept, without the current sleep. */
  get sleptRealMs(): number {
    return this.sleptMs
  }

  suspend(): void {
    this.asleepSinceMs ??= this.queue.nowMs
  }

  /** Both clocks stand still until the machine wakes. */
  stopWhileAsleep(): void {
    if (!this.isAsleep) return
    this.setRate(this.ratePerMs)
    this.isStopped = true
  }

  wake(): void {
    if (this.asleepSinceMs === undefined) return
    if (this.isStopped) this.setRate(this.ratePerMs)
    this.isStopped = false
    this.sleptMs += this.queue.nowMs - this.asleepSinceMs
    this.asleepSinceMs = undefined
    for (const work of this.onWake.splice(0)) work()
  }

  /** Calls back once when the machine wakes up. */
  whenAwake(work: () => void): void {
    this.onWake.push(work)
  }
}
