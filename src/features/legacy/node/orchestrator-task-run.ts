/** Processes one task message (envelope) from a legacy orchestrator: leases the message, runs the task, and sends the result back. */

import { createHash } from 'node:crypto'
import { CodedError, encodeOutputGapNotice, LIMITS, taskId, toCodedError } from '../../../base/index.ts'
import {
  REMOTE_TASK_RESULT_TYPE,
  type RemoteTaskEnvelope,
  type RemoteTaskResult,
} from '../../../contract/index.ts'
import { buildDedupeKey, type ExecLease, type LegacyMesh, type StoredMessage } from '../../../http/index.ts'
import { readTaskLog, type Scheduler, type Submission, type Submitter, sleep } from '../../../node/index.ts'

/** The delay between retries while the mesh cannot answer. */
const PAUSE_MS = 500
const RENEWALS_PER_TTL = 3
/** The work is cancelled after this fraction of the TTL without a renewal, which leaves time to stop before the lease expires. */
const GIVE_UP_TTL_RATIO = 2 / 3
/** The bit width of the derived task id, the same as for all other task ids. */
const TASK_ID_BITS = 49

/** A lease that is held while the task runs, and its holder. */
type Held = Pick<ExecLease, 'leaseId' | 'holderNodeId'>

export interface OrchestratorTaskRunInit {
  /** The agent whose inbox holds the envelopes. */
  readonly agent: string
  /** A shell command that reads the envelope from standard input and prints the result. */
  readonly command: string
  readonly nodeId: string
  readonly mesh: LegacyMesh
  readonly submitter: Pick<Submitter, 'submitWork' | 'get'>
  /** Signs the payload of a result. */
  readonly attest: (payload: string) => Promise<Pick<StoredMessage, 'payloadBlake3Hex' | 'workerSignature'>>
  readonly leaseTtlMs: number
  readonly scheduler: Scheduler
}

export class OrchestratorTaskRun {
  readonly key: string
  private readonly init: OrchestratorTaskRunInit
  private readonly row: StoredMessage
  private readonly envelope: RemoteTaskEnvelope
  private readonly stopping: AbortSignal
  private submission: Submission | undefined
  private isUnwanted = false

  constructor(
    init: OrchestratorTaskRunInit,
    row: StoredMessage,
    envelope: RemoteTaskEnvelope,
    stopping: AbortSignal,
  ) {
    this.key = envelope.idempotency_key
    this.init = init
    this.row = row
    this.envelope = envelope
    this.stopping = stopping
  }

  /** Cancels the task, because the orchestrator no longer wants the result or may now run the task itself. */
  cancel(): void {
    this.isUnwanted = true
    this.submission?.cancel()
  }

  /** Resolves when the envelope is processed, or another node holds its lease. @throws CodedError if it must be retried later. */
  async run(): Promise<void> {
    const { mesh, nodeId } = this.init
    const own = await this.lease(`mail:${this.row.id}`)
    if (own === undefined) return
    try {
      // The previous lease holder may have just finished this item, which the local replica may not show yet.
      if (!(await this.isOpen())) return
      const theirs = await this.leaseOfTask()
      if (theirs === undefined) return
      await this.execute([own, theirs])
      // Release the task's lease only if this node acquired it. The orchestrator releases its own after reading the result.
      if (theirs.holderNodeId === nodeId) await mesh.release(String(theirs.leaseId), nodeId)
    } finally {
      await mesh.release(String(own.leaseId), nodeId).catch(() => undefined)
    }
  }

  private async isOpen(): Promise<boolean> {
    const { receiver, id } = this.row
    const [newest] = await this.init.mesh.messages({ receiver, limit: 1, beforeId: id + 1 })
    return newest?.id === id
  }

  /** Returns `undefined` if another node holds the lease. */
  private async lease(scopeKey: string): Promise<Held | undefined> {
    try {
      return await this.init.mesh.grant(scopeKey, this.init.nodeId)
    } catch (thrown) {
      if (toCodedError(thrown).code === 'lease.held') return undefined
      throw thrown
    }
  }

  /**
   * The lease that keeps other nodes from running the task: the sender's lease or, without one, a new lease for this node. Returns
   * `undefined` if another node holds the lease, or the sender has lost it.
   */
  private async leaseOfTask(): Promise<Held | undefined> {
    const { exec_lease_id: id, task_id } = this.envelope
    if (id == null || id.trim() === '') return this.lease(`task:${task_id}`)
    const held = (await this.init.mesh.leases()).find(({ leaseId }) => String(leaseId) === id.trim())
    // The orchestrator's lease is gone, so it runs the task itself. Remove the envelope from the inbox.
    if (held === undefined) await this.acknowledge()
    return held
  }

  private async execute(held: readonly Held[]): Promise<void> {
    const endKeeping = this.keepRenewing(held)
    try {
      const result = await this.result()
      if (result !== undefined) await this.retry(() => this.deliver(result))
      await this.retry(() => this.acknowledge())
    } finally {
      endKeeping()
    }
  }

  /** Runs the task and builds its result. Returns `undefined` if the item was cancelled. */
  private async result(): Promise<RemoteTaskResult | undefined> {
    const { task_id } = this.envelope
    const about = { idempotency_key: this.key, task_id }
    let submission: Submission
    try {
      submission = this.submit()
    } catch (thrown) {
      const error = toCodedError(thrown)
      if (error.code !== 'task.too_large') throw error
      return { ...about, success: false, result: null, error: error.message }
    }
    this.submission = submission
    if (this.isUnwanted) submission.cancel()
    await this.unlessStopping(submission.ended)
    if (this.isUnwanted) return undefined
    const { state, error, outcome } = submission.task.record
    const printed = await this.readOutput(submission)
    if (state === 'completed') return { ...about, success: true, result: printed.stdout, error: null }
    const why = error ?? outcome?.error ?? `exit ${outcome?.exitCode ?? '?'}`
    return { ...about, success: false, result: printed.stdout, error: `${why}\n${printed.stderr}`.trim() }
  }

  /** Submits the task under an id derived from the idempotency key, so that a repeat on any node maps to the same task and lease. */
  private submit(): Submission {
    const { submitter, command, nodeId } = this.init
    const digest = createHash('sha256').update(`${this.row.sender}\u001f${this.key}`).digest()
    const id = taskId(String(BigInt.asUintN(TASK_ID_BITS, digest.readBigUInt64BE()) || 1n))
    // The task may exist already, from before a restart of this node or from an earlier message with the same key.
    const known = submitter.get(id)
    if (known !== undefined) return known
    return submitter.submitWork({
      names: { taskId: id, idempotencyKey: digest.toString('hex', 0, 16) },
      work: { command: shellCommand(command, this.row.payload) },
      on: nodeId,
      demand: {},
      attached: false,
      fallback: 'local',
      traceparent: this.row.traceparent,
      deadlineUnixMs: undefined,
    })
  }

  private async readOutput(submission: Submission): Promise<Record<'stdout' | 'stderr', string>> {
    const pieces: Record<'stdout' | 'stderr', Uint8Array[]> = { stdout: [], stderr: [] }
    const request = { follow: false, tail: { bytes: LIMITS.legacyResultBytesMax } }
    const log = await submission.output.open()
    await readTaskLog(
      log,
      submission,
      request,
      async (event) => {
        if (event.type === 'output') pieces[event.stream].push(event.chunk)
        else pieces.stderr.push(encodeOutputGapNotice(event.bytes))
      },
      this.stopping,
    )
    const text = (stream: 'stdout' | 'stderr'): string => Buffer.concat(pieces[stream]).toString()
    return { stdout: text('stdout'), stderr: text('stderr') }
  }

  private async deliver(result: RemoteTaskResult): Promise<void> {
    const { mesh, agent, attest } = this.init
    const { sender: receiver, privacyClass, traceparent } = this.row
    const payload = JSON.stringify(result)
    const key = `remote-result-${result.task_id}-${result.idempotency_key}`
    await mesh.deliver({
      ...(await attest(payload)),
      sender: agent,
      receiver,
      type: REMOTE_TASK_RESULT_TYPE,
      payload,
      priority: LIMITS.taskPriorityDefault,
      dedupeKey: buildDedupeKey(agent, receiver, key),
      privacyClass,
      traceparent,
    })
  }

  private async acknowledge(): Promise<void> {
    await this.init.mesh.acknowledge(this.row.receiver, this.row.id)
  }

  /** Renews the leases until the returned function is called. A lost lease ends the work. */
  private keepRenewing(held: readonly Held[]): () => void {
    const { mesh, scheduler, leaseTtlMs } = this.init
    let renewedAt = scheduler.now()
    const renew = async (): Promise<void> => {
      const sentAt = scheduler.now()
      for (const { leaseId, holderNodeId } of held) await mesh.renew(String(leaseId), holderNodeId)
      renewedAt = sentAt
    }
    return scheduler.every(leaseTtlMs / RENEWALS_PER_TTL, () => {
      if (scheduler.now() - renewedAt > leaseTtlMs * GIVE_UP_TTL_RATIO) this.cancel()
      renew().catch((thrown: unknown) => {
        if (!isTransient(thrown)) this.cancel()
      })
    })
  }

  private async retry(work: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await this.unlessStopping(work())
      } catch (thrown) {
        if (!isTransient(thrown) || this.stopping.aborted) throw thrown
      }
      await sleep(this.init.scheduler, PAUSE_MS)
    }
  }

  private unlessStopping<Value>(work: Promise<Value>): Promise<Value> {
    const { promise, reject } = Promise.withResolvers<never>()
    const stop = (): void => reject(new CodedError('node.stopping'))
    if (this.stopping.aborted) stop()
    this.stopping.addEventListener('abort', stop, { once: true })
    return Promise.race([work, promise]).finally(() => this.stopping.removeEventListener('abort', stop))
  }
}

/** A 5xx error means that the authority could not answer, not that the lease is lost. */
const isTransient = (thrown: unknown): boolean => toCodedError(thrown).httpStatus >= 500

/**
 * Builds a command that gets the envelope on stdin. The envelope travels in a variable (the kernel's 128 KiB limit exceeds the task size
 * limit), which is unset for the command. `printf` is a shell builtin, so no process has it as an argument.
 */
function shellCommand(command: string, envelope: string) {
  const script = `printf %s "$POPULI_ENVELOPE" | { unset POPULI_ENVELOPE\n${command}\n}`
  return { argv: ['/bin/sh', '-c', script] as [string, ...string[]], env: { POPULI_ENVELOPE: envelope } }
}
