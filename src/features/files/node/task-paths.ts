/** `populi cp 4711:PATH`: finds the machine of a task, and resolves PATH against the task's working folder there. */

import { posix } from 'node:path'
import { CodedError, invalidInput, type PeerId, type TaskId, toCodedError } from '../../../base/index.ts'
import { CORE_CALLS, type TaskDetailView } from '../../../node/control/index.ts'
import { type Attempt, commandOf, type TaskRecord } from '../../../task/index.ts'
import { findTaskIdByName } from '../../anywhere/spec.ts'
import type { FilesClient } from '../process/index.ts'
import { type CopyRequestView, FILES_CALLS } from '../spec.ts'
import type { FilesContext } from './context.ts'
import { LOCATE_TASK_PATH, type LocateRequest } from './messages.ts'
import { resultsIdOf } from './results-id.ts'
import { qualifyFolderId } from './worker-files.ts'

const TIMEOUT_MS = 15_000

/** The task fields needed to locate its files, from the submitter's or the worker's journal. `submitter` is set only on the worker. */
type TaskFilesLocation = Pick<TaskRecord, 'taskId' | 'idempotencyKey' | 'state' | 'work' | 'group'> & {
  readonly attempt?: Pick<Attempt, 'peer' | 'nodeId' | 'started' | 'leaseId' | 'serial'> | undefined
  readonly submitter?: PeerId
  readonly demand?: TaskRecord['demand']
}

export type CopyEndpoint = CopyRequestView['from'] & {
  /** Called with the local destination path once this source has been copied to this machine. */
  readonly onCopiedHere?: (place: string) => Promise<void>
}

export class TaskPaths {
  private readonly context: FilesContext

  constructor(context: FilesContext) {
    this.context = context
    context.rpc.handle(LOCATE_TASK_PATH, (request, from) => this.locate(request, from))
  }

  /** Resolves `TASK:PATH` for any task of the mesh. @returns `undefined` if no task has that name. @throws CodedError */
  async resolveByName(
    name: string,
    path: string,
    use: 'source' | 'target',
  ): Promise<CopyEndpoint | undefined> {
    const { client, control, node } = this.context
    const id = await findTaskIdByName(control, name, use === 'target' ? 'own' : 'read')
    if (id === undefined) return undefined
    const [endpoint, task] = await Promise.all([
      node.submitter.get(id)
        ? this.resolve(id, path, use)
        : control.as('node', FILES_CALLS).taskPath(id, { path, use }),
      control.as('node', CORE_CALLS).task(id),
    ])
    return { ...endpoint, onCopiedHere: (to) => recordIfCopiedToOwnPath(client, task, path, to) }
  }

  /** Resolves a path of a task in this node's journals to a node and a path on that node. @throws CodedError */
  async resolve(name: TaskId, typed: string, use: 'source' | 'target'): Promise<CopyRequestView['from']> {
    const record = placeOf(this.context, name)
    const { state, attempt, work, group } = record
    const members = group?.members.map((one) => `${one.taskId} on ${one.nodeId}`).join(', ')
    if (members) throw new CodedError('task.is_group', { taskId: name, members })
    if (attempt?.started !== true || (use === 'target' && state !== 'running'))
      throw new CodedError('files.not_running', { taskId: name, state })
    const { peer, nodeId: node } = attempt
    const { files, cwd = '~' } = commandOf(work) ?? {}
    const isAbsolute = isOutsideCopy(typed)
    // Refuse paths inside a container: the worker would wrongly resolve them on its host.
    if (record.demand?.resources?.image !== undefined && (isAbsolute || files === undefined))
      throw new CodedError('container.no_copy', { taskId: name, node })
    if (isAbsolute) return { node, path: typed }
    // A trailing slash means "copy into this folder".
    const end = /(^|\/)\.{0,2}$/.test(typed) ? '/' : ''
    if (files === undefined) return { node, path: `${cwd}/${typed}` }
    const path = posix.join(files.inside ?? '', typed)
    if (/^\.\.\/?$|^\.\.\/\.\.(\/|$)/.test(path))
      throw invalidInput('path', typed, 'a path in the folder of the task')
    const question = {
      workspace: files.workspace,
      owner: files.owner,
      execution: resultsIdOf(record, attempt),
      path,
    }
    const asking =
      record.submitter === undefined
        ? this.context.rpc.request(peer, LOCATE_TASK_PATH, question, TIMEOUT_MS)
        : this.locate(question, record.submitter)
    const answer = await asking.catch((thrown: unknown) => {
      throw toCodedError(thrown).code === 'files.forgotten'
        ? new CodedError('files.copy_gone', { node, taskId: name })
        : thrown
    })
    const found = answer.path.replace(/\/+$/, '')
    // Verify the base name that the worker returned. It becomes the destination's name, which the worker must not control.
    const last = posix.basename(posix.join(files.name, path))
    if (posix.basename(found) !== last)
      throw new CodedError('wire.malformed', {
        what: 'path of a task',
        reason: `${found} does not end with ${last}`,
      })
    return { node, path: found + end }
  }

  private async locate(
    { owner, workspace, ...asked }: LocateRequest,
    submitter: PeerId,
  ): Promise<{ path: string }> {
    const folderId = qualifyFolderId((owner as PeerId) ?? submitter, workspace)
    return { path: await this.context.client.call('locatePath', { ...asked, folderId }) }
  }
}

function placeOf({ node, identity }: FilesContext, id: TaskId): TaskFilesLocation {
  const offer = node.submitter.get(id) ? undefined : node.worker.sharedOf(id)?.task.record
  if (offer?.work === undefined) return node.submitter.find(id).task.record
  const { idempotencyKey, work, submitter, leaseId, serial, starts, outcome, resources } = offer
  return {
    demand: { resources },
    taskId: id,
    idempotencyKey,
    work,
    submitter,
    state: outcome ? 'fallback' : 'running',
    attempt: { peer: identity.peerId, nodeId: identity.nodeId, started: starts > 0, leaseId, serial },
  }
}

/** If a running task's file was copied to its own path in the local folder, records that, so that later results may replace it. */
async function recordIfCopiedToOwnPath(
  client: FilesClient,
  { taskId: task, state, folder, node, attempts: attempt, partOf: array }: TaskDetailView,
  typed: string,
  to: string,
): Promise<void> {
  const path = posix.join(folder?.inside ?? '', typed)
  if (state !== 'running' || folder === undefined || isOutsideCopy(typed) || path.startsWith('../')) return
  if (to === posix.resolve(folder.path, path))
    await client.call('recordCopied', { task, node: node ?? '', attempt, array, folder: folder.path, to })
}

const isOutsideCopy = (typed: string): boolean => /^(\/|~$|~\/)/.test(typed)
