/** Shares system memory among servers that use no mesh-managed GPU. They are admitted in the order in which they start. */

import { once } from 'node:events'
import { sleep } from '../../../../node/index.ts'
import { SerialQueue } from '../../../../os/index.ts'
import { chooseServerToStop } from '../../../../placement/index.ts'
import type { StartContext } from './context.ts'
import type { ServerRun } from './run.ts'

/** The default share of memory for model servers. The rest is left for the models' contexts and for other programs. */
const SHARE_OF_MACHINE = 0.75

const TURN_CHECK_MS = 50
/** A server still counts as busy for this long after a request, because its client may send the next one. */
const PAUSE_MS = 250

interface Holder {
  readonly run: ServerRun
  readonly mib: number
}

export class ServerMemoryQueue {
  /** The total memory that started model servers may use, from the setting `models.memory`. */
  budgetMib: number | undefined
  private readonly memory: StartContext['memory']
  private readonly holders = new Set<Holder>()
  private readonly turns = new SerialQueue()

  constructor(memory: StartContext['memory']) {
    this.memory = memory
  }

  /** Resolves when there is enough memory for the server, or its run is ending. The memory stays reserved until the run has ended. */
  async take(holder: Holder): Promise<void> {
    const { run } = holder
    const ending = run.signal.aborted ? Promise.resolve() : once(run.signal, 'abort')
    const { scheduler } = run.context
    run.enter('waiting', 'for its turn in the memory')
    const turn = this.turns.run(async () => {
      while (!run.signal.aborted) {
        const other = this.nextToStop(holder.mib)
        if (other === undefined) break
        run.detail = `for the memory of ${other.model}, which is ${other.stage === 'ready' ? 'answering' : 'starting'}`
        const now = scheduler.now()
        const isAtWork = other.requests.size > 0 || now - other.usedAt < PAUSE_MS
        if (isAtWork && now < other.turnEndsAt && !other.isLeaving) await sleep(scheduler, TURN_CHECK_MS)
        else await Promise.race([other.leave(), ending])
      }
      if (run.signal.aborted) return
      this.holders.add(holder)
      void run.ended.promise.then(() => this.holders.delete(holder))
    })
    await Promise.race([turn, ending])
  }

  private nextToStop(mib: number): ServerRun | undefined {
    const { totalMib, freeMib } = this.memory()
    const running = [...this.holders].map(({ run, mib }) => ({
      run,
      mib,
      usedAt: run.usedAt,
      isLeaving: run.isLeaving,
      isBusy: run.requests.size > 0,
    }))
    return chooseServerToStop(mib, running, {
      budgetMib: this.budgetMib ?? totalMib * SHARE_OF_MACHINE,
      freeMib,
    })?.run
  }
}
