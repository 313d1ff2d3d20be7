import type { Scheduler, StopTimer } from './ports.ts'

/** A scheduler that can cancel all its timers at once. A leftover timer would keep an embedding process alive after its node has stopped. */
export class CancellableScheduler implements Scheduler {
  private readonly scheduler: Scheduler
  private readonly running = new Set<StopTimer>()
  private hasEnded = false

  constructor(scheduler: Scheduler) {
    this.scheduler = scheduler
  }

  now(): number {
    return this.scheduler.now()
  }

  every(periodMs: number, callback: () => void): StopTimer {
    return this.keep(this.scheduler.every(periodMs, callback))
  }

  after(delayMs: number, callback: () => void): StopTimer {
    const stop = this.keep(
      this.scheduler.after(delayMs, () => {
        stop()
        callback()
      }),
    )
    return stop
  }

  end(): void {
    this.hasEnded = true
    for (const stop of [...this.running]) stop()
  }

  private keep(stopTimer: StopTimer): StopTimer {
    const stop = (): void => {
      this.running.delete(stop)
      stopTimer()
    }
    this.running.add(stop)
    if (this.hasEnded) stop()
    return stop
  }
}
