/** Wires the files feature into the node, for both of the node's roles: worker and submitter. */

import { join } from 'node:path'
import {
  CodedError,
  formatFirstFew,
  LIMITS,
  type Notice,
  type PeerId,
  type TaskId,
  taskId,
} from '../../../base/index.ts'
import { buildCaution, CORE_CALLS, type TaskView } from '../../../node/control/index.ts'
import {
  buildPeerContext,
  buildTaskView,
  CancellableScheduler,
  type FeatureParts,
  type Host,
  type Submission,
  type Submitter,
} from '../../../node/index.ts'
import { spliceToLoopbackPort } from '../../../node/peers/index.ts'
import {
  type DownloadState,
  findInterruptedFiles,
  mergeDownloadStates,
  type TaskRecord,
  uploadedFolderOf,
} from '../../../task/index.ts'
import { areOverlapping, taskIdFromResultsId } from '../core/index.ts'
import { FilesClient } from '../process/files-client.ts'
import { warnAboutExpiringFiles } from '../process/index.ts'
import type { FILES_CALLS, ResultsRequest } from '../spec.ts'
import { listDatasetParts, locateDataset, locateOutsideDataset } from './chain-folders.ts'
import { CheckpointFetcher } from './checkpoint-fetcher.ts'
import type { FilesContext } from './context.ts'
import { CopyCoordinator } from './copy-coordinator.ts'
import { CopyJobs } from './copy-jobs.ts'
import { COPY_PATH_RESOLVER, type CopyPathResolver } from './copy-paths.ts'
import {
  copyResults,
  listReplacedResults,
  readReceipt,
  restoreDisplaced,
  resumesWithLeftFiles,
} from './downloaded-results.ts'
import { type FolderTask, warnAboutMissingResults } from './earlier-task-warnings.ts'
import { FileTunnels } from './file-tunnels.ts'
import { collectLeftFiles, type FilesStepParts, listFilesSteps } from './files-step.ts'
import { FolderSnapshots } from './folder-snapshots.ts'
import { followNetwork } from './follow-network.ts'
import { KeeperFiles } from './keeper-files.ts'
import { KeptFilesManager } from './kept-files-manager.ts'
import { LastCheckpoints } from './last-checkpoints.ts'
import { receiveLiveFiles } from './live/receiver.ts'
import { LiveSender } from './live/sender.ts'
import { Locales } from './locales.ts'
import { DELETE_SERVER_DATA, FILES_STREAM, type PathRequest } from './messages.ts'
import { handleSnapshotRequest } from './pool-snapshots.ts'
import { mayDeliverResults, ResultTransfers } from './result-transfers.ts'
import { resultsIdOf } from './results-id.ts'
import { mayRunProgram } from './same-path/facts.ts'
import { requireMount, SamePath } from './same-path/same-path.ts'
import { serveFiles } from './served-files.ts'
import { ServedPaths } from './served-paths.ts'
import { TaskDownload } from './task-download.ts'
import { TaskInputs } from './task-inputs.ts'
import { TaskPaths } from './task-paths.ts'
import {
  type FileTransfers,
  isTransientTransferError,
  releaseFiles,
  resolveTransferSource,
} from './tree-requests.ts'
import { WorkerFiles } from './worker-files.ts'

// For simulations.
export { type FilesStepParts, listFilesSteps } from './files-step.ts'

export type FilesService = {
  readonly keeperFiles: KeeperFiles
  readonly resumesWithLeftFiles: (task: TaskView) => Promise<boolean>
  readonly transfers: FileTransfers
  readonly resultsIdOf: typeof resultsIdOf
  readonly listDatasetParts: typeof listDatasetParts
  readonly locateOutsideDataset: typeof locateOutsideDataset
  readonly locateDataset: typeof locateDataset
  readonly mayRunProgram: typeof mayRunProgram
  readonly kept: Pick<KeptFilesManager, 'caches' | 'cleanUp' | 'ask'>
  readonly paths: Pick<ServedPaths, 'serve'> &
    Pick<CopyPathResolver, 'findSource'> & {
      readonly release: (peer: PeerId, request: PathRequest) => void
    }
}

export function create(host: Host): FeatureParts<typeof FILES_CALLS, FilesService> {
  const { dataDir, node } = host
  const { submitter, streams } = node
  const logger = host.logger.child({ room: 'files' })
  const client = new FilesClient({ folder: join(dataDir, 'files'), node: host.identity.nodeId, logger })
  host.onStop(() => client.stop())
  followNetwork(host, client)
  streams.handle(FILES_STREAM, (_, stream) => spliceToLoopbackPort(stream, client.port))
  const tunnels = new FileTunnels(streams)
  const scheduler = new CancellableScheduler(host.scheduler)
  const disk = COPY_PATH_RESOLVER
  const context: FilesContext = {
    ...host,
    ...buildPeerContext(host),
    logger,
    client,
    tunnels,
    scheduler,
    disk,
  }
  const checkpoints = new CheckpointFetcher(context)
  const keeperFiles = new KeeperFiles(context)
  const openTasks = (): TaskId[] => [...tasksWithFiles(submitter.records()), ...keeperFiles.handed()]
  const listTasks = (path: string): FolderTask[] => [
    ...submitter
      .records()
      .filter(({ folder, partOf }) => folder && !partOf && areOverlapping(folder.path, path))
      .map((one) => ({ ...buildTaskView(one), checkpoint: uploadedFolderOf(one.work)?.checkpoint })),
    ...keeperFiles.handedFrom(path),
  ]
  const folders = new FolderSnapshots({
    ...context,
    findHanded: (id) => keeperFiles.findHanded(id),
    listOpenTasks: openTasks,
    listTasks,
    askFreeSpace: async (on) => (await kept.ask({ on, deletes: false })).roomBytes,
  })
  const resultTransfers = new ResultTransfers({ ...context, catchUp: checkpoints.catchUp })
  const downloadParts = { ...context, transfers: resultTransfers }
  const downloads = new WeakMap<Submission, TaskDownload>()
  const downloadOf = (submission: Submission): TaskDownload => {
    const download = downloads.get(submission) ?? new TaskDownload(downloadParts, submission)
    downloads.set(submission, download)
    return download
  }
  const viewOf = (id: TaskId) => host.control.as('node', CORE_CALLS).task(id)
  const paths = new ServedPaths(context)
  const jobs = new CopyJobs(context)
  const lastCheckpoints = new LastCheckpoints({ ...context, scheduler: host.scheduler })
  const workerFiles: WorkerFiles = new WorkerFiles({
    ...context,
    lastCheckpoints,
    lastingScheduler: host.scheduler,
    makeSpace: () => kept.cleanUp(1).then(({ copies, bytes }) => copies + bytes > 0),
    onEnded: () => kept.taskEnded(),
  })
  const samePath = new SamePath(host, workerFiles)
  const stepParts: FilesStepParts = {
    files: workerFiles,
    samePath,
    locales: new Locales(host),
    sendLiveFiles: (record) => new LiveSender(context, record),
    logger,
  }
  const kept = new KeptFilesManager(context)
  const listNeeds = () => ({ ...workerFiles.needs(), tasks: openTasks() })
  node.rpc.handle(DELETE_SERVER_DATA, async ({ server, hasImage }) => {
    const running = workerFiles.findRunningServer(server)
    if (running !== undefined)
      throw new CodedError('task.server_runs', { taskId: taskIdFromResultsId(running) })
    if (hasImage) await host.containers.removeVolumes(server)
    await client.call('deleteServerCopy', { server })
    return {}
  })
  const taskPaths = new TaskPaths(context)
  const awaitResults = async (path: string): Promise<readonly Notice[]> => {
    const handed = new Set(keeperFiles.handedFrom(path).flatMap((one) => one.folder?.path ?? []))
    const unasked = await Promise.all(Array.from(handed, (one) => keeperFiles.catchUp(one)))
    return warnAboutMissingResults(listTasks(path), unasked.flat())
  }
  const copies = new CopyCoordinator({ ...context, paths, taskPaths, awaitResults })
  const inputs = new TaskInputs({
    ...context,
    keeperFiles,
    catchUp: checkpoints.catchUp,
    downloadShared: (submission) => downloadOf(submission).downloadShared(),
  })
  serveFiles({
    ...context,
    paths,
    lastCheckpoints,
    inputs,
    keeperFiles,
    workerFiles,
  })
  return {
    handlers: {
      copy: (...asked) => copies.run(...asked),
      taskPath: (id, { path, use }) => taskPaths.resolve(id, path, use),
      kept: (request) => kept.ask(request),
      survey: (request) => folders.survey(request),
      snapshot: (request) => handleSnapshotRequest(folders, client, request),
      receipt: async ({ task }) => readReceipt(client, await viewOf(task)),
      replacedResults: async ({ task }) => ({ paths: await listReplacedResults(client, await viewOf(task)) }),
      copyResults: async ({ task, to, inputs }) =>
        inputs ? client.call('copyInputs', { task, to }) : copyResults(client, await viewOf(task), to),
      restore: async ({ task, to }) => restoreDisplaced(client, await viewOf(task), to),
      results: (id, request) => handleResultsRequest(submitter, downloadOf, taskId(id), request),
    },
    steps: (init) => listFilesSteps(stepParts, init),
    idleCopies: {
      recover: (record) => collectLeftFiles((...all) => workerFiles.collect(record, ...all)),
      release: (task) => workerFiles.releaseCopy(task),
    },
    admit: (request) => requireMount(host, request),
    start: () => samePath.watchMounts(),
    onWorkStart: () => {
      receiveLiveFiles(context)
      checkpoints.start()
      kept.start(listNeeds)
    },
    folders,
    results: {
      wait: async (submission, waiter) => {
        const { array, taskId: id } = submission.task.record
        if (array && waiter.type === 'end')
          for (const one of submitter.membersOf(id)) if (!(await downloadOf(one).retryIfFailed())) break
        await downloadOf(submission).waitFor(waiter)
      },
      onRecorded: (record, attempt) => resultTransfers.release(record, attempt),
    },
    service: {
      resumesWithLeftFiles: (task) => resumesWithLeftFiles(client, task),
      keeperFiles,
      resultsIdOf,
      listDatasetParts,
      locateOutsideDataset,
      locateDataset,
      mayRunProgram,
      kept,
      paths: {
        serve: (...asked) => paths.serve(...asked),
        findSource: disk.findSource,
        release: (...asked) => releaseFiles(context, ...asked),
      },
      transfers: {
        client,
        sourceAt: (...at) => resolveTransferSource(context, ...at),
        isLostLink: isTransientTransferError,
      },
    },
    problems: (withCautions) => {
      if (!withCautions) return []
      const tasks = [...submitter.records().map(buildTaskView), ...(host.hooks.one('handedTasks')?.() ?? [])]
      const displaced = warnAboutExpiringFiles(join(dataDir, 'files', 'displaced'), host.clockHistory.spans())
      return [...unfetchedCautions(tasks, host.clock.wall()), ...displaced].map(buildCaution)
    },
    recordFields: () => ({ files_room_bytes: kept.roomBytes, ...samePath.recordFields }),
    onWorkStop: () => {
      lastCheckpoints.isNodeStopping = true
      for (const part of [tunnels, jobs, paths]) part.stop()
      scheduler.end()
    },
  }
}

async function handleResultsRequest(
  submitter: Submitter,
  downloadOf: (submission: Submission) => TaskDownload,
  id: TaskId,
  { does, attempt }: ResultsRequest,
): Promise<TaskView> {
  const [whole, members] = [submitter.find(id), submitter.membersOf(id)]
  const { task } = whole
  const isArray = task.record.array !== undefined && task.record.folder !== undefined
  const hasFiles = ({ task: { record } }: Submission): boolean =>
    (record.folder?.home?.state ?? (record.state === 'running' && does === 'get' ? 'kept' : 'home')) !==
      'home' || findInterruptedFiles(record) !== undefined
  const homes: DownloadState[] = []
  for (const one of isArray ? withOneOfEachCopy(members.filter(hasFiles)) : [whole]) {
    const state = await downloadOf(one).run({ type: does, attempt })
    homes.push(...[state ?? []].flat())
  }
  if (isArray && does === 'get') for (const one of members) await downloadOf(one).run({ type: 'get-array' })
  const home = homes.length === 0 ? undefined : homes.reduce(mergeDownloadStates)
  const view = buildTaskView(task.record)
  return home && view.folder ? { ...view, folder: { ...view.folder, home } } : view
}

/** The running members in a shared copy have the same files. */
function withOneOfEachCopy(members: readonly Submission[]): Submission[] {
  const copyOf = ({ taskId, state, work, attempt }: TaskRecord): string | undefined =>
    state === 'running' && uploadedFolderOf(work)?.shared !== undefined ? attempt?.peer : taskId
  return [...new Map(members.map((one) => [copyOf(one.task.record), one])).values()]
}

/** The ids of the tasks whose folder scan must be kept, because they are unfinished or their results are not downloaded yet. */
const tasksWithFiles = (records: readonly TaskRecord[]): readonly TaskId[] =>
  records
    .filter(mayDeliverResults)
    .flatMap(({ taskId, partOf, folder }) => [taskId, partOf ?? folder?.snapshot ?? taskId])

/** Warns about unfetched results that expire soon. */
function unfetchedCautions(views: readonly TaskView[], nowUnixMs: number): readonly string[] {
  const tasks = views.flatMap(({ taskId, partOf, folder, state, endedUnixMs = 0 }) => {
    const leftMs =
      endedUnixMs + (state === 'cancelled' ? LIMITS.cancelledResultsKeptMs : LIMITS.resultsKeptMs) - nowUnixMs
    const waiting = folder?.unfetched ?? (folder?.home?.state === 'home' ? undefined : folder?.home)
    return waiting?.files && !partOf && leftMs > 0 && leftMs <= LIMITS.resultsExpiryWarningMs ? taskId : []
  })
  const command = `a command such as \`populi files ${tasks[0]} --get\` fetches them`
  return tasks.length === 0
    ? []
    : [`workers delete the results of these tasks within a week, unless ${command}: ${formatFirstFew(tasks)}`]
}
