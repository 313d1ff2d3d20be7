import {
  CodedError,
  keepsCopy,
  LIMITS,
  type PeerId,
  present,
  type Receipt,
  serverKeyOf,
  type TaskId,
  toCodedError,
} from '../../../base/index.ts'
import {
  attemptLabel,
  type DownloadState,
  type EarlierAttempt,
  isDiskError,
  isFinal,
  isGroupRankWork,
  isTaskEndingCause,
  type ResultSummary,
  type TaskRecord,
  uploadedFolderOf,
} from '../../../task/index.ts'
import type { ResultDownloadRequest } from '../process/index.ts'
import { helloForNewTree } from '../process/index.ts'
import type { FilesContext } from './context.ts'
import { COLLECT_RESULTS, DELETE_SERVER_DATA } from './messages.ts'
import { resultsIdOf } from './results-id.ts'
import {
  isTransientTransferError,
  type ReportProgress,
  releaseFiles,
  releaseFilesAndWait,
  requestFileTree,
  unlessForgotten,
} from './tree-requests.ts'

/** How often to try asking a worker to release downloaded results. This adds up to ten minutes. */
const RELEASE_TRIES_MAX = 60
const RELEASE_AGAIN_MS = 10_000
const DISK_WORK_MS = 60_000

interface ResultTransfersInit extends FilesContext {
  /** Fetches the complete checkpoints of the last ended attempt. */
  readonly catchUp: (record: TaskRecord) => Promise<void>
}

const requireAttempt = ({ attempt }: TaskRecord) => present(attempt, 'the attempt of a task that has started')

export class ResultTransfers {
  private readonly init: ResultTransfersInit

  constructor(init: ResultTransfersInit) {
    this.init = init
  }

  /** Asks the worker for results that it has reported as uncollected. @throws CodedError `files.uncollected`, … */
  collect(record: TaskRecord): Promise<ResultSummary> {
    const attempt = requireAttempt(record)
    const execution = resultsIdOf(record, attempt)
    return this.init.rpc.request(attempt.peer, COLLECT_RESULTS, { execution }, DISK_WORK_MS)
  }

  /** Downloads the final results, only their small files, or the files of an earlier attempt. */
  async download(
    record: TaskRecord,
    which: 'all' | 'small' | EarlierAttempt,
    report: ReportProgress,
  ): Promise<Receipt> {
    const of = typeof which === 'string' ? undefined : which
    const attempt = of ?? requireAttempt(record)
    const execution = resultsIdOf(record, attempt)
    const isInterrupted = of !== undefined || !isTaskEndingCause(record.outcome?.cause ?? 'exited')
    const hasIncomplete = record.outcome?.files?.stays?.some(({ because }) => because === 'incomplete')
    const hasSucceeded = !of && record.outcome?.cause === 'exited' && record.outcome.exitCode === 0
    const checkpoint = hasSucceeded && !hasIncomplete ? undefined : uploadedFolderOf(record.work)?.checkpoint
    // An earlier attempt in a shared copy has the results of other members.
    const isWhole = of === undefined || uploadedFolderOf(record.work)?.shared !== undefined
    const deletes = isWhole && record.folder?.deletes === true
    const how =
      which === 'small'
        ? { deletes: false, bytesMax: LIMITS.interruptedResultsBytesMax }
        : ({ kind: isWhole ? 'final' : 'partial', deletes, earlierAttempt: of?.number } as const)
    // The stored checkpoints take the place of incomplete ones, so no poll may still be changing them.
    if (of === undefined && hasIncomplete) await this.init.catchUp(record)
    const tree = { kind: 'held', execution } as const
    const { from } = await requestFileTree(this.init, attempt.peer, tree, helloForNewTree())
    return this.init.client.call(
      'downloadResults',
      { ...originOf(record, attempt), ...how, isInterrupted, checkpoint, execution, from },
      { report },
    )
  }

  /** Downloads the newest attempt's partial or unreported files. The worker keeps its copy. @returns `undefined` when it has none. */
  async downloadInterim(record: TaskRecord, report: ReportProgress): Promise<DownloadState | undefined> {
    const attempt = requireAttempt(record)
    const { peer } = attempt
    const execution = resultsIdOf(record, attempt)
    const ask = (kind: 'made' | 'held') =>
      requestFileTree(this.init, peer, { kind, execution }).catch(unlessForgotten)
    const { from } = (await ask('made')) ?? (await ask('held')) ?? {}
    if (from === undefined) return undefined
    // A pool fetches files after each call has ended, so they are final results rather than interim ones.
    const kind = record.folder?.snapshot === undefined ? 'interim' : 'final'
    const deletes = kind === 'final' && record.folder?.deletes === true
    const request = { ...originOf(record, attempt), execution, from, deletes, kind, isRunning: true } as const
    try {
      return { ...(await this.init.client.call('downloadResults', request, { report })), state: 'home' }
    } finally {
      releaseFiles(this.init, peer, { kind: 'made', execution })
    }
  }

  /** Puts the checkpoints of a task that has ended into its folder. @returns `undefined` when there are none. */
  async placeCheckpoints(record: TaskRecord): Promise<DownloadState | undefined> {
    const { client, catchUp } = this.init
    const below = uploadedFolderOf(record.work)?.checkpoint
    const attempt = record.attempt?.started ? record.attempt : (record.earlier?.at(-1) ?? record.attempt)
    if (below === undefined || attempt === undefined) return undefined
    await catchUp(record)
    // A command that goes on from these checkpoints needs its log as well. After any other end, the results bring it.
    const withOthers = record.outcome?.files === undefined || record.outcome.cause === 'cancelled'
    const home = await client
      .call('placeCheckpoints', { ...originOf(record, attempt), below, withOthers })
      .catch(unlessForgotten)
    if (home !== undefined) forgetTaskFiles(this.init, { task: record.taskId, only: 'checkpoints' })
    return home && { ...home, state: 'home' }
  }

  async delete(record: TaskRecord, of?: EarlierAttempt): Promise<void> {
    const attempt = of ?? requireAttempt(record)
    const execution = resultsIdOf(record, attempt)
    await releaseFilesAndWait(this.init, attempt.peer, { kind: 'held', execution })
  }

  /** Deletes the copy and the volumes of a server with a key. @throws CodedError `task.server_runs`, … */
  async deleteServerData({ demand: { resources }, attempt, earlier, taskId }: TaskRecord): Promise<void> {
    const server = present(serverKeyOf(resources), 'the key of the server')
    const running = this.init.node.submitter.listServersWithKey(server)[0]?.task.taskId
    const worker = (attempt ?? earlier?.at(-1))?.peer
    if (running !== undefined) throw new CodedError('task.server_runs', { taskId: running })
    if (worker === undefined) throw new CodedError('task.files_absent', { taskId })
    await this.init.rpc.request(
      worker,
      DELETE_SERVER_DATA,
      { server, hasImage: !!resources?.image },
      DISK_WORK_MS,
    )
  }

  /** Lets the worker and this node delete downloaded results. Call only once that is on disk, or this node would request them again after a crash. */
  release(record: TaskRecord, earlierAttempt?: number): void {
    const { attempt, taskId, folder } = record
    const earlier = record.earlier?.find(({ number }) => number === earlierAttempt)
    if (earlier !== undefined) return this.releaseAt(earlier.peer, resultsIdOf(record, earlier))
    if (folder?.home?.state !== 'home') return
    if (attempt !== undefined) this.releaseAt(attempt.peer, resultsIdOf(record, attempt))
    // An array member has no local files to delete: it only uses the snapshot of its array.
    if (record.partOf && !folder.followsChanges && !uploadedFolderOf(record.work)?.checkpoint) return
    const only = mayDeliverResults(record) ? 'checkpoints' : undefined
    forgetTaskFiles(this.init, { task: taskId, only })
  }

  /** Tells a worker that its results were downloaded. Retries, because the worker would otherwise store them for a month. */
  private releaseAt(peer: PeerId, execution: string, triesLeft = RELEASE_TRIES_MAX): void {
    const { logger, scheduler } = this.init
    releaseFilesAndWait(this.init, peer, { kind: 'held', execution, isHome: true }).catch(
      (thrown: unknown) => {
        const error = toCodedError(thrown)
        if (triesLeft > 1 && (isTransientTransferError(error) || isDiskError(error.code)))
          scheduler.after(RELEASE_AGAIN_MS, () => this.releaseAt(peer, execution, triesLeft - 1))
        else logger.info({ err: error, peer }, 'downloaded results stay on their worker for a while')
      },
    )
  }
}

/** Deletes what this node has stored for a task that has ended. */
export function forgetTaskFiles(
  { client, logger }: FilesContext,
  request: { readonly task: TaskId; readonly only: 'snapshot' | 'checkpoints' | undefined },
): void {
  client
    .call('forget', request)
    .catch((thrown: unknown) =>
      logger.warn({ err: toCodedError(thrown) }, 'files of an ended task were not deleted'),
    )
}

/** Whether results may still come. They need the task's snapshot, as the base of their changes. */
export function mayDeliverResults({ folder, state, work, earlier = [] }: TaskRecord): boolean {
  if (folder === undefined) return false
  if (folder.home?.state !== 'home' || !isFinal(state)) return true
  // An earlier attempt in a shared copy may hold the results of other array members.
  const isShared = uploadedFolderOf(work)?.shared !== undefined
  return earlier.some(({ home, outcome }) => home === undefined && (isShared || !!outcome?.files?.files))
}

/** Whether the task's final results may still be written into its folder. */
export const mayWriteResults = ({ folder, state, outcome }: TaskRecord): boolean =>
  !isFinal(state) || (outcome?.files !== undefined && folder?.home?.state !== 'home')

/** The first attempt whose files `attempt` has. On one machine, servers, entered tasks and those with checkpoints keep their files. */
function findFirstContinued(record: TaskRecord, attempt: Pick<EarlierAttempt, 'number' | 'peer'>): number {
  const checkpoint = uploadedFolderOf(record.work)?.checkpoint
  const wasEntered = record.earlier?.some(
    ({ number, outcome }) => number < attempt.number && outcome?.wasEntered,
  )
  if (checkpoint === undefined && !wasEntered && !keepsCopy(record.demand.resources)) return attempt.number
  const elsewhere = record.earlier?.findLast(
    ({ number, peer }) => number < attempt.number && peer !== attempt.peer,
  )
  return (elsewhere?.number ?? 0) + 1
}

function originOf(
  record: TaskRecord,
  attempt: EarlierAttempt | NonNullable<TaskRecord['attempt']>,
): Omit<ResultDownloadRequest, 'execution' | 'from' | 'deletes'> {
  const { taskId: task, folder, partOf = folder?.snapshot, work } = record
  const { nodeId: node, peer, number = record.attempts } = attempt
  return {
    task,
    attempts: { first: findFirstContinued(record, { number, peer }), last: number },
    partOf,
    ...(record.demand.resources?.keep_beside === true && { keepsBeside: true }),
    ...(uploadedFolderOf(work)?.shared && record.partOf && { sharedBy: record.partOf }),
    ...(folder?.snapshot && { poolCopy: `${uploadedFolderOf(work)?.shared ?? task} ${node}` }),
    // A restarted group must not see the results of its previous round, unless it uses checkpoints.
    submission: isGroupRankWork(work) && uploadedFolderOf(work)?.checkpoint === undefined ? task : partOf,
    folder: present(folder, 'the folder of the task').path,
    node,
    label: `${node}-${attemptLabel(attempt)}`,
  }
}
