/** Servers without a GPU of the mesh take turns in the memory of the machine, in the order of their starts. */

import { once } from 'node:events'
import { serverToStop } from '../../../../placement/index.ts'
import type { StartContext } from './context.ts'
import type { Run } from './run.ts'

/** The rest is for the contexts of the models, and for other programs. */
const SHARE_OF_MACHINE = 0.75

interface Holder {
  readonly run: Run
  readonly mib: number
  readonly usedAt: () => number
}

export class MemoryTurns {
  /** The setting `models.memory`. */
  budgetMib: number | undefined
  private readonly memory: StartContext['memory']
  private readonly holders = new Set<Holder>()
  private line: Promise<unknown> = Promise.resolve()

  constructor(memory: StartContext['memory']) {
    this.memory = memory
  }

  /** Resolves when the server fits, or its run is ending. The memory is its own until the run has ended. */
  async take(holder: Holder): Promise<void> {
    const { run } = holder
    const ending = run.signal.aborted ? Promise.resolve() : once(run.signal, 'abort')
    this.line = this.line.then(async () => {
      while (!run.signal.aborted) {
        const other = this.nextToStop(holder.mib)
        if (other === undefined) break
        await Promise.race([other.leave(), ending])
      }
      if (run.signal.aborted) return
      this.holders.add(holder)
      void run.ended.promise.then(() => this.holders.delete(holder))
    })
    await Promise.race([this.line, ending])
  }

  private nextToStop(mib: number): Run | undefined {
    const { totalMib, freeMib } = this.memory()
    const running = [...this.holders].map(({ run, mib, usedAt }) => ({
      ...{ run, mib, usedAt: usedAt() },
      ...{ isLeaving: run.isLeaving, isBusy: run.requests.size > 0 },
    }))
    return serverToStop(mib, running, { budgetMib: this.budgetMib ?? totalMib * SHARE_OF_MACHINE, freeMib })
      ?.run
  }
}
