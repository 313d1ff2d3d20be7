/** Serves a task's input folder to its worker, after waiting for the results of earlier tasks that belong in it (promise P12). */

import {
  formatFirstFew,
  keepsCopy,
  LIMITS,
  listTasksOfRanges,
  type Notice,
  notice,
  type PeerId,
  type TaskId,
} from '../../../base/index.ts'
import { buildTaskView, type Submission, sleep } from '../../../node/index.ts'
import {
  isDownloadExpected,
  listSharedAttempts,
  movesOtherFiles,
  readGroupRankInfo,
  type TaskRecord,
  uploadedFolderOf,
  wasTaskEntered,
} from '../../../task/index.ts'
import { taskIdFromResultsId } from '../core/index.ts'
import type { FilesContext } from './context.ts'
import { warnAboutLeftFiles } from './earlier-task-warnings.ts'
import type { KeeperFiles } from './keeper-files.ts'
import type { ServeAnswer } from './messages.ts'
import { resultsIdOf } from './results-id.ts'

const POLL_MS = 250

type Filter = (other: TaskRecord) => boolean

interface TaskInputsInit extends FilesContext {
  readonly keeperFiles: Pick<KeeperFiles, 'requireResults' | 'catchUp'>
  /** Fetches the latest checkpoints of the previous attempt. */
  readonly catchUp: (record: TaskRecord) => Promise<void>
  readonly downloadShared: (submission: Submission) => Promise<unknown>
}

export class TaskInputs {
  private readonly init: TaskInputsInit

  constructor(init: TaskInputsInit) {
    this.init = init
  }

  /** @param ended executions that have finished on the worker. Their end reports are awaited first, so that their results are included. */
  async serve(task: TaskId, worker: PeerId, ended: readonly string[] = []): Promise<ServeAnswer> {
    const { client, node, keeperFiles } = this.init
    const { submitter } = node
    const { record } = submitter.find(task).task
    const { partOf, work, folder } = record
    // A member that was offered in advance overlaps the others of its array, and does not wait for their results.
    const isAhead =
      partOf !== undefined && record.isFiller === true && submitter.overbookingOf(partOf) !== undefined
    const isAwaited = (other: TaskRecord): boolean => !isAhead || other.partOf !== partOf
    await Promise.all(ended.map((execution) => this.untilReported(execution, isAwaited)))
    const lacking = [
      ...(await this.awaitResults(record, isAwaited)),
      ...(await keeperFiles.catchUp(folder?.path ?? '')),
    ]
    const before = listTasksOfRanges(folder?.after)
      .flatMap((id) => submitter.get(id)?.task.record ?? [])
      .map((one) => buildTaskView(one))
    await keeperFiles.requireResults(folder?.path ?? '', before)
    const round = readGroupRankInfo(work)?.members[0]?.taskId
    const { notices = [], ...served } = await client.serve({
      kind: 'sent',
      task,
      partOf: partOf ?? folder?.snapshot,
      round,
      reader: worker,
    })
    const files =
      lacking[0] &&
      `the results of the earlier ${lacking.length === 1 ? 'task' : 'tasks'} ${formatFirstFew(lacking)}`
    notices.push(
      ...warnAboutLeftFiles(before, folder?.path),
      ...notice('files.results_missing', {
        reader: 'this task',
        files,
        advice: 'they have not been downloaded',
      }),
    )
    const { restart, ...resumed } = await this.planRestart(record, worker)
    for (const id of [task, partOf ?? []].flat())
      submitter.get(id)?.addFolderNotices([...notices, ...restart])
    // The worker reads from the transfer which files are newer than the snapshot.
    const warnings = notices.flatMap(({ code, text }) => (code === 'files.not_in_snapshot' ? [] : text))
    return { ...served, warnings, ...resumed }
  }

  /** Says which files of earlier attempts an attempt begins with. */
  private async planRestart(
    record: TaskRecord,
    worker: PeerId,
  ): Promise<Pick<ServeAnswer, 'resumes' | 'hasOthers'> & { restart: Notice[] }> {
    const { client, catchUp } = this.init
    const { taskId: task, work, attempt, earlier, starts, demand } = record
    const { checkpoint, shared } = uploadedFolderOf(work) ?? {}
    if (checkpoint !== undefined) await catchUp(record)
    const [last, isServer] = [earlier?.at(-1), keepsCopy(demand.resources)]
    const continues = checkpoint !== undefined || (wasTaskEntered(record) && !isServer)
    const isHere = continues && shared === undefined && last?.peer === worker && last.home === undefined
    const stored =
      !isHere && movesOtherFiles(record)
        ? await client.call('describeOtherFiles', { task, below: checkpoint ?? '' })
        : null
    const isWhole = isHere || (stored?.isCurrent === true && stored.withheld.length === 0)
    const fetching =
      last && last.home === undefined && last.outcome?.files?.files !== 0
        ? `\`populi files ${task} --get --attempt ${last.number}\` fetches them from ${last.nodeId}`
        : undefined
    const beginning = isHere
      ? 'with the files that its last attempt left there'
      : stored
        ? `with its checkpoints${isWhole ? ' and its other files' : ''}`
        : `without the files of its last attempt${fetching && last?.outcome?.files ? `; ${fetching}` : ''}`
    const isTold = starts > 0 && shared === undefined && !isServer && !(isWhole && last?.outcome?.isPreempted)
    const lacking = stored?.isCurrent
      ? `these files of the last one: ${formatFirstFew(stored.withheld)}`
      : 'whatever the last one wrote outside --checkpoint'
    const restart = [
      ...notice('files.restarted', {
        task: record.name ?? `task ${task}`,
        detail: isTold ? ` on ${attempt?.nodeId}, ${beginning}` : undefined,
      }),
      ...notice('files.results_missing', {
        reader: `the attempt on ${attempt?.nodeId}`,
        files: stored && !isWhole ? lacking : undefined,
        advice: fetching ?? `\`populi task ${task}\` lists its attempts`,
      }),
    ]
    if (isHere) return { restart, resumes: resultsIdOf(record, last) }
    return { restart, ...(stored?.hasAny && { hasOthers: true }) }
  }

  private async untilReported(execution: string, isAwaited: Filter): Promise<void> {
    const { node, scheduler } = this.init
    const other = node.submitter.get(taskIdFromResultsId(execution))
    const isRunning = ({ state, attempt, ...names }: TaskRecord): boolean =>
      (state === 'running' || state === 'offered') &&
      attempt !== undefined &&
      resultsIdOf(names, attempt) === execution
    const untilMs = scheduler.now() + LIMITS.memberResultsAwaitedMsMax
    while (
      other !== undefined &&
      isAwaited(other.task.record) &&
      isRunning(other.task.record) &&
      scheduler.now() < untilMs
    )
      await Promise.race([other.nextChange(), sleep(scheduler, POLL_MS)])
  }

  /** Waits for the results of the tasks that have ended, except from disconnected machines. @returns the earlier submissions whose results are still missing. */
  private async awaitResults(record: TaskRecord, isAwaited: Filter): Promise<readonly string[]> {
    const { transport, scheduler, clock, downloadShared } = this.init
    const { submitter } = this.init.node
    const submitted = (one: TaskRecord): number =>
      ((one.partOf && submitter.get(one.partOf)?.task.record) ?? one).createdUnixMs
    const isMissing = ({ task: { record: one } }: Submission): boolean =>
      (one.folder?.home?.state !== 'home' || one.earlier !== undefined) &&
      one.folder?.path === record.folder?.path &&
      isAwaited(one) &&
      (isDownloadExpected(one) ||
        listSharedAttempts(one).length > 0 ||
        (one.state === 'completed' && one.folder?.home?.state === 'kept'))
    const isEarlier = ({ task }: Submission): boolean => submitted(task.record) <= submitted(record)
    const missing = submitter.all().filter(isMissing)
    const askedMs = clock.wall()
    for (const other of missing) {
      const { partOf, outcome, attempt, endedUnixMs = askedMs } = other.task.record
      const isOptional =
        (!isEarlier(other) || (partOf !== undefined && partOf === record.partOf)) &&
        (outcome?.files?.bytes ?? 0) > LIMITS.resultsUploadedBytesMax
      const untilMs = isOptional
        ? endedUnixMs + LIMITS.memberResultsAwaitedMsMax
        : Math.max(endedUnixMs + LIMITS.resultsAwaitedMsMax, askedMs + LIMITS.memberResultsAwaitedMsMax)
      const isConnected = (peer = attempt?.peer ?? transport.self): boolean =>
        peer === transport.self || transport.isConnected(peer)
      const arrived =
        isConnected() && (other.isEnded ? other.awaitResults() : downloadShared(other)).then(() => true)
      while (isConnected() && clock.wall() < untilMs)
        if (await Promise.race([arrived, sleep(scheduler, POLL_MS)])) break
    }
    return missing.filter((one) => isMissing(one) && isEarlier(one)).map(({ task }) => task.taskId)
  }
}
