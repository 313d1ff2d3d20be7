/** Transfers the files of a task that is handed to a keeper: uploads its folder, and later downloads the results that the keeper collected. */

import {
  CodedError,
  LIMITS,
  type NodeId,
  type PeerId,
  type TaskId,
  toCodedError,
} from '../../../base/index.ts'
import type { TaskView } from '../../../node/control/index.ts'
import { workspaceIdOf } from '../../../node/index.ts'
import { type DownloadState, mergeDownloadStates } from '../../../task/index.ts'
import { KEEPER_CONFLICT_LABEL } from '../core/index.ts'
import type { FilesClient } from '../process/index.ts'
import type { OpenTask } from './earlier-task-warnings.ts'
import type { EarlierServer } from './server-data.ts'
import {
  type FileTransferNetwork,
  type ReportProgress,
  releaseFiles,
  releaseFilesAndWait,
  requestFileTree,
} from './tree-requests.ts'
import { qualifyWorkspaceId } from './worker-files.ts'

/** The most batches of results fetched in one download from a version 0.3 keeper. The rest wait for the next download. */
const ROUNDS_MAX = 3

interface Upload {
  readonly owner: PeerId
  readonly taskId: TaskId
  readonly workspace: string
  readonly name: string
  readonly spared: readonly string[]
  readonly wanted: readonly string[]
  /** `true`: the keeper stores a snapshot for this task. `false`: it updates one copy of the owner's folder, as in version 0.3. */
  readonly isSnapshot: boolean
}

export class KeeperFiles {
  private readonly init: FileTransferNetwork & { readonly client: FilesClient }
  /** The tasks being handed to a keeper, each mapped to the keeper that may fetch its snapshot from this node. */
  offered: () => ReadonlyMap<TaskId, PeerId> = () => new Map()
  /** The tasks whose results may still come from a keeper. */
  handed: () => readonly TaskId[] = () => []
  /** The open tasks that were handed to keepers, from a folder and from those above or below it. */
  handedFrom: (folder: string) => Promise<readonly OpenTask[]> = async () => []
  handedServers: () => readonly EarlierServer[] = () => []
  /** Called when a new task from the folder has got its warnings. */
  onSubmitted: (folder: string) => Promise<void> = async () => undefined
  /** Downloads the folder's results from keepers. @returns the tasks whose keeper is unreachable. */
  catchUp: (folder: string) => Promise<readonly string[]> = async () => []
  /** The ids of the folder copies that are receiving an upload. */
  readonly updating = new Set<string>()

  constructor(init: FileTransferNetwork & { readonly client: FilesClient }) {
    this.init = init
  }

  /** On the keeper: fetches a task's folder from its owner and calls `use` with the local path. Cleanup skips the folder until `use` settles. */
  async receive<Result>(
    { owner, taskId, workspace, name, spared, wanted, isSnapshot }: Upload,
    report: ReportProgress,
    signal: AbortSignal,
    use: (folder: string) => Promise<Result>,
  ): Promise<Result> {
    const { client } = this.init
    const copy = qualifyWorkspaceId(owner, workspace)
    const tree = { kind: 'sent', task: taskId } as const
    this.updating.add(copy)
    try {
      const from = await requestFileTree(this.init, owner, tree)
      const { folder } = await (isSnapshot
        ? client.call('receiveSnapshot', { task: taskId, copy, name, from, wanted }, { report, signal })
        : client.call('updateKeeperCopy', { copy, name, from, spared, wanted }, { report, signal }))
      releaseFiles(this.init, owner, tree)
      return await use(folder)
    } finally {
      this.updating.delete(copy)
    }
  }

  /**
   * Downloads the results that a keeper holds for `folder`.
   * @param task the task to which they are attributed.
   * @returns in `makers`, the tasks and arrays that have made them, if the keeper stores snapshots.
   * @throws CodedError
   */
  async download(
    keeper: { readonly peer: PeerId; readonly name: NodeId },
    {
      task,
      folder,
      isSnapshot,
    }: { readonly task: TaskId; readonly folder: string; readonly isSnapshot: boolean },
    report: ReportProgress,
  ): Promise<{ home: DownloadState; makers: ReadonlySet<string> }> {
    const { client } = this.init
    const workspace = workspaceIdOf(folder)
    const request = { task, folder, node: keeper.name, label: KEEPER_CONFLICT_LABEL }
    let all: DownloadState = { state: 'home', files: 0, bytes: 0, names: [], beside: [], stayed: [] }
    const roundsMax = isSnapshot ? LIMITS.loggedResultsMax : ROUNDS_MAX
    const makers = new Set<string>()
    let after: string | undefined
    for (let round = 0; round < roundsMax; round++) {
      const tree = { kind: isSnapshot ? 'pending' : 'gathered', workspace, after } as const
      const from = await requestFileTree(this.init, keeper.peer, tree).catch((thrown: unknown) => {
        const isGone = toCodedError(thrown).code === 'files.forgotten'
        throw isGone ? new CodedError('files.copy_gone', { node: keeper.name, taskId: task }) : thrown
      })
      const operation = isSnapshot ? 'bringPending' : 'bringGathered'
      const came = await client.call(operation, { ...request, from }, { report })
      await releaseFilesAndWait(this.init, keeper.peer, {
        ...tree,
        ...(came && 'hash' in came && { hash: came.hash }),
      })
      if (came === null || ('isEmpty' in came && came.isEmpty)) break
      after = 'id' in came ? came.id : undefined
      if ('submission' in came) makers.add(came.submission)
      all = mergeDownloadStates(all, { ...came.home, state: 'home' })
    }
    return { home: all, makers }
  }

  /** The files that a keeper has reported for a task, and that are not in the result log here. Before version 0.5, a power cut could do that. */
  async listLost(folder: string, task: TaskView): Promise<DownloadState['beside']> {
    const { state, names = [] } = task.folder?.home ?? {}
    if (task.state !== 'completed' || task.array || task.members || state !== 'home' || names.length === 0)
      return []
    if (await this.init.client.call('hasResult', { folder, task: Number(task.taskId) })) return []
    return names.map((path) => ({ path, as: path, because: 'damaged', task: task.taskId }))
  }

  /** On the keeper: a task must not take older files for the results of its `--after`. @throws CodedError `files.damaged` */
  async requireResults(folder: string, before: readonly TaskView[]): Promise<void> {
    for (const task of before.filter((one) => this.isSnapshot(folder) && one.folder?.path === folder)) {
      const [lost] = await this.listLost(folder, task)
      if (lost)
        throw new CodedError('files.damaged', {
          what: `${lost.path} of task ${task.taskId}`,
          node: 'its keeper',
        })
    }
  }

  /** On the keeper: whether `receive` created this folder for a snapshot. */
  isSnapshot(folder: string): boolean {
    return folder.split('/').at(-3) === 'kept-for'
  }

  forgetSnapshot(task: TaskId): Promise<void> {
    return this.init.client.forget({ task, only: 'snapshot' })
  }
}
