const ignore = (): void => undefined

/** Runs asynchronous work one piece at a time, in the order of the calls. A failure reaches only the caller of that piece. */
export class SerialQueue {
  /** Resolves when all work that is queued now has ended. Never rejects. */
  settled: Promise<void> = Promise.resolve()

  run<Result>(work: () => Result | Promise<Result>): Promise<Result> {
    const done = this.settled.then(work)
    this.settled = done.then(ignore, ignore)
    return done
  }
}

/** One `SerialQueue` for each key that has work. */
export class KeyedSerialQueue {
  private readonly queues = new Map<string, SerialQueue>()

  isBusy(key: string): boolean {
    return this.queues.has(key)
  }

  run<Result>(key: string, work: () => Promise<Result>): Promise<Result> {
    const queue = this.queues.get(key) ?? new SerialQueue()
    this.queues.set(key, queue)
    const done = queue.run(work)
    const { settled } = queue
    void settled.then(() => queue.settled === settled && this.queues.delete(key))
    return done
  }
}
