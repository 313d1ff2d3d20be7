import type { CodedError } from '../../../base/index.ts'

/** Ends a request early. Unlike an `AbortSignal` it has one listener: the step that the request is in. */
export class Cancel {
  reason: CodedError | undefined
  private endStep: ((reason: CodedError) => void) | undefined

  fire(reason: CodedError): void {
    this.reason ??= reason
    this.endStep?.(this.reason)
  }

  /** Begins the next step. `end` may still be called when that step is over. @throws CodedError the reason, if there is one already. */
  during(end: (reason: CodedError) => void): void {
    if (this.reason !== undefined) throw this.reason
    this.endStep = end
  }

  /** Waits for `work` as one step, but does not end it. */
  race<Value>(work: Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      work.then(resolve, reject)
      this.during(reject)
    })
  }
}
