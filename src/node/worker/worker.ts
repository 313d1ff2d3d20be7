/**
 * The worker's side of all attempts that were offered to this node. It accepts or refuses offers, keeps the journal,
 * and tells each attempt about messages, connections, revoked leases and time.
 */

import {
  CodedError,
  type ExecutionId,
  findLimitBlockers,
  type LeaseId,
  LIMITS,
  type NodeId,
  type PeerId,
  type Reason,
  reservationOf,
  type TaskId,
  toCodedError,
} from '../../base/index.ts'
import { isFunctionHost, type LeftoverExecution } from '../../exec/index.ts'
import { findNewWorkBlocker, isPastDrainDeadline } from '../../membership/index.ts'
import {
  attemptKey,
  buildCancelledOfferRecord,
  copyAttemptIdFields,
  decodeOfferRecord,
  decodeReadableRecords,
  functionCallOf,
  isPlaceholder,
  type JournalStore,
  OfferedTask,
  type OfferRecord,
  parseOfferEnvelope,
  readAttemptName,
  type StopCause,
  type TaskMessage,
  type TaskOfferEnvelope,
  timeoutMsOf,
  type WorkerTask,
  withTimeout,
} from '../../task/index.ts'
import type { StopTimer } from '../transport/ports.ts'
import { AttemptTable } from './attempt-table.ts'
import { executionIdOf } from './execution-spec.ts'
import { FinishedOfferCache } from './finished-offers.ts'
import type { AdvisableCommand } from './gpu-advice.ts'
import { OfferJournal } from './offer-journal.ts'
import type { TimeoutReply, TimeoutRequest } from './queue-requests.ts'
import type { ResourceReservations } from './reservations.ts'
import type { RestartingTasks } from './restarting-tasks.ts'
import { findSurvivingAttempts, type UpgradeReattachState } from './surviving-attempts.ts'
import { type AttemptContext, WorkerAttempt } from './worker-attempt.ts'
import { WorkerPreparations } from './worker-preparations.ts'

/** The worker's timer interval. Short enough for lease renewals, which are due after a third of a TTL of at least one second. */
const TICK_MS = 50
/** How many follow-up messages are buffered for a deferred offer. Few are needed, as the submitter can only repeat, bind or cancel the offer. */
const DEFERRED_MESSAGES_MAX = 16

type CancelMessage = Extract<TaskMessage, { type: 'remote_task_cancel' }>

/** Cancel reasons that mean the submitter has abandoned the attempt. Any other reason is a cancellation by the user. */
const GIVEN_UP: ReadonlyMap<string, StopCause> = new Map([
  ['stale_lease', 'given-up'],
  ['unknown_task', 'given-up'],
  ['superseded', 'superseded'],
])

interface WorkerInit
  extends Omit<
    AttemptContext,
    'journal' | 'terminated' | 'entered' | 'ended' | 'forget' | 'taskAround' | 'endGuestCommands'
  > {
  readonly journal: JournalStore
  readonly scope: string
  readonly reservations: ResourceReservations
  readonly restarting?: Pick<RestartingTasks, 'admit'>
  readonly limitBlockers?: readonly Reason[]
  /** Converts a guardian's state of a command to today's format. */
  readonly upgradeState?: UpgradeReattachState
  readonly isAdmin?: (peer: PeerId) => boolean
  /** Returns the reason if this submitter's commands need a sandbox that this machine cannot provide. */
  readonly guestRefusal?: (submitter: PeerId) => Reason | undefined
}

export class Worker {
  private readonly init: WorkerInit
  private readonly journal: OfferJournal
  private readonly context: AttemptContext
  readonly attemptTable = new AttemptTable()
  readonly preparations: WorkerPreparations
  private readonly finished: FinishedOfferCache
  /** Offers that wait for the GPU driver or for cores, each with the messages that came after it. */
  private readonly deferred = new Map<
    string,
    { readonly execution: ExecutionId; readonly later: TaskMessage[]; timeoutMs?: number }
  >()
  /** Attempts whose result files are being collected. No further command may be started inside them. */
  private readonly closed = new WeakSet<WorkerAttempt>()
  private lastEndNumber = 0
  /** Executions from before the restart whose processes may still be running. */
  private unterminated: readonly LeftoverExecution[] = []
  private cancelTick: StopTimer | undefined
  private readonly stopBegun = Promise.withResolvers<void>()
  private stage: 'running' | 'stopping' | 'stopped' = 'running'

  constructor(init: WorkerInit) {
    this.init = init
    this.journal = new OfferJournal(init.journal)
    this.finished = new FinishedOfferCache(this.journal, init.clock)
    this.context = {
      ...init,
      journal: this.journal,
      endGuestCommands: (around) => this.endGuestCommands(around),
      terminated: (attempt) => {
        if (!attempt.task.record.resources?.gpus || this.attemptTable.inside(attempt).length > 0) return
        this.closed.add(attempt)
        this.giveBack(attempt.task.record)
      },
      entered: (inner) => {
        const around = this.attemptTable.around(inner)
        // In a task that does work of its own, a plain `exec` is taken for a look at that work.
        if (around && (inner.isInteractive || isPlaceholder(around.task.record)))
          void around.handle({ type: 'entered' })
      },
      ended: (attempt) => {
        const around = this.attemptTable.around(attempt)
        // A short `exec` can begin and end between two polls of the task's activity.
        if (around !== undefined) around.execution.isActive = true
        this.attemptTable.hasEnded(attempt)
        for (const one of this.attemptTable.inside(attempt)) void one.stop('task-ended')
        this.giveBack(attempt.task.record)
      },
      forget: (attempt) => this.forget(attempt),
      taskAround: (execution, asker) => {
        const around = this.attemptTable.running(execution, asker, init.isAdmin?.(asker) === true)
        return around === undefined || this.closed.has(around) ? undefined : around.task.record
      },
    }
    this.preparations = new WorkerPreparations(this.context, (from) => this.mayPrepareFor(from))
    init.link.onMessage((from, message) => this.receive(from, message))
    init.transport.onPeer(({ type, peer }) => {
      if (type === 'connected') for (const attempt of this.attemptTable.of(peer)) attempt.submitterBack()
    })
  }

  /** Attempts under way, including those about to start. A node is drained when there are none. */
  get running(): number {
    return this.attemptTable.live.size
  }

  /** How much longer than usual `stop` may take, because tasks save their work and hand it over. */
  get savingMs(): number {
    const graces = [...this.attemptTable.live].flatMap(({ graceMs }) => graceMs ?? [])
    return graces.length === 0 ? 0 : Math.max(...graces) + LIMITS.lastCheckpointMsMax
  }

  /** Submitters with unacknowledged attempts here. The node keeps connections to them open. */
  submitters(): Iterable<PeerId> {
    return this.attemptTable.submitters()
  }

  /**
   * Resumes from the journal: surviving commands are taken over, ended attempts are relayed in the order of their ends, and the rest are reported as lost.
   * @param leftovers executions whose end the guardian did not observe. All others have survived, or are proven to have terminated.
   */
  async start(leftovers: readonly LeftoverExecution[]): Promise<void> {
    this.unterminated = leftovers.filter(({ quiet }) => !quiet)
    const { journal, logger, clock } = this.init
    const unreadable: string[] = []
    const records = decodeReadableRecords(await journal.load(), decodeOfferRecord, (attempt, { message }) => {
      unreadable.push(attempt)
      logger.error(
        { attempt, reason: message },
        'a saved task attempt cannot be read and does not start again',
      )
    })
    this.restoreFinished(records)
    for (const { taskId, isCompletedRank } of records)
      if (isCompletedRank) this.init.groups?.markCompleted(String(taskId))
    for (const key of unreadable) this.finished.add(key, { at: clock.wall(), mayBeLeft: true })
    const { surviving, others, ...found } = await findSurvivingAttempts(records, this.init)
    this.unterminated = [
      ...this.unterminated,
      ...found.unreadable.map(({ executionId }) => ({ executionId, quiet: false, processes: [] })),
    ]
    const open = others.filter(({ state }) => state !== 'finished')
    open.sort((a, b) => (a.endNumber ?? Number.MAX_SAFE_INTEGER) - (b.endNumber ?? Number.MAX_SAFE_INTEGER))
    this.lastEndNumber = Math.max(0, ...records.map(({ endNumber = 0 }) => endNumber))
    const spools = new Set(await this.init.outputs.keys())
    const attempts = open.map((record) => this.adopt(record, spools.delete(executionIdOf(record))))
    for (const { record, survivor, state } of surviving) {
      this.init.reservations.resume(record, state.gpus)
      const attempt = this.adopt(record, spools.delete(survivor.executionId))
      await attempt.resume(survivor, state)
      if (attempt.isSubmitterConnected()) attempt.submitterBack()
    }
    if (surviving.length > 0 && !this.init.config.remote.lends) this.lendingEnded()
    // Delete orphaned output logs only if every journal record was readable. Otherwise a log may belong to an unreadable attempt.
    if (unreadable.length === 0) for (const orphan of spools) await this.init.outputs.remove(orphan)
    for (const attempt of attempts) {
      if (!attempt.ended) continue
      void attempt.keepAgain().then(() => this.watch(attempt))
      if (attempt.isSubmitterConnected()) attempt.submitterBack()
    }
    await Promise.all(
      attempts
        .filter((attempt) => !attempt.ended)
        .map((attempt) => attempt.recover(!isLeft(attempt.task.record, this.unterminated))),
    )
  }

  /** Stops the attempt that runs under a revoked lease. */
  leaseRevoked(leaseId: LeaseId): void {
    this.attemptTable.underLease(leaseId)?.leaseRevoked()
  }

  /** Called when this node stops accepting remote tasks. Remote tasks with a terminal or a connection are stopped; the rest may finish. */
  lendingEnded(): void {
    for (const attempt of this.attemptTable.live)
      if (attempt.isInteractive && attempt.task.submitter !== this.init.transport.self)
        void attempt.stop('not-lent')
  }

  /** Adds `line` to the output of each command that has run for `afterMs` and has not been warned yet. */
  warnOnce(line: string, afterMs: number): void {
    for (const { execution } of this.attemptTable.live) execution.warnOnce(line, afterMs)
  }

  endTasksOfOthers(): void {
    for (const attempt of this.attemptTable.live)
      if (attempt.task.submitter !== this.init.transport.self) void attempt.stop('switched-off')
  }

  /** Stops the tasks of an expelled submitter and deletes its unfetched results. */
  submitterExpelled(peer: PeerId): void {
    for (const attempt of this.attemptTable.of(peer))
      void (attempt.ended ? attempt.handle({ type: 'acknowledged' }) : attempt.stop('given-up'))
  }

  /** Lists the attempts that are visible to admins (shared) and are still running or have an unacknowledged result. */
  shared(): readonly WorkerAttempt[] {
    return [...this.attemptTable.ended, ...this.attemptTable.live].filter(
      ({ task }) => task.record.shared !== undefined,
    )
  }

  /** The newest shared attempt of this task. */
  sharedOf(id: TaskId): WorkerAttempt | undefined {
    return this.shared().findLast(({ task }) => String(task.record.taskId) === id)
  }

  /** Cancels an attempt on this worker, and resolves once its end is in the journal on disk. */
  async cancelHere(attempt: WorkerAttempt, by: NodeId | undefined): Promise<void> {
    await attempt.shutDown('cancelled-here', by)
    await this.flush()
  }

  async changeTimeout(
    from: PeerId,
    { attempt: key, timeoutMs, isTrial }: TimeoutRequest,
  ): Promise<TimeoutReply> {
    if (this.stage !== 'running') throw new CodedError('node.stopping')
    const deferred = this.deferred.get(`${from} ${key}`)
    if (deferred !== undefined) {
      if (!isTrial) deferred.timeoutMs = timeoutMs
      return 'accepted'
    }
    const attempt = this.attemptTable.get(key)
    if (attempt?.task.submitter !== from) return 'unknown'
    if (attempt.ended || attempt.task.record.state === 'ending') return 'ending'
    if (attempt.execution.hasFixedLimit) return 'fixed'
    if (isTrial) return attempt.execution.ranMs < timeoutMs ? 'accepted' : 'exceeded'
    await attempt.handle({ type: 'timeout-changed', timeoutMs })
    if (this.stage !== 'running') throw new CodedError('node.stopping')
    // The old limit may have ended the command just before the change, or the new one just after it.
    const { work } = attempt.task.record
    return work === undefined || timeoutMsOf(work) === timeoutMs ? 'accepted' : 'ending'
  }

  /** The ids of the submitter's tasks that have an attempt under way here. */
  runningFor(submitter: PeerId): readonly number[] {
    return [...this.attemptTable.live].flatMap(({ task }) =>
      task.submitter === submitter ? task.record.taskId : [],
    )
  }

  /** Stops an execution because the machine's owner needs one of its GPUs. */
  yieldDevices(execution: ExecutionId): void {
    void this.attemptTable.executing(execution)?.stop('gpu-yielded')
  }

  listCommands(): readonly AdvisableCommand[] {
    const { attemptTable } = this
    const byOuter = Map.groupBy(attemptTable.live, (attempt) => attemptTable.around(attempt) ?? attempt)
    return Array.from(byOuter, ([attempt, all]) => ({
      record: attempt.task.record,
      executions: all.map(({ task }) => executionIdOf(task.record)),
      isStarted: attempt.task.record.state === 'running',
      advise: (advice) => attempt.advise(advice),
    }))
  }

  warnOfHiddenGpus(execution: ExecutionId): void {
    const attempt = this.attemptTable.executing(execution)
    attempt?.execution.reportHiddenGpus(attempt.task.record)
  }

  /** Prepares for a restart: detached commands keep running, and the next node process reattaches to them. */
  suspend(): void {
    for (const attempt of this.attemptTable.live) attempt.suspend()
  }

  /** Sends SIGTERM ahead of `stop`, because a machine that shuts down gives the commands only so long to save. */
  signalShutdown(): void {
    for (const attempt of this.attemptTable.live) attempt.signalShutdown(this.stopBegun.promise)
  }

  /** Ends all executions and reports their results at node shutdown. @param keepsTasks lets detached commands keep running across a restart. */
  async stop(keepsTasks = false): Promise<void> {
    this.stage = 'stopping'
    this.stopBegun.resolve()
    this.init.reservations.stop()
    await Promise.all([
      this.preparations.stop(),
      ...Array.from(this.attemptTable.live, (one) => (keepsTasks ? one.suspendOrShutDown() : one.shutDown())),
    ])
    this.stage = 'stopped'
    this.cancelTick?.()
    this.cancelTick = undefined
    await this.flush()
  }

  private async endGuestCommands(around: WorkerTask): Promise<void> {
    const attempt = this.attemptTable.get(attemptKey(around.idempotencyKey, around))
    if (attempt === undefined || this.init.isAdmin?.(around.submitter) !== false) return
    this.closed.add(attempt)
    await Promise.all(this.attemptTable.inside(attempt).map((inner) => inner.shutDown('task-ended')))
  }

  private restoreFinished(records: readonly OfferRecord[]): void {
    const finished = records.flatMap(({ state, finishedUnixMs: at, ...record }) =>
      state === 'finished' && at !== undefined
        ? [{ key: attemptKey(record.idempotencyKey, record), at, mayBeLeft: record.mayBeLeft === true }]
        : [],
    )
    for (const { key, at, mayBeLeft } of finished.sort((one, other) => one.at - other.at))
      this.finished.add(key, { at, mayBeLeft })
  }

  private watch(attempt: WorkerAttempt): void {
    if (!attempt.isTimed) return
    this.attemptTable.timed.add(attempt)
    this.startTicks()
  }

  /** Starts the timer if an attempt has something due or the journal has something to write. */
  private startTicks(): void {
    if (this.stage === 'stopped') return
    this.cancelTick ??= this.init.scheduler.every(TICK_MS, () => this.tick())
  }

  /** Ticks the attempts that have something due, or all running attempts while an admin order forbids them to continue. */
  private tick(): void {
    const { clock } = this.init
    const now = clock.now()
    const adminState = this.init.adminState()
    const isBarred =
      adminState.isQuarantined || adminState.isRetired || isPastDrainDeadline(adminState, clock.wall())
    const { timed } = this.attemptTable
    for (const attempt of timed) {
      if (!attempt.isTimed) timed.delete(attempt)
      else if (isBarred || attempt.dueAt <= now) attempt.tick(now)
    }
    void this.flush()
    if (timed.size > 0) return
    this.cancelTick?.()
    this.cancelTick = undefined
  }

  private async flush(): Promise<void> {
    try {
      await this.journal.flush()
    } catch (thrown) {
      this.init.fatal(toCodedError(thrown))
    }
  }

  private receive(from: PeerId, message: TaskMessage): void {
    const waiting = this.deferred.size === 0 ? undefined : this.deferred.get(`${from} ${keyOf(message)}`)
    if (waiting !== undefined && waiting.later.length < DEFERRED_MESSAGES_MAX) {
      if (message.type === 'remote_task_cancel') this.init.reservations.giveBack(waiting.execution)
      return void waiting.later.push(message)
    }
    switch (message.type) {
      case 'remote_task_envelope':
        return this.onEnvelope(from, message)
      case 'remote_task_renewed':
        return this.attemptOf(from, message)?.leases?.answered(message.sequence)
      case 'remote_task_output_ack':
        return this.attemptOf(from, message)?.output.acknowledge(message.bytes)
      case 'remote_task_input':
        return this.attemptOf(from, message)?.input?.take(message)
      case 'remote_task_keys':
        return this.attemptOf(from, message)?.input?.type(message.keys)
      case 'remote_task_window':
        return this.attemptOf(from, message)?.resize({ ...message, isClosed: message.is_closed })
      case 'remote_task_result_ack':
        void this.attemptOf(from, message)?.handle({ type: 'acknowledged' })
        return
      case 'remote_task_bind':
        if (this.init.config.bindsTasks) void this.attemptOf(from, message)?.handle({ type: 'bound' })
        return
      case 'remote_task_cancel':
        return this.onCancel(from, message)
      case 'remote_task_ack':
      case 'remote_task_started':
      case 'remote_task_renew':
      case 'remote_task_output':
      case 'remote_task_input_read':
      case 'remote_task_result':
        return // for the submitter
    }
  }

  /** Accepts, defers or refuses a task offer. @param waited the offer's record, if it was deferred and is being handled a second time. */
  private onEnvelope(from: PeerId, envelope: TaskOfferEnvelope, waited?: OfferRecord): void {
    const known = this.attemptOf(from, envelope)
    if (known !== undefined) return void known.handle({ type: 'offered' })
    const finished = this.finished.get(keyOf(envelope))
    if (finished !== undefined) return this.answerFinished(from, envelope, finished)
    if (this.hasInvalidLeaseStart(envelope) && this.mayBeLeft(envelope)) return
    const refusal = this.refusal(from, envelope)
    if (refusal !== undefined) return this.refuse(from, envelope, refusal)
    const record = waited ?? this.recordOf(from, envelope)
    if (record === undefined) return this.refuse(from, envelope, 'cannot_start')
    const { functions, devices, reservations, limitBlockers } = this.init
    const call = record.work && functionCallOf(record.work)
    if (call !== undefined && !functions.names.includes(call.name))
      return this.refuse(from, envelope, 'function_not_registered')
    const noSandbox = call === undefined ? this.init.guestRefusal?.(from) : undefined
    if (noSandbox !== undefined) return this.refuse(from, envelope, noSandbox)
    if (waited === undefined && this.deferred.has(`${from} ${keyOf(envelope)}`)) return
    const mayWait = waited === undefined && this.deferred.size < LIMITS.waitingOffersMax
    // Wait for cores and for fresh GPU state, because the owner may have started using a GPU since the driver was last polled.
    const waits = mayWait ? [reservations.wait(record), devices.renewFor?.(record)] : []
    if (waits.some((one) => one !== undefined)) return void this.defer(envelope, record, Promise.all(waits))
    const lack =
      findLimitBlockers(record.resources, limitBlockers)[0] ??
      (this.isFullFor(record) || this.init.restarting?.admit(record) === false
        ? 'worker_full'
        : reservations.take(record))
    if (lack === undefined) return void this.adopt(record).handle({ type: 'offered' })
    reservations.giveBack(executionIdOf(record))
    this.refuse(from, envelope, lack)
  }

  /** Decodes an offer. Returns `undefined` if it is unreadable. It is then refused so the submitter can try another node. */
  private recordOf(from: PeerId, envelope: TaskOfferEnvelope): OfferRecord | undefined {
    const { clock, logger } = this.init
    try {
      return parseOfferEnvelope(envelope, from, clock.now())
    } catch (thrown) {
      if (!(thrown instanceof CodedError)) throw thrown
      logger.warn({ peer: from, err: thrown }, 'an offered task cannot be read and was ignored')
      return undefined
    }
  }

  private isFullFor({ resources }: OfferRecord): boolean {
    const { count } = this.init.reservations
    return resources?.cores === undefined
      ? this.running - count >= LIMITS.workerTasksMax
      : count >= LIMITS.workerReservationsMax
  }

  private async defer(
    envelope: TaskOfferEnvelope,
    record: OfferRecord,
    waits: Promise<unknown>,
  ): Promise<void> {
    const { submitter, resources } = record
    const key = `${submitter} ${keyOf(envelope)}`
    const execution = executionIdOf(record)
    const later: TaskMessage[] = []
    this.deferred.set(key, { execution, later })
    await waits
    const timeoutMs = this.deferred.get(key)?.timeoutMs
    const current =
      timeoutMs && record.work ? { ...record, work: withTimeout(record.work, timeoutMs) } : record
    this.deferred.delete(key)
    if (this.stage === 'stopped') return
    const isCancelled = later.some(({ type }) => type === 'remote_task_cancel')
    if (isCancelled && reservationOf(resources) !== undefined)
      this.refuse(submitter, envelope, 'cancelled_by_user')
    else this.onEnvelope(submitter, envelope, current)
    if (this.attemptOf(submitter, envelope) === undefined) this.init.reservations.giveBack(execution)
    for (const message of later) this.receive(submitter, message)
  }

  private giveBack(record: OfferRecord): void {
    this.init.reservations.giveBack(executionIdOf(record))
  }

  private refuse(from: PeerId, envelope: TaskOfferEnvelope, reason: Reason): void {
    this.init.logger.info({ peer: from, task: envelope.task_id, reason }, 'an offered task was refused')
    const { task_id: taskId, exec_lease_id: leaseId } = envelope
    this.init.events.offerRefused({ submitter: from, taskId, leaseId }, reason)
    this.sendRefusal(from, envelope, reason)
    // Remember the refusal: the submitter will release the lease, so a duplicate of this offer must not start.
    if (isOfOneGeneration(envelope))
      this.finished.add(keyOf(envelope), { at: this.init.clock.wall(), mayBeLeft: false })
  }

  /** Refuses a message about a finished attempt. Stays silent if processes may remain, because a refusal promises that nothing is running. */
  private answerFinished(to: PeerId, message: TaskMessage, { mayBeLeft }: { mayBeLeft: boolean }): void {
    if (!mayBeLeft) this.sendRefusal(to, message, 'lease_expired')
  }

  private sendRefusal(to: PeerId, message: TaskMessage, detail: Reason): void {
    this.init.link.send(to, {
      type: 'remote_task_ack',
      ...copyAttemptIdFields(message),
      accepted: false,
      detail,
    })
  }

  private refusal(from: PeerId, envelope: TaskOfferEnvelope): Reason | undefined {
    const remote = from !== this.init.transport.self
    const { exec_lease_id: leaseId } = envelope
    if (envelope.populi_scope_id !== this.init.scope) return 'wrong_scope'
    if (this.init.config.runsNoCommands) return 'worker_runs_no_commands'
    const blocker = findNewWorkBlocker(this.init.adminState())
    if (blocker !== undefined) return blocker
    // Read for each offer, because the owner can stop lending at any time (promise P7).
    const { lends } = this.init.config.remote
    if (remote && !lends) return 'worker_refuses_remote'
    if (remote && !this.isLeasedEnough(envelope)) return 'lease_unavailable'
    if (isOfOneGeneration(envelope) && this.hasInvalidLeaseStart(envelope)) return 'lease_expired'
    // A lease allows only one attempt, so refuse an offer that reuses an attempt's key or lease.
    if (this.attemptTable.get(keyOf(envelope)) !== undefined) return 'lease_expired'
    if (leaseId !== undefined && this.attemptTable.underLease(leaseId) !== undefined) return 'lease_expired'
    // Refuse an unleased offer that reuses another submitter's execution id, which would give access to that execution's folder and GPUs.
    if (remote && leaseId === undefined && this.isExecutionTaken(from, envelope)) return 'attempt_running'
    // Bound tasks have no lease, so a submitter with a restored journal could offer the same task twice.
    if (this.runningFor(from).includes(envelope.task_id)) return 'attempt_running'
    if (envelope.deadline_in_ms === 0) return 'timed_out'
    return this.stage === 'running' ? undefined : 'worker_full'
  }

  private mayPrepareFor(from: PeerId): boolean {
    const { config, adminState, transport, guestRefusal } = this.init
    if (this.stage !== 'running' || config.runsNoCommands || findNewWorkBlocker(adminState())) return false
    return from === transport.self || (config.remote.lends && guestRefusal?.(from) === undefined)
  }

  private isExecutionTaken(from: PeerId, envelope: TaskOfferEnvelope): boolean {
    const id = executionIdOf({ taskId: envelope.task_id, ...readAttemptName(envelope) })
    return [...this.attemptTable.live].some(
      ({ task }) => task.submitter !== from && executionIdOf(task.record) === id,
    )
  }

  private isLeasedEnough({
    bound,
    exec_lease_id: leaseId,
    attempt_serial: serial,
  }: TaskOfferEnvelope): boolean {
    if (bound !== true) return leaseId !== undefined
    return this.init.config.bindsTasks && (leaseId ?? serial) !== undefined
  }

  /** Whether the offer predates this node's restart, or its lease starts at a time that this node's clock has not reached. */
  private hasInvalidLeaseStart({ lease_start: start }: TaskOfferEnvelope): boolean {
    return start?.life !== this.init.life || start.clockMs > this.init.clock.now()
  }

  /** Whether an attempt without a journal record may still be running from before the restart. If so, a refusal would falsely say that it is not. */
  private mayBeLeft(message: TaskOfferEnvelope | CancelMessage): boolean {
    const id = executionIdOf({ taskId: message.task_id, ...readAttemptName(message) })
    return this.unterminated.some(({ executionId }) => executionId === id || isFunctionHost(executionId))
  }

  /** Cancelling an unknown attempt records it as ended before it began (`offered-task.ts`). A finished attempt is answered as for a repeated offer. */
  private onCancel(from: PeerId, cancel: CancelMessage): void {
    const givenUp = GIVEN_UP.get(cancel.reason)
    const known = this.attemptOf(from, cancel)
    if (known !== undefined && cancel.interrupt === true) return void known.handle({ type: 'interrupt' })
    if (known !== undefined) return void known.stop(givenUp ?? 'cancelled')
    // A `given-up` cancel needs no answer. A `superseded` one does, because the submitter of a revoked attempt waits for it.
    if (givenUp === 'given-up' || this.stage !== 'running') return
    const { exec_lease_id: leaseId } = cancel
    const isTaken = this.attemptTable.get(keyOf(cancel)) !== undefined
    if (isTaken || (leaseId !== undefined && this.attemptTable.underLease(leaseId) !== undefined)) return
    const finished = this.finished.get(keyOf(cancel))
    if (finished !== undefined) return this.answerFinished(from, cancel, finished)
    if (this.mayBeLeft(cancel)) return
    void this.adopt(buildCancelledOfferRecord(cancel, from)).stop('cancelled')
  }

  private adopt(record: OfferRecord, hasSpool = false): WorkerAttempt {
    this.freeSpace()
    const task = new OfferedTask(record, () => ++this.lastEndNumber, this.init.explainInterruption)
    const attempt = new WorkerAttempt(this.context, task, hasSpool)
    this.attemptTable.add(attempt)
    this.startTicks()
    return attempt
  }

  /** Finds the attempt that a message refers to, but only if the sender is its submitter. No other node may control it. */
  private attemptOf(from: PeerId, message: TaskMessage): WorkerAttempt | undefined {
    const attempt = this.attemptTable.get(keyOf(message))
    return attempt?.task.submitter === from ? attempt : undefined
  }

  /**
   * Removes the oldest results that no submitter has fetched. A submitter that returns later offers the task again, is
   * refused, and runs it elsewhere.
   */
  private freeSpace(): void {
    const [oldest] = this.attemptTable.ended
    if (oldest === undefined || this.attemptTable.ended.size < LIMITS.endedOffersKeptMax) return
    const { record } = oldest.task
    this.init.logger.warn({ task: record.taskId }, 'a result that no submitter fetched was deleted')
    this.init.events.resultGivenUp(record)
    this.attemptTable.remove(oldest)
    void oldest.handle({ type: 'acknowledged' })
  }

  private forget(attempt: WorkerAttempt): void {
    this.attemptTable.remove(attempt)
    this.giveBack(attempt.task.record)
    const mayBeLeft = attempt.task.record.mayBeLeft === true
    this.finished.add(attempt.key, { at: this.init.clock.wall(), mayBeLeft })
    // The next tick flushes the attempt's final journal record to disk.
    this.startTicks()
  }
}

/** Whether the attempt may have processes left from before the restart. For a function call, any surviving host counts, as its call is unknown. */
function isLeft(record: OfferRecord, unterminated: readonly LeftoverExecution[]): boolean {
  const isCall = record.work !== undefined && functionCallOf(record.work) !== undefined
  return unterminated.some(({ executionId }) =>
    isCall ? isFunctionHost(executionId) : executionId === executionIdOf(record),
  )
}

/** Whether the offer has a lease or serial number. Such an offer becomes invalid when this node restarts. */
const isOfOneGeneration = ({ exec_lease_id: leaseId, attempt_serial: serial }: TaskOfferEnvelope): boolean =>
  (leaseId ?? serial) !== undefined

function keyOf(message: TaskMessage): string {
  return attemptKey(message.idempotency_key, readAttemptName(message))
}
