/**
 * Runs the tasks of legacy orchestrators on this node (ADR 0025). It polls the inbox of one agent for envelopes, and runs
 * each as a local task with the command that the owner has configured. All nodes with this setting poll the same inbox,
 * and a lease on the row decides which one runs it. A row stays until its task is done, so this node stores nothing that
 * could be lost.
 */

import { LIMITS, type Logger, toCodedError } from '../../../base/index.ts'
import {
  REMOTE_TASK_CANCEL_TYPE,
  REMOTE_TASK_ENVELOPE_TYPE,
  remoteTaskCancel,
  remoteTaskEnvelope,
} from '../../../contract/index.ts'
import type { StoredMessage } from '../../../http/index.ts'
import type { StopTimer } from '../../../node/index.ts'
import { parseMessagePayload } from './legacy-messages.ts'
import { OrchestratorTaskRun, type OrchestratorTaskRunInit } from './orchestrator-task-run.ts'

/** Legacy workers poll every five seconds. A poll here costs no message, because the inbox is in the local replica. */
const POLL_MS = 500
/** The limit on acknowledgements in flight, each of which is a Raft write. Further ones wait for a later poll. */
const PENDING_ACKS_MAX = 256

interface LegacyWorkInit extends OrchestratorTaskRunInit {
  /** The whole inbox, newest first. Any number of messages can lie between an envelope and its cancel. */
  readonly inbox: () => readonly StoredMessage[]
  /** Read on each poll, to check whether this node still accepts work from others. */
  readonly remote: { readonly lends: boolean }
  readonly logger: Logger
}

export class OrchestratorInboxWorker {
  private readonly init: LegacyWorkInit
  /** The envelopes being processed, keyed by message id. */
  private readonly items = new Map<number, OrchestratorTaskRun>()
  private readonly pendingAcks = new Set<number>()
  private readonly stopping = new AbortController()
  private stopPolling: StopTimer | undefined

  constructor(init: LegacyWorkInit) {
    this.init = init
  }

  start(): void {
    this.stopPolling = this.init.scheduler.every(POLL_MS, () => this.poll())
  }

  /** Does not cancel tasks. After a restart, this node finds their envelopes in the inbox again and resumes them. */
  stop(): void {
    this.stopPolling?.()
    this.stopping.abort()
  }

  private poll(): void {
    const { lends } = this.init.remote
    if (!lends && this.items.size === 0) return
    const rows = this.init.inbox()
    const cancelled = this.applyCancels(rows)
    if (!lends) return
    for (const row of rows.toReversed()) {
      if (this.items.size >= LIMITS.legacyTasksMax || this.pendingAcks.size >= PENDING_ACKS_MAX) return
      if (row.type === REMOTE_TASK_ENVELOPE_TYPE && !this.items.has(row.id)) this.take(row, cancelled)
    }
  }

  /** @returns the idempotency keys of the cancelled tasks. */
  private applyCancels(rows: readonly StoredMessage[]): ReadonlySet<string> {
    const keys = new Set<string>()
    const openKeys = new Set(rows.filter(({ type }) => type === REMOTE_TASK_ENVELOPE_TYPE).map(keyOf))
    for (const row of rows.filter(({ type }) => type === REMOTE_TASK_CANCEL_TYPE)) {
      const key = keyOf(row)
      if (key !== undefined) keys.add(key)
      // Acknowledge a cancel only after its envelope is gone, so that the node that runs the task can still read it.
      if (!openKeys.has(key)) this.acknowledge(row)
    }
    for (const item of this.items.values()) if (keys.has(item.key)) item.cancel()
    return keys
  }

  private take(row: StoredMessage, cancelled: ReadonlySet<string>): void {
    const envelope = parseMessagePayload(remoteTaskEnvelope, row)
    // An invalid envelope is acknowledged, because every poll would otherwise find it again.
    if (envelope === undefined)
      this.init.logger.warn({ message: row.id }, 'a message does not contain a valid task and was ignored')
    if (envelope === undefined || cancelled.has(envelope.idempotency_key)) return this.acknowledge(row)
    const item = new OrchestratorTaskRun(this.init, row, envelope, this.stopping.signal)
    this.items.set(row.id, item)
    item
      .run()
      .catch((thrown: unknown) => this.failed(row, thrown))
      .finally(() => this.items.delete(row.id))
  }

  private acknowledge({ receiver, id }: StoredMessage): void {
    if (this.pendingAcks.has(id) || this.pendingAcks.size >= PENDING_ACKS_MAX) return
    this.pendingAcks.add(id)
    this.init.mesh
      .acknowledge(receiver, id)
      .catch((thrown: unknown) => this.failed({ id }, thrown))
      .finally(() => this.pendingAcks.delete(id))
  }

  /** Only logs the failure: the message stays in the inbox, so the next poll retries it. */
  private failed({ id }: Pick<StoredMessage, 'id'>, thrown: unknown): void {
    const error = toCodedError(thrown)
    if (error.code !== 'node.stopping')
      this.init.logger.debug({ message: id, err: error }, 'tried again later')
  }
}

const parsedKeys = new WeakMap<StoredMessage, string | undefined>()

/** The idempotency key of an envelope or a cancel. Cached, because every poll needs the keys of all rows. */
function keyOf(row: StoredMessage): string | undefined {
  const schema = row.type === REMOTE_TASK_CANCEL_TYPE ? remoteTaskCancel : remoteTaskEnvelope
  if (!parsedKeys.has(row))
    parsedKeys.set(row, parseMessagePayload<{ idempotency_key: string }>(schema, row)?.idempotency_key)
  return parsedKeys.get(row)
}
