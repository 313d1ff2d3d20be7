import { type CodedError, toCodedError } from '../base/index.ts'
import type { NodeConfig } from './config/index.ts'

/** Collects cleanup steps, runs them in reverse order when the node stops, and reports the outcome through `stopped`. */
export class Lifecycle {
  readonly stopped: Promise<void>
  readonly stopTimeout: () => Promise<void>
  /** Whether detached commands go on for the next node. They do after a restart, and after most failures. */
  keepsTasks = true
  private readonly undo: (() => void | Promise<void>)[] = []
  private stopping: Promise<void> | undefined
  private settle: (failure: CodedError | undefined) => void = () => undefined

  constructor(config: NodeConfig) {
    this.stopped = new Promise((resolve, reject) => {
      this.settle = (failure) => (failure === undefined ? resolve() : reject(failure))
    })
    this.stopped.catch(() => undefined)
    // The timeout covers SIGTERM, the grace period, SIGKILL, the check that no process is left, and a commit or two to release leases.
    this.stopTimeout = () => new Promise((resolve) => setTimeout(resolve, config.stopGraceMs + 3000).unref())
  }

  onStop(undo: () => void | Promise<void>): void {
    this.undo.push(undo)
  }

  /** Runs the cleanup steps in reverse order, continuing after failures. @returns the first failure. */
  async unwind(): Promise<CodedError | undefined> {
    let failure: CodedError | undefined
    for (const undo of this.undo.splice(0).reverse())
      try {
        await undo()
      } catch (thrown) {
        failure ??= toCodedError(thrown)
      }
    return failure
  }

  stop(failure?: CodedError, isRestart = false): Promise<void> {
    // The other process with this identity reports the commands as lost, so they may start elsewhere.
    const isDoubled = failure?.code === 'node.doubled'
    if (this.stopping === undefined) this.keepsTasks = isRestart || (failure !== undefined && !isDoubled)
    this.stopping ??= this.unwind().then((own) => this.settle(failure ?? own))
    return this.stopping
  }
}
