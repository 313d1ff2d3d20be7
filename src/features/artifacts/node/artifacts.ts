/** Transfers artifacts from the folders of running commands on a worker to the submitter's store (ADR 0060). */

import { realpath } from 'node:fs/promises'
import { basename, join } from 'node:path'
import {
  type AgeMeter,
  CodedError,
  checkLimit,
  describeFileError,
  LIMITS,
  type PeerId,
  type TaskId,
  taskId,
  toCodedError,
} from '../../../base/index.ts'
import { type EventSink, executionIdOf, type Host } from '../../../node/index.ts'
import { EMPTY_BODY, peerRequest } from '../../../node/peers/index.ts'
import { EXECUTING_ROLES, SUBMITTING_ROLES } from '../../../node/roles/index.ts'
import type { TaskRecord } from '../../../task/index.ts'
import type { ArtifactsRequest, ArtifactsView } from '../spec.ts'
import { ArtifactStore } from './kept-artifacts.ts'
import { ArtifactOutbox } from './outbox.ts'
import { type ArtifactPiece, artifactPieceSchema, readArtifactPieces } from './piece.ts'

interface ArtifactsInit extends Pick<Host, 'dataDir' | 'scheduler' | 'logger'> {
  readonly identity: { readonly peerId: PeerId }
  readonly clockHistory: AgeMeter
  readonly events: EventSink
}

const PIECE_MS_MAX = 30_000
/** The timeout of a fetch is short, because a user is waiting. The transfer continues after the timeout. */
const FETCH_MS_MAX = 5000

const PUT = peerRequest('artifacts.put', {
  roles: EXECUTING_ROLES,
  input: artifactPieceSchema,
  output: EMPTY_BODY,
})
/** Asks a worker to send the artifacts of an execution now. The answer says whether all have arrived. */
const FETCH = peerRequest('artifacts.fetch', {
  roles: SUBMITTING_ROLES,
  input: {
    encode: (id: string) => Buffer.from(id),
    decode: (bytes: Uint8Array) => Buffer.from(bytes).toString(),
  },
  output: {
    encode: (isAll: boolean) => Uint8Array.of(Number(isAll)),
    decode: ([isAll]: Uint8Array) => isAll === 1,
  },
})

type ArrivalListener = (id: TaskId, name: string, worker: string) => Promise<void>

const taskOf = (execution: string): string => execution.replace(/-.*/, '')

export class ArtifactService {
  readonly outbox: ArtifactOutbox
  private readonly events: EventSink
  private readonly node: Host['node']
  private readonly store: ArtifactStore
  private onArrival: ArrivalListener | undefined

  constructor(init: ArtifactsInit, node: Host['node']) {
    this.events = init.events
    this.node = node
    const known = (): ReadonlySet<string> => new Set(node.submitter.records().map((task) => task.taskId))
    this.store = new ArtifactStore(join(init.dataDir, 'artifacts'), known)
    this.outbox = new ArtifactOutbox({
      ...init,
      folder: join(init.dataDir, 'artifacts-out'),
      canReach: (peer) => peer === init.identity.peerId || node.canReach(peer),
      send: async (to, execution, piece) =>
        void (await node.rpc.request(to, PUT, { execution, ...piece }, PIECE_MS_MAX)),
      lost: (submitter, execution, reason) => this.recordLoss(submitter, execution, reason),
    })
  }

  /** Starts the artifact transfers. Call after the submitter's journal is loaded, or workers would be told that their tasks are unknown. */
  start(): Promise<void> {
    const { rpc } = this.node
    rpc.handle(PUT, (piece, from) => this.receive(from, piece))
    rpc.handle(FETCH, (execution, from) => this.outbox.flush(execution, from))
    return this.outbox.start()
  }

  /** @throws CodedError `task.unknown`, `limit.exceeded`, `input.invalid`, `store.write_failed` */
  async of(id: TaskId, { add, piece, fetches }: ArtifactsRequest): Promise<ArtifactsView> {
    const offer = this.node.submitter.get(id) ? undefined : this.node.worker.sharedOf(id)?.task.record
    if (offer !== undefined) {
      const submitter = this.node.rpc.nameOf(offer.submitter)
      if ((add ?? piece) !== undefined) throw new CodedError('task.submitter_away', { taskId: id, submitter })
      return { artifacts: await this.outbox.list(executionIdOf(offer)), trouble: undefined }
    }
    const { record } = this.node.submitter.find(id).task
    const missing = fetches ? await this.fetch(record) : undefined
    if (add !== undefined) await this.store.put(id, await readFileAsArtifactPieces(add))
    if (piece !== undefined)
      await this.store.put(id, [{ ...piece, bytes: Buffer.from(piece.base64, 'base64') }])
    const { artifacts, trouble = missing } = await this.store.list(id)
    return { artifacts, trouble }
  }

  /** @throws CodedError `task.no_artifact`, `limit.exceeded` */
  async read(id: TaskId, name: string): Promise<readonly ArtifactPiece[]> {
    const path = (await this.of(id, { fetches: false })).artifacts.find((one) => one.name === name)?.path
    const pieces =
      path === undefined ? undefined : await readArtifactPieces(path, name).catch(() => undefined)
    if (pieces === undefined) throw new CodedError('task.no_artifact', { taskId: id, name })
    checkLimit(`the size of ${name} in bytes`, pieces[0]?.size ?? 0, LIMITS.artifactBytesMax)
    return pieces
  }

  /** The listener runs before a worker's chunk is stored or refused. Its failure does not stop the transfer. */
  watchArrivals(listener: ArrivalListener): void {
    this.onArrival = listener
  }

  listKept(id: TaskId): Promise<ArtifactsView['artifacts']> {
    return this.store.listFiles(id)
  }

  /** Says which file of a task was last refused, and why. */
  async readRefusal(id: TaskId): Promise<string | undefined> {
    return (await this.store.list(id)).trouble
  }

  countTasks(): Promise<number> {
    return this.store.countTasks()
  }

  /** Asks the task's worker to send its pending artifacts. @returns a warning if some may still be missing. */
  async fetch({ taskId: id, attempt }: TaskRecord): Promise<string | undefined> {
    if (attempt?.started !== true) return undefined
    const { rpc } = this.node
    const { peer, nodeId } = attempt
    const execution = executionIdOf({ ...attempt, taskId: id })
    const isAll = await rpc.request(peer, FETCH, execution, FETCH_MS_MAX).catch(() => false)
    return isAll ? undefined : `${nodeId} may have more artifacts, and sends them as soon as it can`
  }

  /** Stores a chunk of an artifact. Only the worker of the task's newest attempt is accepted (fencing). */
  private async receive(
    from: PeerId,
    { execution, ...piece }: ArtifactPiece & { execution: string },
  ): Promise<void> {
    const id = taskId(taskOf(execution))
    await this.onArrival?.(id, piece.name, this.node.rpc.nameOf(from)).catch(() => undefined)
    const { attempt } = this.node.submitter.find(id).task.record
    if (attempt?.peer !== from || executionIdOf({ ...attempt, taskId: id }) !== execution)
      throw new CodedError('task.unknown', { taskId: id })
    await this.store.put(id, [piece]).catch((thrown: unknown) => {
      if (toCodedError(thrown).code === 'limit.exceeded') this.recordLoss(from, execution, 'limit.exceeded')
      throw thrown
    })
  }

  private recordLoss(other: PeerId, execution: string, reason: string): void {
    const node = this.node.orders.nameOf(other)
    this.events.record({
      kind: 'task',
      type: 'task:artifacts_lost',
      node,
      reason,
      detail: { taskId: taskOf(execution) },
    })
  }
}

export async function readFileAsArtifactPieces(path: string): Promise<readonly ArtifactPiece[]> {
  try {
    return await readArtifactPieces(await realpath(path), basename(path))
  } catch (cause) {
    const accepts = `a file that the node can read (${describeFileError(cause)})`
    throw new CodedError('input.invalid', { field: '--add', got: path, accepts }, { cause })
  }
}
