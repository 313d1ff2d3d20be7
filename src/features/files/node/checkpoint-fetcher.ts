/**
 * Downloads the checkpoints of running tasks to their submitter, so that the next attempt resumes where a lost one
 * stopped. The submitter polls for them, so it catches up after a sleep. It polls only the worker of the newest
 * attempt: a lost worker that still writes cannot overwrite its successor's files. Before a new attempt starts, the
 * previous worker is polled once more, because it may have kept working while this machine slept.
 */

import { type PeerId, toCodedError } from '../../../base/index.ts'
import { type Attempt, movesOtherFiles, type TaskRecord, uploadedFolderOf } from '../../../task/index.ts'
import { RUNNING_SAVE } from '../process/index.ts'
import type { FilesContext } from './context.ts'
import type { TreeRequest } from './messages.ts'
import { resultsIdOf } from './results-id.ts'
import { releaseFiles, requestFileTree } from './tree-requests.ts'

const POLL_EVERY_MS = 5000

type Asked = Pick<Attempt, 'peer' | 'number' | 'leaseId' | 'serial'>
type SavesTree = Extract<TreeRequest, { kind: 'complete' }>

export class CheckpointFetcher {
  private readonly init: FilesContext
  /** The download in progress for each task id. A task has at most one. */
  private readonly busy = new Map<string, Promise<void>>()
  /** By waiting task: the attempt whose last checkpoints were requested. */
  private readonly caughtUp = new WeakMap<object, number>()
  /** By task: the save whose other files are stored. */
  private readonly fetchedSaves = new Map<string, string>()

  constructor(init: FilesContext) {
    this.init = init
  }

  start(): void {
    this.init.scheduler.every(POLL_EVERY_MS, () => this.poll())
  }

  /** Fetches the complete checkpoints of the last ended attempt, if its worker is connected. */
  readonly catchUp = async (record: TaskRecord): Promise<void> => {
    const { taskId, earlier = [], folder } = record
    while (this.busy.has(taskId)) await this.busy.get(taskId)
    const last = record.outcome?.files
      ? record.attempt
      : earlier.findLast(({ outcome }) => outcome?.files !== undefined)
    const isNewest = last !== undefined && (last.number ?? 0) >= (folder?.checkpoint?.attempt ?? 0)
    if (isNewest) await this.fetch(record, last)
  }

  private poll(): void {
    const running = new Set<string>()
    for (const { task } of this.init.node.submitter.unfinished()) {
      const { record } = task
      if (uploadedFolderOf(record.work)?.checkpoint === undefined) continue
      running.add(record.taskId)
      this.fetchIfRunning(record)
      // The last worker may be switched off before the next attempt begins.
      if (record.state === 'queued' && this.caughtUp.get(task) !== record.attempts) {
        this.caughtUp.set(task, record.attempts)
        void this.catchUp(record)
      }
    }
    for (const task of this.fetchedSaves.keys()) if (!running.has(task)) this.fetchedSaves.delete(task)
  }

  private fetchIfRunning(record: TaskRecord): void {
    const { state, attempt, taskId } = record
    if (state === 'running' && attempt !== undefined && !this.busy.has(taskId))
      void this.fetch(record, attempt)
  }

  private async fetch(record: TaskRecord, attempt: Asked): Promise<void> {
    const { taskId } = record
    const { transport, logger } = this.init
    if (attempt.peer !== transport.self && !transport.isConnected(attempt.peer)) return
    const fetching = this.fetchNew(record, attempt)
      .catch((thrown: unknown) =>
        logger.info({ err: toCodedError(thrown), task: taskId }, 'a checkpoint could not be fetched yet'),
      )
      .finally(() => this.busy.delete(taskId))
    this.busy.set(taskId, fetching)
    await fetching
  }

  private async fetchNew(record: TaskRecord, attempt: Asked): Promise<void> {
    const { taskId: task, work, partOf, folder } = record
    const { peer, number = 0 } = attempt
    const { clock, node, client, scheduler } = this.init
    const below = uploadedFolderOf(work)?.checkpoint ?? ''
    const execution = resultsIdOf(record, attempt)
    const tree = { kind: 'complete', execution, below } as const
    const request = { task, partOf, below, attempts: { first: number, last: number } }
    const { from, save } = await requestFileTree(this.init, peer, tree)
    // In this order, a log never ends before its checkpoint.
    const hasOthers = save !== undefined && (await this.fetchOthers(record, peer, tree, save))
    const newest = await client
      .call('syncCheckpoints', { ...request, from, hasOthers, isFirst: !folder?.checkpoint })
      .finally(() => releaseFiles(this.init, peer, tree))
    if (!newest) return
    const checkpoint = { path: `${below}/${newest}`, atUnixMs: clock.wall(), attempt: number }
    const submission = node.submitter.unfinished().find((one) => one.task.record.taskId === task)
    submission?.handle({ type: 'folder-updated', change: { checkpoint } })
    // The next request acknowledges this save, and on a slow link another one is waiting already.
    if (submission) scheduler.after(0, () => this.fetchIfRunning(submission.task.record))
  }

  /** Fetches the other files once for each save. A failure must not hold back the checkpoints. @returns whether they are stored. */
  private async fetchOthers(
    record: TaskRecord,
    peer: PeerId,
    saves: SavesTree,
    save: string,
  ): Promise<boolean> {
    const { taskId: task } = record
    const { client, transport, logger } = this.init
    const [tree, key] = [{ ...saves, others: true } as const, `${saves.execution} ${save}`]
    if (this.fetchedSaves.get(task) === key) return true
    // A second copy on the same disk would be lost with the first.
    if (!movesOtherFiles(record) || (peer === transport.self && save.startsWith(RUNNING_SAVE))) return false
    try {
      const { from } = await requestFileTree(this.init, peer, tree)
      await client
        .call('syncOtherFiles', { task, below: saves.below, from })
        .finally(() => releaseFiles(this.init, peer, tree))
      this.fetchedSaves.set(task, key)
      return true
    } catch (thrown) {
      logger.info(
        { err: toCodedError(thrown), task },
        'the files beside a checkpoint could not be fetched yet',
      )
      return false
    }
  }
}
