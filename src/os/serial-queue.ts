/** Runs asynchronous work one piece at a time for each key, in the order of the calls. */
export class KeyedSerialQueue {
  private readonly last = new Map<string, Promise<unknown>>()

  isBusy(key: string): boolean {
    return this.last.has(key)
  }

  run<Result>(key: string, work: () => Promise<Result>): Promise<Result> {
    const done = (this.last.get(key) ?? Promise.resolve()).then(work)
    const last: Promise<unknown> = done
      .catch(() => undefined)
      .then(() => this.last.get(key) === last && this.last.delete(key))
    this.last.set(key, last)
    return done
  }
}
