/** Serves this node's files to the workers of its tasks, to the submitters of tasks that ran here, and to `populi cp`. */

import { CodedError, type PeerId, type TaskId, taskId, toCodedError } from '../../../base/index.ts'
import { isFinal, type TaskRecord, uploadedFolderOf } from '../../../task/index.ts'
import { isOfAllAttempts } from '../core/index.ts'
import type { FileTreeDescriptor, ServedTreeAccess } from '../process/index.ts'
import type { FilesContext } from './context.ts'
import type { KeeperFiles } from './keeper-files.ts'
import type { LastCheckpoints } from './last-checkpoints.ts'
import {
  COLLECT_RESULTS,
  type PathRequest,
  RELEASE_FILE_TREE,
  ROLES_BY_TREE_KIND,
  SERVE_FILE_TREE,
  type TreeRequest,
} from './messages.ts'
import type { ServedPaths } from './served-paths.ts'
import type { TaskInputs } from './task-inputs.ts'
import { qualifyFolderId, type WorkerFiles } from './worker-files.ts'

interface ServedFilesInit extends FilesContext {
  readonly paths: ServedPaths
  readonly lastCheckpoints: LastCheckpoints
  readonly inputs: TaskInputs
  readonly keeperFiles: KeeperFiles
  readonly workerFiles: WorkerFiles
}

export function serveFiles(init: ServedFilesInit): void {
  const { rpc, transport, node, client, paths, workerFiles, lastCheckpoints } = init
  const findRecord = (task: string): TaskRecord => node.submitter.find(taskId(task)).task.record
  const keeperOf = (task: string): PeerId | undefined => init.keeperFiles.offered().get(task as TaskId)
  /** The id of each tree being served, keyed by requester and request. */
  const served = new Map<string, string>()
  const refuseRole = (from: PeerId, what: keyof typeof ROLES_BY_TREE_KIND): void => {
    const refusal = from === transport.self ? undefined : node.rights.refusal(from, ROLES_BY_TREE_KIND[what])
    if (refusal !== undefined) throw refusal
  }
  const refuse = (from: PeerId, tree: TaskTree): void => {
    // No check is needed: only the submitter knows the id of an execution's results.
    if ('execution' in tree || 'workspace' in tree) return
    if (tree.kind === 'sent' && keeperOf(tree.task) === from) return
    if (tree.kind === 'ahead' && node.queue.isPreparedBy(from, tree.task)) return
    const { state, attempt, folder } = findRecord(tree.task)
    const isWorker = !isFinal(state) && attempt?.peer === from && folder !== undefined
    if (!isWorker) throw new CodedError('task.ended', { taskId: tree.task })
  }
  const describe = (tree: TaskTree, from: PeerId): FileTreeDescriptor => {
    if (tree.kind === 'checkpoints' && tree.others)
      return {
        kind: 'others',
        task: tree.task,
        below: uploadedFolderOf(findRecord(tree.task).work)?.checkpoint ?? '',
      }
    if (tree.kind !== 'ahead') return plain(tree, from)
    const { folder, partOf = folder?.snapshot } = findRecord(tree.task)
    return { kind: 'sent', task: tree.task, partOf, reader: `${from} ahead` }
  }
  const serve = async (tree: FileTreeDescriptor): Promise<ServedTreeAccess> => {
    // In the copy of a command that was killed, a half-written checkpoint would look complete.
    if (
      tree.kind === 'complete' &&
      !workerFiles.isRunning(tree.execution) &&
      !isOfAllAttempts(tree.execution)
    )
      await workerFiles.requireCollected(tree.execution)
    return await client.serve(tree).catch(async (thrown: unknown) => {
      if (tree.kind !== 'held' || toCodedError(thrown).code !== 'files.uncollected') throw thrown
      await workerFiles.requireCollected(tree.execution)
      return client.serve(tree)
    })
  }
  rpc.handle(COLLECT_RESULTS, ({ execution }) => workerFiles.requireCollected(execution))
  rpc.handle(SERVE_FILE_TREE, async ({ hello, ...tree }, from) => {
    refuseRole(from, tree.kind === 'path' && paths.isGiven(from, tree) ? 'given path' : tree.kind)
    if (tree.kind === 'path') return paths.serve(from, tree)
    refuse(from, tree)
    if (tree.kind === 'complete' && !tree.others) lastCheckpoints.onAsked(tree.execution)
    const isForAttempt = tree.kind === 'sent' && keeperOf(tree.task) !== from
    const answer = isForAttempt
      ? await init.inputs.serve(taskId(tree.task), from, tree.ended)
      : await serve(describe(tree, from))
    served.set(keyOf(tree, from), answer.id)
    const opening =
      hello &&
      (await client.call('answerHello', { id: answer.id, hello: Buffer.from(hello).toString('base64') }))
    return opening ? { ...answer, opening: Buffer.from(opening, 'base64') } : answer
  })

  rpc.handle(RELEASE_FILE_TREE, async (tree, from) => {
    if (tree.kind === 'path') {
      await paths.release(from, tree)
      return {}
    }
    refuseRole(from, tree.kind)
    const id = served.get(keyOf(tree, from))
    served.delete(keyOf(tree, from))
    if (id !== undefined) await client.stopServing(id)
    if (tree.kind === 'complete' && !tree.others) lastCheckpoints.onReleased(tree.execution)
    // Only results are deleted on release. The record of an uploaded folder is still needed to download the task's results.
    if (tree.kind === 'held') await workerFiles.deleteResults(tree.execution, tree.isHome === true)
    return {}
  })
}

type TaskTree = Exclude<TreeRequest, PathRequest>

function plain(tree: Exclude<TaskTree, { kind: 'ahead' }>, from: PeerId): FileTreeDescriptor {
  if (tree.kind === 'pending')
    return { kind: 'pending', copy: qualifyFolderId(from, tree.workspace), after: tree.after }
  if (tree.kind === 'sent') return { kind: 'sent', task: tree.task, isForKeeper: true }
  return tree.kind === 'held' ? { kind: 'held', execution: tree.execution } : tree
}

/** The key of a served tree. It includes the peer, so a node can release only its own trees, even after the task has ended. */
const keyOf = (tree: TaskTree, from: PeerId): string =>
  JSON.stringify([from, tree.kind === 'ahead' ? tree : plain(tree, from)])
