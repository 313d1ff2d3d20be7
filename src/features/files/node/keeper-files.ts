/** The files of a task that is handed over: the upload to its keeper, and the download of the results that have gathered there. */

import { CodedError, type NodeId, type PeerId, type TaskId, toCodedError } from '../../../base/index.ts'
import { workspaceIdOf } from '../../../node/index.ts'
import { addHomes, type ComeHome, type FilesProgress } from '../../../task/index.ts'
import { KEEPER_LABEL } from '../core/index.ts'
import type { FilesClient } from '../process/index.ts'
import { askForFiles, dropFiles, type FileLinks, releaseFiles } from './file-links.ts'
import { workspaceOf } from './worker-files.ts'

/** Results that keep arriving are left to the next download. */
const ROUNDS_MAX = 3

interface Upload {
  readonly owner: PeerId
  readonly taskId: TaskId
  readonly workspace: string
  readonly name: string
  readonly spared: readonly string[]
  readonly wanted: readonly string[]
}

export class KeeperFiles {
  private readonly init: FileLinks & { readonly client: FilesClient }
  /** The tasks whose snapshots a keeper may fetch from this node. */
  offered: () => ReadonlyMap<TaskId, PeerId> = () => new Map()
  /** The ids of the copies that uploads go to. */
  readonly updating = new Set<string>()

  constructor(init: FileLinks & { readonly client: FilesClient }) {
    this.init = init
  }

  /** At the keeper. `use` gets the folder of the copy, which is not deleted until it has settled. */
  async receive<Result>(
    { owner, taskId, workspace, name, spared, wanted }: Upload,
    report: (progress: FilesProgress) => void,
    signal: AbortSignal,
    use: (folder: string) => Promise<Result>,
  ): Promise<Result> {
    const copy = workspaceOf(owner, workspace)
    const tree = { kind: 'sent', task: taskId } as const
    this.updating.add(copy)
    try {
      const from = await askForFiles(this.init, owner, tree)
      const { folder } = await this.init.client.updateKeeperCopy(
        { copy, name, from, spared, wanted },
        report,
        signal,
      )
      releaseFiles(this.init, owner, tree)
      return await use(folder)
    } finally {
      this.updating.delete(copy)
    }
  }

  /** @param task counts as the maker of the results. @throws CodedError */
  async download(
    keeper: { readonly peer: PeerId; readonly name: NodeId },
    { task, folder }: { readonly task: TaskId; readonly folder: string },
    report: (progress: FilesProgress) => void,
  ): Promise<ComeHome> {
    const tree = { kind: 'gathered', workspace: workspaceIdOf(folder) } as const
    const request = { task, folder, node: keeper.name, label: KEEPER_LABEL }
    let all: ComeHome = { state: 'home', files: 0, bytes: 0, names: [], beside: [], stayed: [] }
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const from = await askForFiles(this.init, keeper.peer, tree).catch((thrown: unknown) => {
        const isGone = toCodedError(thrown).code === 'files.forgotten'
        throw isGone ? new CodedError('files.copy_gone', { node: keeper.name, taskId: task }) : thrown
      })
      const { home, hash, isEmpty } = await this.init.client.bringGathered({ ...request, from }, report)
      await dropFiles(this.init, keeper.peer, { ...tree, hash })
      if (isEmpty) break
      all = addHomes(all, { ...home, state: 'home' })
    }
    return all
  }

  forgetSnapshot(task: TaskId): Promise<void> {
    return this.init.client.forget({ task })
  }
}
