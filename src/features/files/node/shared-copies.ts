/** `--shared-folder`: the first array member fills a folder copy, others join it, and the last to leave collects all results. */

import type { ExecutionId } from '../../../base/index.ts'
import { executionIdOf, type Scheduler, sleep } from '../../../node/index.ts'
import { type OfferRecord, uploadedFolderOf } from '../../../task/index.ts'
import type { FilesClient, SyncedWorkspace } from '../process/index.ts'
import { KeyedSerialQueue } from '../process/index.ts'
import { resultsIdOf } from './results-id.ts'
import { hasSetupEnded } from './setup.ts'

const POLL_MS = 50

interface Member {
  readonly array: string
  readonly execution: string
  readonly copy: SyncedWorkspace
  hasStarted: boolean
}

export class SharedCopies {
  private readonly init: { readonly client: FilesClient; readonly scheduler: Scheduler }
  private readonly members = new Map<ExecutionId, Member>()
  private readonly turns = new KeyedSerialQueue()

  constructor(init: SharedCopies['init']) {
    this.init = init
  }

  /** Joins the array's shared folder copy, or creates it with `fill`. Without `--shared-folder`, always calls `fill`. */
  async enter(
    record: OfferRecord,
    signal: AbortSignal,
    fill: () => Promise<SyncedWorkspace>,
  ): Promise<SyncedWorkspace> {
    const { shared, setup } = (record.work && uploadedFolderOf(record.work)) ?? {}
    if (shared === undefined) return fill()
    const [array, execution] = [`${record.submitter} ${shared}`, resultsIdOf(record, record)]
    for (; ; await sleep(this.init.scheduler, POLL_MS)) {
      const entered = await this.turns.run(array, async () => {
        signal.throwIfAborted()
        const others = this.of(array)
        const first = others.find(({ hasStarted }) => hasStarted)
        // The other array members wait until the first has finished the setup.
        if (others.length > 0 && (first === undefined || (setup && !hasSetupEnded(first.copy.folder))))
          return undefined
        if (first) await this.init.client.call('join', { execution, beside: first.execution })
        const copy = first?.copy ?? (await fill())
        this.members.set(executionIdOf(record), { array, execution, copy, hasStarted: false })
        return copy
      })
      if (entered !== undefined) return entered
    }
  }

  resume(record: OfferRecord, copy: SyncedWorkspace): void {
    const shared = record.work && uploadedFolderOf(record.work)?.shared
    if (shared === undefined) return
    const [array, execution] = [`${record.submitter} ${shared}`, resultsIdOf(record, record)]
    this.members.set(executionIdOf(record), { array, execution, copy, hasStarted: true })
  }

  started(record: OfferRecord): void {
    const member = this.members.get(executionIdOf(record))
    if (member !== undefined) member.hasStarted = true
  }

  /** Leaves the shared copy once all array members in it have started. One that never starts reports no results, so it must not leave last. */
  leave<Result>(record: OfferRecord, collect: () => Promise<Result>): Promise<Result> {
    const { array } = this.members.get(executionIdOf(record)) ?? {}
    if (array === undefined) return collect()
    return this.turns.run(array, async () => {
      while (this.of(array).some(({ hasStarted }) => !hasStarted)) await sleep(this.init.scheduler, POLL_MS)
      const collected = await collect()
      this.forget(record)
      return collected
    })
  }

  forget(record: OfferRecord): void {
    this.members.delete(executionIdOf(record))
  }

  private of(array: string): Member[] {
    return [...this.members.values()].filter((member) => member.array === array)
  }
}
