/** Manages all tasks submitted to this node: creates them, keeps the journal, and routes messages, connection changes and lease events to them. */

import {
  CodedError,
  type LeaseId,
  LIMITS,
  type PeerId,
  type Random,
  reservationOf,
  resourcesSchema,
  type ScopeKey,
  serverKeyOf,
  type TaskId,
  toCodedError,
} from '../../base/index.ts'
import { SerialQueue } from '../../os/index.ts'
import { withGpuDefaults } from '../../queue/index.ts'
import {
  buildTaskRowDeletions,
  copyAttemptIdFields,
  decodeJournalTasks,
  hasTerminal,
  isGroupRankWork,
  isPastPlacement,
  isReplacedByNewerTask,
  minJournalledOutputEnd,
  newTaskRecord,
  newTraceparent,
  parseTraceId,
  readTaskPriority,
  runsInSessionOrder,
  SubmittedTask,
  serializedWorkBytes,
  type TaskMessage,
  type TaskRecord,
  type Work,
} from '../../task/index.ts'
import type { RunRequest } from '../control/views/task-view.ts'
import type { RoleChecker } from '../roles/role-checker.ts'
import { TaskArrayDriver } from './array-members.ts'
import { followDependency, listAwaitedTasks } from './dependencies.ts'
import { EndedTasks } from './ended-tasks.ts'
import { createRankOutputReader } from './group-output.ts'
import { buildGroupTaskFields } from './group-request.ts'
import { runGroupRounds } from './group-round.ts'
import { lateOutputLogKey } from './late-output.ts'
import { LeaseReleaseBatcher } from './lease-returns.ts'
import { ArrayMemberOutput, hasMemberOutput, parseArrayIdFromLogKey } from './member-output.ts'
import { buildBatchTaskFields, type NewTask } from './new-task.ts'
import { isReplaceable } from './repeated-task.ts'
import { Submission, type SubmissionContext } from './submission.ts'
import { PEER_CONNECT_GRACE_MS } from './submitter-context.ts'
import type { TaskIdGenerator } from './task-ids.ts'
import { isBackgroundPool, type TaskPool, TaskPools } from './task-pools.ts'
import type { RunEventListener } from './task-reader.ts'
import { buildTaskWork, checkFunctionResources, checkWorkSize } from './task-work.ts'

/** Key prefix of logs copied from other machines. The feature that copies them also removes them. */
export const COPIED_LOG_PREFIX = 'copy-'

interface SubmitterInit extends Omit<SubmissionContext, 'returns' | 'ended' | 'tasks' | 'isStopped'> {
  readonly taskIds: TaskIdGenerator
  readonly random: Random
  /** How long to wait before a lease with this TTL has certainly expired, allowing for clock drift (see `expirySpanMs`). */
  readonly spanMs: (ttlMs: number) => number
  readonly rights: Pick<RoleChecker, 'role'>
  readonly onEnded?: (id: TaskId) => void
  readonly onForgotten?: (records: readonly TaskRecord[]) => Promise<unknown>
}

const lateLogsOf = ({ taskId, earlier = [] }: TaskRecord): readonly string[] =>
  earlier.map((attempt) => lateOutputLogKey(taskId, attempt))

export class Submitter {
  private readonly init: SubmitterInit
  private readonly context: SubmissionContext
  private readonly submissions = new Map<TaskId, Submission>()
  /** Unfinished tasks, in the order of their creation. */
  private readonly open = new Map<TaskId, Submission>()
  private readonly over = new EndedTasks((id) => this.get(id))
  /** Keyed by idempotency key, which is how messages identify a task. */
  private readonly byKey = new Map<string, Submission>()
  /** The drivers of unfinished arrays. */
  private readonly arrays = new Map<TaskId, TaskArrayDriver>()
  readonly pools: TaskPools
  readonly memberOutput: ArrayMemberOutput
  private readonly outputMoves = new SerialQueue()
  /** The total size of the commands of all retained tasks, finished or not. */
  private commandBytes = 0
  /** Counts late results that were refused for tasks no longer in the journal, so that `refusedResults` never decreases. */
  private refusedBefore = 0
  private stage: 'running' | 'stopping' | 'stopped' = 'running'

  constructor(init: SubmitterInit) {
    this.init = init
    this.pools = new TaskPools(init.identity.nodeId)
    this.memberOutput = new ArrayMemberOutput(init.outputs, init.scheduler, (id) => this.get(id))
    this.context = {
      ...init,
      returns: new LeaseReleaseBatcher(init.scheduler),
      ended: (submission) => this.ended(submission),
      tasks: this,
      isStopped: () => this.stage === 'stopped',
    }
    init.link.onMessage((from, message) => this.receive(from, message))
    init.transport.onPeer(({ type, peer }) => {
      for (const submission of this.open.values())
        submission.handle({ type: type === 'connected' ? 'peer-connected' : 'peer-lost', peer })
    })
  }

  /** Loads the journal and continues with every task that was unfinished when the node stopped. */
  async start(): Promise<void> {
    const { journal, outputs, logger } = this.init
    const unreadable: string[] = []
    const records = decodeJournalTasks(await journal.load(), (taskId, { message }) => {
      unreadable.push(taskId)
      logger.error(
        { taskId, reason: message },
        'a saved task cannot be read; it stays in the journal with its output',
      )
    })
    records.sort((a, b) => (a.endedUnixMs ?? a.createdUnixMs) - (b.endedUnixMs ?? b.createdUnixMs))
    const logs = new Set((await outputs.keys()).filter((key) => !key.startsWith(COPIED_LOG_PREFIX)))
    for (const key of logs) if (unreadable.includes(key.replace(/-.*/, ''))) logs.delete(key)
    this.init.rollCall.start(records.filter(({ endedUnixMs }) => endedUnixMs === undefined))
    const waitingOutputEnds = new Map<Submission, number>()
    for (const record of records) {
      for (const key of lateLogsOf(record)) logs.delete(key)
      const submission = this.adopt(record, undefined)
      const known = minJournalledOutputEnd(record)
      const hasOutput = logs.delete(record.taskId) || known > 0
      const outputEnd = hasOutput ? await submission.output.recover(known) : 0
      if (submission.isEnded) continue
      if (isPastPlacement(record)) submission.handle({ type: 'recovered', outputEnd })
      else waitingOutputEnds.set(submission, outputEnd)
      // Give the user time to reattach to the terminal.
      if (hasTerminal(record.work)) submission.endUnseen()
    }
    for (const key of logs) if (this.submissions.has(parseArrayIdFromLogKey(key) as TaskId)) logs.delete(key)
    // The node may have stopped between writing a successor and the end of the task that it replaces.
    for (const { taskId, replaces } of records) if (replaces) this.makeWayForSuccessor(replaces, taskId)
    // Waiting tasks are placed in the order in which they resume, and a GPU may have become free meanwhile.
    const byPriority = this.unfinished().toSorted(
      (one, other) => readTaskPriority(other.task.record) - readTaskPriority(one.task.record),
    )
    for (const submission of byPriority) {
      const outputEnd = waitingOutputEnds.get(submission)
      if (outputEnd !== undefined) submission.handle({ type: 'recovered', outputEnd })
      this.awaitOthers(submission, PEER_CONNECT_GRACE_MS)
    }
    if (this.open.size > 0) this.init.binder.watch()
    await Promise.all([...logs].map((key) => outputs.remove(key)))
  }

  /**
   * Submits a command for this node's owner. A reader gets all states, the output and the result, and the output flows
   * no faster than the reader takes it.
   * @throws CodedError `task.too_many`, `task.too_large`, `input.invalid`, `node.stopping`.
   */
  submit(request: RunRequest, reader?: RunEventListener): Submission {
    const { on, demand = {}, attached = true, fallback = 'local', traceparent, deadlineUnixMs } = request
    const { name, names, folder, mayBind, typedOn, model } = request
    this.checkSessionGpus(request)
    const inherited = request.replaces && this.describeSuccessor(request.replaces, request.after)
    const work = buildTaskWork(request)
    const batch = buildBatchTaskFields(request)
    const replaced = this.listServersWithKey(serverKeyOf(demand.resources))
    const after = [
      ...(batch.after ?? []),
      ...replaced.map(({ task }) => ({ taskId: task.taskId, anyEnd: true })),
    ]
    const task = { work, name, on, demand, attached, fallback, mayBind, traceparent, deadlineUnixMs, names }
    const submission = this.submitWork(
      {
        ...task,
        ...(typedOn ? { typedOn } : request.keeper && { keeper: 'here' as const }),
        ...(model && { model }),
        ...(request.datasets && { datasets: request.datasets }),
        ...batch,
        ...inherited,
        ...(replaced.length > 0 && { after }),
        ...buildGroupTaskFields(request),
        folder: folder && {
          path: folder.path,
          deletes: folder.deletes,
          keep: folder.keep,
          ...(folder.snapshot && { snapshot: folder.snapshot }),
          ...(folder.followsEdits && { followsChanges: true }),
          ...(folder.head && { head: true }),
          also: [...folder.also, ...(folder.alsoIfThere ?? [])],
          ...request.folderSeen,
        },
      },
      reader,
    )
    // A server stops only when its successor is on disk.
    for (const older of replaced)
      void submission.accepted.then(() =>
        older.handle({ type: 'cancel-requested', replacedBy: submission.task.taskId }),
      )
    return submission
  }

  /** @throws CodedError `task.no_retry` */
  private describeSuccessor(
    replaces: TaskId,
    after: RunRequest['after'],
  ): Pick<NewTask, 'replaces' | 'placeUnixMs' | 'isHeld'> {
    const { record } = this.find(replaces).task
    if (!isReplaceable(record, this))
      throw new CodedError('task.no_retry', { taskId: replaces, why: 'it has begun or ended meanwhile' })
    const circular = after?.find(({ taskId }) => listAwaitedTasks(taskId, this).has(replaces))
    if (circular !== undefined) {
      const why = `it would wait for itself with \`--after ${circular.taskId}\``
      throw new CodedError('task.no_retry', { taskId: replaces, why })
    }
    return {
      replaces,
      placeUnixMs: record.placeUnixMs ?? record.createdUnixMs,
      ...(record.isHeld && { isHeld: true }),
    }
  }

  /** Ends a waiting task at once, with its members, so that none is placed beside its successor. */
  private makeWayForSuccessor(replaced: TaskId, successor: TaskId): void {
    const old = this.open.get(replaced)
    if (old === undefined || old.task.record.successor !== undefined) return
    old.handle({ type: 'succeeded-by', successor })
    for (const member of this.membersOf(replaced))
      member.handle({ type: 'cancel-requested', replacedBy: successor })
  }

  /** The unfinished tasks of a server. */
  listServersWithKey(key: string | undefined): readonly Submission[] {
    return key === undefined
      ? []
      : this.unfinished().filter(({ task }) => serverKeyOf(task.record.demand.resources) === key)
  }

  /** Enforces the GPU quota of a session. Queued tasks count too, because they start without another check. */
  private checkSessionGpus({ sessionGpus, demand = {} }: RunRequest): void {
    if (sessionGpus === undefined) return
    const { prefix, max } = sessionGpus
    const gpusOf = ({ resources = {} }: TaskRecord['demand']): number =>
      resourcesSchema.parse(resources).gpus ?? 0
    const used = this.unfinished()
      .map(({ task }) => task.record)
      .filter((one) => one.partOf === undefined && one.demand.session?.startsWith(prefix))
      .reduce((sum, one) => sum + gpusOf(one.demand), 0)
    const asked = gpusOf(demand)
    if (asked > 0 && used + asked > max) throw new CodedError('agent.too_many_gpus', { max, used, asked })
  }

  /** @throws as `submit`. */
  submitWork({ names, ...task }: NewTask, reader?: RunEventListener): Submission {
    if (this.stage !== 'running') throw new CodedError('node.stopping')
    for (const { taskId } of task.after ?? []) this.find(taskId)
    const pool = this.pools.choose(task, reader !== undefined)
    this.pools.checkLimit(pool)
    const isAwaiting = task.array !== undefined || task.after !== undefined
    checkWorkSize(task.work)
    checkFunctionResources(task.work, task.demand)
    this.freeSpaceFor(task.work, pool)
    const { taskIds, identity, clock, random, queue } = this.init
    const asked = newTaskRecord({
      ...task,
      taskId: names?.taskId ?? taskIds.newTaskId(),
      idempotencyKey: names?.idempotencyKey ?? taskIds.newIdempotencyKey(),
      scope: identity.scopeId,
      ...(task.traceparent && parseTraceId(task.traceparent)
        ? { traceparent: task.traceparent, continuesTrace: true }
        : { traceparent: newTraceparent(random) }),
      createdUnixMs: clock.wall(),
    })
    // Array members and ranks inherit the GPU kind of their array or group.
    const record =
      isOfArray(task) || isGroupRankWork(task.work) ? asked : withGpuDefaults(queue.view(), asked)
    if (runsInSessionOrder(record)) this.makeWayFor(record)
    const submission = this.adopt(record, reader)
    submission.handle({ type: 'submitted' })
    if (record.replaces) this.makeWayForSuccessor(record.replaces, record.taskId)
    if (isAwaiting || task.group !== undefined)
      void submission.accepted.then(() => this.awaitOthers(submission))
    return submission
  }

  get isStopping(): boolean {
    return this.stage !== 'running'
  }

  records(): readonly TaskRecord[] {
    return Array.from(this.submissions.values(), ({ task }) => task.record)
  }

  get(id: TaskId): Submission | undefined {
    return this.submissions.get(id)
  }

  all(): readonly Submission[] {
    return [...this.submissions.values()]
  }

  /** Those members of an array or group that are still in the journal. */
  membersOf(id: TaskId): readonly Submission[] {
    return this.all().filter(({ task }) => task.record.partOf === id)
  }

  /** @throws CodedError `task.unknown` */
  find(id: TaskId): Submission {
    const submission = this.submissions.get(id)
    if (submission === undefined) throw new CodedError('task.unknown', { taskId: id })
    return submission
  }

  /** The number of late results refused, including those of tasks dropped from the journal. */
  get refusedResults(): number {
    const known = this.records().map(({ refusedResults }) => refusedResults)
    return known.reduce((sum, count) => sum + count, this.refusedBefore)
  }

  /** Returns the unfinished tasks, oldest first. */
  unfinished(): readonly Submission[] {
    return [...this.open.values()]
  }

  /** The overbooking factor for the members of a running array (see `PlacementTask.overbooking`). */
  overbookingOf(array: TaskId): number | undefined {
    return this.arrays.get(array)?.overbooking
  }

  /** The machines that an array avoids, each with its failures in a row. */
  listAvoidedBy(array: TaskId): ReadonlyMap<PeerId, number> {
    return this.arrays.get(array)?.avoided ?? new Map()
  }

  describeAvoidedBy(array: TaskId): string {
    return this.arrays.get(array)?.describeAvoided() ?? ''
  }

  get unfinishedCount(): number {
    return this.open.size
  }

  /** The nodes that execute tasks of this node. */
  workers(): Iterable<PeerId> {
    return this.unfinished().flatMap(({ task }) => task.record.attempt?.peer ?? [])
  }

  leaseEnded(key: ScopeKey, leaseId: LeaseId, how: 'released' | 'expired' | 'forced'): void {
    this.openWith(key)?.leaseEnded(leaseId, how)
  }

  leaseRevoked(key: ScopeKey, leaseId: LeaseId): void {
    this.openWith(key)?.handle({ type: 'lease-revoked', leaseId, isForced: false })
  }

  private openWith(key: ScopeKey): Submission | undefined {
    return this.open.get(key.slice('task:'.length) as TaskId)
  }

  /** Whether `key` belongs to a local task that was never offered to a worker, so that no lease for it has been used. */
  isNew(key: ScopeKey): boolean {
    return this.openWith(key)?.task.record.attempts === 0
  }

  /** Treats every task lease that `isMissing` selects as expired. Used when leases are known to have ended, but not how. */
  leasesMissing(isMissing: (leaseId: LeaseId) => boolean): void {
    for (const submission of this.open.values()) {
      const leaseId = submission.task.record.attempt?.leaseId
      if (leaseId !== undefined && isMissing(leaseId)) submission.leaseEnded(leaseId, 'expired')
    }
  }

  /**
   * Attached tasks end with their submitter. Detached tasks are bound and go on, and this node continues them after its restart.
   * Resolves when all attached tasks have ended, or have been asked to and `timeout` has passed. Afterwards, tasks handle no more
   * events.
   */
  async stop(timeout: Promise<void>): Promise<void> {
    this.stage = 'stopping'
    const attached = this.unfinished().filter(({ task }) => task.record.attached)
    for (const submission of attached) submission.cancel()
    const ends = attached.map(({ ended }) => ended)
    await Promise.race([Promise.all([this.init.binder.bindAll(), ...ends]), timeout])
    // Commands show a change before it is written, so a restart would take back what the user has seen.
    await Promise.race([Promise.all(this.all().map((one) => one.written())), timeout])
    this.stage = 'stopped'
    this.context.returns.flush()
  }

  /**
   * Removes ended tasks early to free space for a new task.
   * @throws CodedError `task.too_large` when unfinished tasks use up the space.
   */
  private freeSpaceFor(work: Work, pool: TaskPool): void {
    const limit = LIMITS.commandsKeptBytesMax + (isBackgroundPool(pool) ? 0 : LIMITS.foregroundCommandsBytes)
    const max = LIMITS.commandsKeptBytesMax - serializedWorkBytes(work)
    while (this.commandBytes > max) {
      const oldest = this.over.takeOldest()
      if (oldest.length === 0) break
      this.forget(oldest)
    }
    const what = 'the task, together with the other unfinished tasks,'
    const got = this.commandBytes + serializedWorkBytes(work)
    if (got > limit) throw new CodedError('task.too_large', { what, got, max: limit })
  }

  /** Cancels the tasks that `newer` replaces. @throws CodedError `task.no_session` */
  private makeWayFor(newer: TaskRecord): void {
    const { session, queue } = newer.demand
    if (session === undefined) throw new CodedError('task.no_session', { mode: `${queue}` })
    for (const older of this.unfinished())
      if (isReplacedByNewerTask(older.task.record, newer))
        older.handle({ type: 'cancel-requested', replacedBy: newer.taskId })
  }

  /** Starts watching the task's dependencies and driving its array or group. @param settlingMs the delay after a restart, while peers connect. */
  private awaitOthers(submission: Submission, settlingMs = 0): void {
    const { after = [], array, group } = submission.task.record
    for (const one of after) void followDependency(this.context, submission, one)
    if (group !== undefined)
      runGroupRounds(this.context, submission, settlingMs > 0).catch((thrown: unknown) =>
        this.init.fatal(toCodedError(thrown)),
      )
    if (array === undefined) return
    const { taskId } = submission.task
    const members = new TaskArrayDriver(this.context, submission)
    this.arrays.set(taskId, members)
    const known = this.records().flatMap((one) => (one.partOf === taskId ? one.taskId : []))
    this.init.scheduler.after(
      settlingMs,
      () => void members.drive(known).then(() => this.arrays.delete(taskId)),
    )
  }

  private adopt(record: TaskRecord, reader: RunEventListener | undefined): Submission {
    const { identity, config, spanMs, rights } = this.init
    const runsNothing = rights.role === 'submitter' || config.runsNoCommands === true
    const self = { peer: identity.peerId, nodeId: identity.nodeId, sharesTasks: !config.hasPrivateTasks }
    const submission = new Submission(
      this.context,
      new SubmittedTask({ ...self, spanMs, runsNothing }, record),
      reader ?? createRankOutputReader(record, (id) => this.get(id)),
    )
    this.submissions.set(record.taskId, submission)
    this.commandBytes += serializedWorkBytes(record.work)
    this.byKey.set(record.idempotencyKey, submission)
    if (submission.isEnded) this.over.add(submission)
    else this.open.set(record.taskId, submission)
    if (!submission.isEnded) this.pools.add(record.taskId, this.pools.choose(record, reader !== undefined))
    return submission
  }

  private receive(from: PeerId, message: TaskMessage): void {
    const submission = this.byKey.get(message.idempotency_key)
    if (submission === undefined) return this.stage === 'stopped' ? undefined : this.dismiss(from, message)
    const { taskId, attempt } = submission.task.record
    // Ignore renewals of a bound attempt until the roll call settles, so a duplicate of this node cannot keep the attempt alive. The worker retries.
    const isOnlyLease = message.type === 'remote_task_renew' && attempt?.bound !== undefined
    if (!isOnlyLease || this.init.rollCall.isSettled(taskId))
      submission.handle({ type: 'message', from, message })
  }

  /** Answers a message about a task that is no longer in the journal, so that the worker stops and discards it too. */
  private dismiss(from: PeerId, message: TaskMessage): void {
    const attempt = copyAttemptIdFields(message)
    if (message.type === 'remote_task_result') {
      this.init.link.send(from, { type: 'remote_task_result_ack', ...attempt })
    } else if (
      message.type === 'remote_task_started' ||
      message.type === 'remote_task_renew' ||
      message.type === 'remote_task_output'
    ) {
      this.init.link.send(from, {
        type: 'remote_task_cancel',
        ...attempt,
        task_id: 1,
        reason: 'unknown_task',
      })
    }
  }

  private ended(submission: Submission): void {
    this.open.delete(submission.task.taskId)
    this.over.add(submission)
    const { record } = submission.task
    this.pools.delete(record.taskId)
    if (reservationOf(record.demand.resources) !== undefined) this.init.queue.changed()
    this.init.onEnded?.(record.taskId)
    this.forget(this.over.takeSurplus(record))
  }

  /** Drops ended tasks. An array member is dropped only after its output is copied to its array. */
  private forget(oldest: readonly Submission[]): void {
    for (const { task } of oldest) this.commandBytes -= serializedWorkBytes(task.record.work)
    const kept = oldest.filter(({ task: { record } }) => isOfArray(record) && hasMemberOutput(record))
    this.drop(oldest.filter((one) => !kept.includes(one)))
    if (kept.length === 0) return
    void this.outputMoves.run(async () => {
      await this.memberOutput
        .keep(kept)
        .catch((err: unknown) =>
          this.init.logger.warn({ err }, 'the output of old members could not be kept'),
        )
      if (this.stage !== 'stopped') this.drop(kept)
    })
  }

  private drop(submissions: readonly Submission[]): void {
    if (submissions.length === 0) return
    const records = submissions.map(({ task }) => task.record)
    const { journal, outputs, logger, onForgotten } = this.init
    const saved = onForgotten?.(records)
    for (const { taskId, refusedResults, idempotencyKey } of records) {
      this.submissions.delete(taskId)
      this.refusedBefore += refusedResults
      this.byKey.delete(idempotencyKey)
    }
    const remove = (record: TaskRecord): readonly Promise<void>[] => [
      ...[record.taskId, ...lateLogsOf(record)].map((key) => outputs.remove(key)),
      ...(record.array ? [this.memberOutput.remove(record.taskId)] : []),
    ]
    Promise.resolve(saved)
      .then(async () => {
        if (this.stage === 'stopped') return
        await journal.write(records.flatMap(buildTaskRowDeletions))
        await Promise.all(records.flatMap(remove))
      })
      .catch((error: unknown) =>
        logger.warn({ err: error }, 'old tasks could not be deleted from the journal'),
      )
  }
}

const isOfArray = ({ partOf, work }: Pick<NewTask, 'partOf' | 'work'>): boolean =>
  partOf !== undefined && !isGroupRankWork(work)
