/** The files of a task that is handed to a keeper: the upload to the keeper, and the download of the results collected there. */

import {
  CodedError,
  LIMITS,
  type NodeId,
  type PeerId,
  type TaskId,
  toCodedError,
} from '../../../base/index.ts'
import { workspaceIdOf } from '../../../node/index.ts'
import { type DownloadState, sumDownloads } from '../../../task/index.ts'
import { KEEPER_LABEL } from '../core/index.ts'
import type { FilesClient } from '../process/index.ts'
import { askForFiles, dropFiles, type FileLinks, type ReportProgress, releaseFiles } from './file-links.ts'
import { qualifyWorkspaceId } from './worker-files.ts'

/** Limits the rounds of one download from a keeper of version 0.3. Later results wait for the next download. */
const ROUNDS_MAX = 3

interface Upload {
  readonly owner: PeerId
  readonly taskId: TaskId
  readonly workspace: string
  readonly name: string
  readonly spared: readonly string[]
  readonly wanted: readonly string[]
  /** If false, the owner expects the keeper to hold a copy of its folder, as in version 0.3. */
  readonly isSnapshot: boolean
}

export class KeeperFiles {
  private readonly init: FileLinks & { readonly client: FilesClient }
  /** The tasks whose snapshots a keeper may fetch from this node. */
  offered: () => ReadonlyMap<TaskId, PeerId> = () => new Map()
  /** The tasks whose results may still come from a keeper. */
  handed: () => readonly TaskId[] = () => []
  /** Downloads the folder's results from keepers. @returns the tasks whose keeper is unreachable. */
  catchUp: (folder: string) => Promise<readonly string[]> = async () => []
  /** The ids of the folder copies that are receiving an upload. */
  readonly updating = new Set<string>()

  constructor(init: FileLinks & { readonly client: FilesClient }) {
    this.init = init
  }

  /** Runs on the keeper. `use` gets the copy's folder, which is not deleted until the promise of `use` has settled. */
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
      const from = await askForFiles(this.init, owner, tree)
      const { folder } = await (isSnapshot
        ? client.call('receiveSnapshot', { task: taskId, copy, name, from, wanted }, { report, signal })
        : client.call('updateKeeperCopy', { copy, name, from, spared, wanted }, { report, signal }))
      releaseFiles(this.init, owner, tree)
      return await use(folder)
    } finally {
      this.updating.delete(copy)
    }
  }

  /** @param task the task to which the results are attributed. @throws CodedError */
  async download(
    keeper: { readonly peer: PeerId; readonly name: NodeId },
    {
      task,
      folder,
      isSnapshot,
    }: { readonly task: TaskId; readonly folder: string; readonly isSnapshot: boolean },
    report: ReportProgress,
  ): Promise<DownloadState> {
    const { client } = this.init
    const workspace = workspaceIdOf(folder)
    const request = { task, folder, node: keeper.name, label: KEEPER_LABEL }
    let all: DownloadState = { state: 'home', files: 0, bytes: 0, names: [], beside: [], stayed: [] }
    const roundsMax = isSnapshot ? LIMITS.loggedResultsMax : ROUNDS_MAX
    let after: string | undefined
    for (let round = 0; round < roundsMax; round++) {
      const tree = { kind: isSnapshot ? 'pending' : 'gathered', workspace, after } as const
      const from = await askForFiles(this.init, keeper.peer, tree).catch((thrown: unknown) => {
        const isGone = toCodedError(thrown).code === 'files.forgotten'
        throw isGone ? new CodedError('files.copy_gone', { node: keeper.name, taskId: task }) : thrown
      })
      const operation = isSnapshot ? 'bringPending' : 'bringGathered'
      const came = await client.call(operation, { ...request, from }, { report })
      await dropFiles(this.init, keeper.peer, { ...tree, ...(came && 'hash' in came && { hash: came.hash }) })
      if (came === null || ('isEmpty' in came && came.isEmpty)) break
      after = 'id' in came ? came.id : undefined
      all = sumDownloads(all, { ...came.home, state: 'home' })
    }
    return all
  }

  /** On the keeper: whether `receive` created this folder for a snapshot. */
  isSnapshot(folder: string): boolean {
    return folder.split('/').at(-3) === 'kept-for'
  }

  forgetSnapshot(task: TaskId): Promise<void> {
    return this.init.client.forget({ task, only: 'snapshot' })
  }
}
