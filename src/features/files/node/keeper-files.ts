/** Transfers the files of a task that is handed to a keeper: uploads its folder, and later downloads the results that the keeper collected. */

import {
  CodedError,
  type Conflict,
  LIMITS,
  type NodeId,
  type PeerId,
  rangesOfTask,
  type TaskId,
  toCodedError,
} from '../../../base/index.ts'
import type { TaskView } from '../../../node/control/index.ts'
import { hashFolderPath } from '../../../node/index.ts'
import { KEEPER_CONFLICT_LABEL } from '../core/index.ts'
import type { FilesOpRequest, FilesOpResult } from '../process/index.ts'
import type { FilesContext } from './context.ts'
import type { FolderTask } from './earlier-task-warnings.ts'
import type { TreeRequest } from './messages.ts'
import { type ReportProgress, releaseFiles, releaseFilesAndWait, requestFileTree } from './tree-requests.ts'
import { qualifyFolderId } from './worker-files.ts'

interface Upload {
  readonly owner: PeerId
  readonly taskId: TaskId
  readonly workspace: string
  readonly name: string
  readonly wanted: readonly string[]
}

export class KeeperFiles {
  private readonly init: FilesContext
  /** The tasks being handed to a keeper, each mapped to the keeper that may fetch its snapshot from this node. */
  offered: () => ReadonlyMap<TaskId, PeerId> = () => new Map()
  /** The tasks whose results may still come from a keeper. */
  handed: () => readonly TaskId[] = () => []
  /** The tasks that were handed to keepers, from a folder and from those above or below it. */
  handedFrom: (folder: string) => readonly FolderTask[] = () => []
  /** A task that was handed to a keeper, and the tasks that its `--after` has named. */
  findHanded: (
    id: TaskId,
  ) =>
    | { readonly task: TaskView; readonly after: readonly { readonly taskId: TaskId }[] | undefined }
    | undefined = () => undefined
  /** Downloads the folder's results from keepers. @returns the tasks whose keeper is unreachable. */
  catchUp: (folder: string) => Promise<readonly string[]> = async () => []

  constructor(init: FilesContext) {
    this.init = init
  }

  /** On the keeper: fetches a task's folder from its owner and calls `use` with the local path. */
  async receive<Result>(
    { owner, taskId, workspace, name, wanted }: Upload,
    report: ReportProgress,
    signal: AbortSignal,
    use: (folder: string) => Promise<Result>,
  ): Promise<Result> {
    const { client } = this.init
    const copy = qualifyFolderId(owner, workspace)
    const tree = { kind: 'sent', task: taskId } as const
    const { from } = await requestFileTree(this.init, owner, tree)
    const { folder } = await client.call(
      'receiveSnapshot',
      { task: taskId, copy, name, from, wanted },
      { report, signal },
    )
    releaseFiles(this.init, owner, tree)
    return await use(folder)
  }

  /**
   * Downloads the results that a keeper holds for `folder`.
   * @param task the task to which they are attributed.
   * @returns the tasks that have made them.
   * @throws CodedError
   */
  async download(
    keeper: { readonly peer: PeerId; readonly name: NodeId },
    { task, folder }: { readonly task: TaskId; readonly folder: string },
    report: ReportProgress,
  ): Promise<ReadonlySet<string>> {
    const { client } = this.init
    const workspace = hashFolderPath(folder)
    const request = { task, folder, node: keeper.name, label: KEEPER_CONFLICT_LABEL }
    const open = (tree: TreeRequest): ReturnType<typeof requestFileTree> =>
      requestFileTree(this.init, keeper.peer, tree).catch((thrown: unknown) => {
        const isGone = toCodedError(thrown).code === 'files.forgotten'
        throw isGone ? new CodedError('files.copy_gone', { node: keeper.name, taskId: task }) : thrown
      })
    const makers = new Set<string>()
    let after: string | undefined
    for (let round = 0; round < LIMITS.loggedResultsMax; round++) {
      const tree = { kind: 'pending', workspace, after } as const
      const { from } = await open(tree)
      const came = await client.call('downloadPendingResult', { ...request, from }, { report })
      await releaseFilesAndWait(this.init, keeper.peer, tree)
      if (came === null) break
      after = came.id
      makers.add(came.task)
    }
    return makers
  }

  readReceipt(request: FilesOpRequest<'readReceipt'>): Promise<FilesOpResult<'readReceipt'>> {
    return this.init.client.call('readReceipt', request)
  }

  /** The files that a keeper has reported for a task, and that are not in the result log here. That happens if the keeper has lost its log. */
  async listLost(folder: string, task: TaskView): Promise<Conflict[]> {
    const { state, names = [] } = task.folder?.home ?? {}
    if (task.state !== 'completed' || task.array || task.members || state !== 'home' || names.length === 0)
      return []
    if (await this.readReceipt({ folder, tasks: rangesOfTask(task) })) return []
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
    return this.init.client.call('forget', { task, only: 'snapshot' })
  }
}
