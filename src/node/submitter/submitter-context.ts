import type { BootMs, Clock, CodedError, Logger, PeerId, TaskId } from '../../base/index.ts'
import type { QueueView } from '../../queue/index.ts'
import type {
  BindDecision,
  Command,
  JournalStore,
  OutputLogs,
  SubmitterEvent,
  TaskMessage,
  TaskRecord,
  WorkerResourceShortage,
} from '../../task/index.ts'
import { attemptLabel, readAttemptName } from '../../task/index.ts'
import type { AuthorityClient } from '../authority/authority-client.ts'
import type { NodeConfig } from '../config/index.ts'
import type { EventRecorder } from '../events/event-sources.ts'
import type { Identity } from '../identity/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { WorkerClockCache } from '../peers/worker-clocks.ts'
import type { Scheduler, Transport } from '../transport/ports.ts'
import type { TaskMessageChannel } from '../transport/task-link.ts'
import type { LeaseReleaseBatcher } from './lease-returns.ts'
import type { TaskSecretStore } from './task-secrets.ts'

/** How long a newly started node waits for its peers' connections and records. Any that take longer are unlikely to come soon. */
export const PEER_CONNECT_GRACE_MS = 3000

/** What a later scan changes in the record of a task. */
export type RescannedFolder = Pick<NonNullable<TaskRecord['folder']>, 'git' | 'code' | 'privatePaths'>

/** The methods of `TaskBinder` that submissions use to decide whether a task is bound to its worker. */
interface Bindings {
  judge(record: TaskRecord, worker: PeerId, hasLeader: boolean): BindDecision | undefined
  canBind(record: TaskRecord, worker: PeerId): boolean
  readonly isMajorityAway: boolean
  watch(): void
  bindAll(): Promise<void>
}

/** The parts of the node that all submissions share. */
export interface SubmitterContext {
  readonly identity: Pick<Identity, 'peerId' | 'nodeId' | 'scopeId'>
  readonly transport: Transport
  readonly authority: AuthorityClient
  readonly journal: JournalStore
  /** Logs of output, by task id. */
  readonly outputs: OutputLogs
  readonly link: TaskMessageChannel
  readonly rpc: Rpc
  readonly clock: Clock
  readonly clocks: WorkerClockCache
  /** How long this machine was recently suspended, if at all (see `SuspendDetector.recentMs`). */
  readonly sleptMs: () => number | undefined
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly events: EventRecorder
  readonly config: NodeConfig
  readonly returns: LeaseReleaseBatcher
  /** See `QueueDriver`. */
  readonly queue: {
    view(): QueueView
    place(record: TaskRecord, refused: readonly PeerId[], shortage?: WorkerResourceShortage): SubmitterEvent
    changed(): void
  }
  readonly runsSchedulesOf: (author: PeerId) => boolean
  readonly secrets: () => TaskSecretStore
  /** Replaces the command of one rank of a group, before it is sent to its node. */
  readonly rankCommand?: (group: TaskRecord, command: Command, node: string) => Command | undefined
  readonly binder: Bindings
  /** Holds back tasks recovered from the journal until the workers confirm that they are not running them (see `roll-call.ts`). */
  readonly rollCall: {
    start(unfinished: readonly TaskRecord[]): void
    isSettled(task: TaskId): boolean
    blockerOf(task: TaskId): Promise<string | undefined>
  }
  readonly fatal: (error: CodedError) => void
  /** Returns true once the submitter has stopped. No new work may begin then, because the stores are about to close. */
  readonly isStopped: () => boolean
}

/**
 * Whether a message may be sent. An offer waits for its lease and for the journal. It is withheld if remote work was switched off
 * meanwhile, or if its attempt is over: the task may be about to start elsewhere, and only the worker's clock would stop the offer.
 */
export function maySendTaskMessage(
  { transport, config }: SubmitterContext,
  { attempt }: TaskRecord,
  to: PeerId,
  message: TaskMessage,
): boolean {
  if (to === transport.self) return true
  if (message.type === 'remote_task_envelope') {
    const offered = attemptLabel(readAttemptName(message))
    if (attempt?.mayExecute !== true || attemptLabel(attempt) !== offered) return false
    if (!attempt.started && !config.remote.remoteExecute) return false
  }
  return transport.canReach(to)
}

type Tell = (event: SubmitterEvent) => void

/** Emits `span-over` when the boot clock reaches `at`. */
export function scheduleSpanOverEvent({ clock, scheduler }: SubmitterContext, at: BootMs, tell: Tell): void {
  const poll = (): void => {
    const leftMs = at - clock.now()
    // A timer may fire slightly early, and does not count the time that this machine slept.
    if (leftMs > 0) scheduler.after(Math.ceil(leftMs), poll)
    else tell({ type: 'span-over' })
  }
  poll()
}

/** Emits `peer-connected` if the peer is connected. Otherwise dials it, and emits `peer-lost` if that takes over `PEER_CONNECT_GRACE_MS`. */
export function connectToWorker({ transport, scheduler }: SubmitterContext, peer: PeerId, tell: Tell): void {
  const isConnected = (): boolean => peer === transport.self || transport.isConnected(peer)
  if (isConnected()) return tell({ type: 'peer-connected', peer })
  transport.want(peer, PEER_CONNECT_GRACE_MS)
  scheduler.after(PEER_CONNECT_GRACE_MS, () => {
    if (!isConnected()) tell({ type: 'peer-lost', peer })
  })
}
