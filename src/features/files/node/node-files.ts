/** Both halves of the files of one node: for tasks that it runs, and for tasks of its own. */

import { type Clock, CodedError, type Logger, type PeerId, present, type TaskId } from '../../../base/index.ts'
import { nameAmong } from '../../../base/values/index.ts'
import type { FilesClient } from '../process/index.ts'
import type { ComeHome, TaskRecord } from '../../../task/index.ts'
import type { NodeConfig } from '../../../node/config/index.ts'
import type { EventSink } from '../../../node/events/node-events.ts'
import type { MembershipDriver } from '../../../node/members/membership-driver.ts'
import type { OrdersDriver } from '../../../node/members/orders-driver.ts'
import type { RosterBook } from '../../../node/members/roster-book.ts'
import { connectStream, type StreamRouter } from '../../../node/peers/stream-router.ts'
import type { Guard } from '../../../node/roles/rights.ts'
import { noSuchNode } from '../../../node/submitter/placing.ts'
import type { Submission } from '../../../node/submitter/submission.ts'
import type { Submitter } from '../../../node/submitter/submitter.ts'
import type { Homecomings } from '../../../node/submitter/submitter-context.ts'
import { unpredictableTaskIds } from '../../../node/submitter/task-ids.ts'
import { EndingScheduler } from '../../../node/transport/ending-scheduler.ts'
import type { Scheduler } from '../../../node/transport/ports.ts'
import { NO_FILES, type TaskFiles } from '../../../node/worker/worker-context.ts'
import { CheckpointKeeper, serveCheckpoints } from './checkpoint-keeper.ts'
import { Copies } from './copies.ts'
import { CopyJobs } from './copy-jobs.ts'
import { COPY_PATHS } from './copy-paths.ts'
import type { FileLinks } from './file-links.ts'
import { FileTunnels } from './file-tunnels.ts'
import { HomeFiles, type Rooms } from './home-files.ts'
import { KeptByNodes } from './kept-by-nodes.ts'
import { FILES_STREAM } from './messages.ts'
import { serveFiles } from './served-files.ts'
import { ServedPaths } from './served-paths.ts'
import { taskPaths } from './task-paths.ts'
import { WorkerFiles } from './worker-files.ts'

interface NodeFilesInit extends FileLinks {
  /** Absent in a simulation, which has no files. */
  readonly filesClient?: FilesClient | undefined
  readonly streams: StreamRouter
  readonly scheduler: Scheduler
  readonly clock: Clock
  readonly logger: Logger
  readonly config: Pick<NodeConfig, 'remote'>
  readonly book: Pick<RosterBook, 'peerOf' | 'list'>
  readonly orders: Pick<OrdersDriver, 'standing' | 'nameOf'>
  /** Whether the node is known to run a version that takes and gives no files. */
  readonly isTooOld: (peer: PeerId) => boolean
  /** Whether the node is known to run version 0.2 or older. */
  readonly lacksLiveResults: (peer: PeerId) => boolean
  readonly events: EventSink
  readonly rights: Guard
}

/** Parts of the node that are made later than its files. */
interface LaterParts {
  readonly submitter: Pick<Submitter, 'find' | 'records' | 'unfinished'>
  readonly membership: Pick<MembershipDriver, 'member'>
}

export interface NodeFiles {
  /** Where other nodes find files of this one. `undefined` until they have asked. */
  readonly port: number | undefined
  readonly ofWorker: TaskFiles
  readonly atHome: Homecomings
  /** Looks at the folders of new tasks. */
  readonly folders: Pick<HomeFiles, 'look' | 'measure'>
  readonly copies: Pick<Copies, 'run'>
  readonly kept: Pick<KeptByNodes, 'ask' | 'roomBytes'>
  serve(node: LaterParts): void
  /** Ends copies. */
  stop(): void
}

export function nodeFiles({ filesClient: client, streams, ...given }: NodeFilesInit): NodeFiles {
  if (client === undefined) return WITHOUT_FILES
  const tunnels = new FileTunnels(streams)
  streams.handle(FILES_STREAM, (_, stream) => connectStream(stream, client.port))
  const scheduler = new EndingScheduler(given.scheduler)
  const init = { ...given, tunnels, scheduler }
  let node: LaterParts | undefined
  const rooms: Rooms = {
    told: (name) => {
      const peer = book.peerOf(name)
      return (peer && node?.membership.member(peer)?.record?.files_room_bytes) ?? undefined
    },
    ask: async (name) => (await kept.ask({ on: name, deletes: false })).roomBytes,
  }
  const { config, book, orders } = init
  const submitter = (): LaterParts['submitter'] => present(node, 'the submitter').submitter
  const findTask = (id: TaskId): Submission => submitter().find(id)
  const keeper = new CheckpointKeeper({
    ...init,
    client,
    unfinished: () => node?.submitter.unfinished() ?? [],
  })
  const { catchUp } = keeper
  const home = new HomeFiles({ ...init, client, taskIds: unpredictableTaskIds, rooms, findTask, catchUp })
  const parts = {
    ...{ ...init, client, remote: config.remote, standing: orders.standing },
    disk: COPY_PATHS,
    nameOf: (peer: PeerId) => orders.nameOf(peer) ?? peer,
  }
  const names = (): readonly string[] => book.list().map(({ nodeId }) => nodeId)
  const others = {
    ...parts,
    peerOf: (typed: string) => book.peerOf(nameAmong(typed, names()) ?? typed),
    noSuchNode: (typed: string) => noSuchNode(typed, names()),
  }
  const paths = new ServedPaths(parts)
  const jobs = new CopyJobs(parts)
  const ofWorker: WorkerFiles = new WorkerFiles({
    ...{ ...init, client },
    makeRoom: async () => (await kept.cleanUp(1)).copies > 0,
    onEnded: () => kept.taskEnded(),
  })
  const kept = new KeptByNodes({
    ...others,
    peers: () => book.list().map(({ peer }) => peer),
    needs: () => ofWorker.needs(),
    openTasks: () => tasksWithFiles(submitter().records()),
    unfinishedTasks: () =>
      submitter()
        .unfinished()
        .map(({ task }) => task.taskId),
  })
  return {
    get port() {
      return client.port
    },
    ofWorker,
    atHome: home,
    folders: home,
    copies: new Copies({ ...others, paths, inTask: taskPaths({ ...init, client, findTask }) }),
    kept,
    serve: (parts) => {
      node = parts
      const { checkpointsOf } = ofWorker
      const isAtWork = (execution: string): boolean => ofWorker.needs().executions.includes(execution)
      serveFiles({ ...init, client, paths, checkpointsOf, findTask, catchUp, isAtWork })
      serveCheckpoints({ rpc: init.rpc, client }, checkpointsOf)
    },
    stop: () => {
      tunnels.stop()
      keeper.stop()
      jobs.stop()
      paths.stop()
      scheduler.end()
    },
  }
}

/** Tasks that need what `look` has remembered. */
const tasksWithFiles = (records: readonly TaskRecord[]): readonly TaskId[] =>
  records
    .filter(({ folder }) => folder !== undefined && folder.home?.state !== 'home')
    .map(({ taskId }) => taskId)

const WITHOUT_FILES: NodeFiles = {
  port: undefined,
  ofWorker: NO_FILES,
  atHome: {
    bringHome: async () => present<ComeHome>(undefined, 'the files of a simulated node'),
    bringSoFar: async () => undefined,
    bringCheckpoints: async () => undefined,
    share: async () => undefined,
    ended: () => undefined,
    drop: async () => undefined,
    release: () => undefined,
    later: () => undefined,
    lookAgain: async () => undefined,
    forget: () => undefined,
  },
  folders: {
    look: async (request) => {
      if (request.folder !== undefined)
        throw new CodedError('internal', { reason: 'a simulated node has no files' })
      return { request, sent: undefined }
    },
    measure: async (request) => request,
  },
  copies: { run: async () => present<never>(undefined, 'the files of a simulated node') },
  kept: { ask: async () => present<never>(undefined, 'the files of a simulated node'), roomBytes: undefined },
  serve: () => undefined,
  stop: () => undefined,
}
