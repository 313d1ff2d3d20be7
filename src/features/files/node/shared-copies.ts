/** `--shared-folder`: the first array member fills a folder copy, others join it, and the last to leave collects all results. */

import type { ExecutionId } from '../../../base/index.ts'
import { executionIdOf, type Scheduler, sleep } from '../../../node/index.ts'
import { KeyedSerialQueue } from '../../../os/index.ts'
import { uploadedFolderOf, type WorkerTask } from '../../../task/index.ts'
import type { FilesClient, SyncedCopy } from '../process/index.ts'
import { resultsIdOf } from './results-id.ts'
import { hasSetupEnded } from './setup.ts'

const POLL_MS = 50
/** How long the last member in a copy waits for the successor of one that has just left. */
const SUCCESSOR_MS = 100
/** No member waits in a copy that was filled longer ago, so that results still arrive while the array runs. */
const KEPT_OPEN_MS = 5000

interface Member {
  readonly array: string
  readonly execution: string
  readonly copy: SyncedCopy
  readonly filledAt?: number | undefined
  hasStarted: boolean
  isLeaving?: boolean
  /** When another member last began to leave the copy. */
  otherLeftAt?: number
  onSuccessor?: () => void
}

export class SharedCopies {
  private readonly init: { readonly client: FilesClient; readonly scheduler: Scheduler }
  private readonly members = new Map<ExecutionId, Member>()
  private readonly turns = new KeyedSerialQueue()

  constructor(init: SharedCopies['init']) {
    this.init = init
  }

  /** Joins the array's shared folder copy, or creates it with `fill`. Without `--shared-folder`, always calls `fill`. */
  async enter(record: WorkerTask, signal: AbortSignal, fill: () => Promise<SyncedCopy>): Promise<SyncedCopy> {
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
        const hasJoined =
          first && (await this.init.client.call('shareCopy', { execution, beside: first.execution }))
        const copy = hasJoined ? first.copy : await fill()
        const filledAt = hasJoined ? first.filledAt : this.init.scheduler.now()
        this.members.set(executionIdOf(record), { array, execution, copy, filledAt, hasStarted: false })
        return copy
      })
      if (entered !== undefined) return entered
    }
  }

  resume(record: WorkerTask, copy: SyncedCopy): void {
    const shared = record.work && uploadedFolderOf(record.work)?.shared
    if (shared === undefined) return
    const [array, execution] = [`${record.submitter} ${shared}`, resultsIdOf(record, record)]
    this.members.set(executionIdOf(record), { array, execution, copy, hasStarted: true })
  }

  hasMembers({ submitter, work }: WorkerTask): boolean {
    return this.of(`${submitter} ${work && uploadedFolderOf(work)?.shared}`).length > 0
  }

  started(record: WorkerTask): void {
    const member = this.members.get(executionIdOf(record))
    if (member === undefined) return
    member.hasStarted = true
    for (const other of this.of(member.array)) other.onSuccessor?.()
  }

  /** Leaves the shared copy once all array members in it have started. The last one delivers the results, so it must not be one that never starts. */
  async leave<Result>(record: WorkerTask, collect: () => Promise<Result>): Promise<Result> {
    const member = this.members.get(executionIdOf(record))
    if (member?.hasStarted !== true) return collect().finally(() => this.forget(record))
    const { array } = member
    await this.awaitSuccessor(member)
    return this.turns.run(array, async () => {
      while (this.of(array).some(({ hasStarted }) => !hasStarted)) await sleep(this.init.scheduler, POLL_MS)
      return await collect().finally(() => this.forget(record))
    })
  }

  /** Short members often end together. Without a wait, the copy would be collected, downloaded and filled again each time. */
  private async awaitSuccessor(member: Member): Promise<void> {
    const { scheduler } = this.init
    const staying = (): Member[] =>
      this.of(member.array).filter((other) => other !== member && !other.isLeaving)
    const { otherLeftAt = Number.NEGATIVE_INFINITY, filledAt = Number.NEGATIVE_INFINITY } = member
    const waitMs = Math.min(otherLeftAt + SUCCESSOR_MS, filledAt + KEPT_OPEN_MS) - scheduler.now()
    if (staying().length === 0 && waitMs > 0) {
      const { promise, resolve } = Promise.withResolvers<void>()
      member.onSuccessor = resolve
      await promise.then(scheduler.after(waitMs, resolve))
    }
    member.isLeaving = true
    for (const other of staying()) other.otherLeftAt = scheduler.now()
  }

  forget(record: WorkerTask): void {
    this.members.delete(executionIdOf(record))
  }

  private of(array: string): Member[] {
    return [...this.members.values()].filter((member) => member.array === array)
  }
}
