/**
 * Creates the members of a task array and reports their results to the array (`task/task-array.ts`). Without `--at-once`, members are
 * created until one has to wait. Like any task, the waiting member shows why it waits, queues at the workers and wakes machines.
 */

import {
  LIMITS,
  listLeftFileNotices,
  NAMED_MAX,
  type NodeId,
  type Notice,
  notice,
  type PeerId,
  reservationOf,
  type TaskId,
  toCodedError,
} from '../../base/index.ts'
import {
  type ArrayReservationMode,
  asFiller,
  chooseArrayReservationMode,
  chooseMemberCoreShare,
  countCoresFor,
  hasOtherReservations,
  SMALL_MESH_ARRAY_CONCURRENCY,
} from '../../queue/index.ts'
import type { SubmitterEvent } from '../../task/index.ts'
import {
  arrayMemberPosition,
  deriveMemberTaskId,
  findPreemptedFiles,
  hasMembersToCreate,
  hasReachedMaxFailures,
  isArrayRunning,
  isDownloadExpected,
  isPastPlacement,
  isTaskOnHold,
  listSharedAttempts,
  pickAdvice,
  suggestMinVramMib,
  type TaskRecord,
  uploadedFolderOf,
} from '../../task/index.ts'
import type { TaskView } from '../control/views/task-view.ts'
import { sleep } from '../transport/ports.ts'
import { describeTaskState } from './explaining.ts'
import { MemberFailures } from './member-failures.ts'
import { buildArrayMemberTask } from './member-task.ts'
import type { Submission, SubmissionContext } from './submission.ts'

/** The retry interval for creating an array member while the node is at its limit of unfinished tasks. */
const SPACE_AGAIN_MS = 1000
/** The weight of the newest sample in the moving average of how long an array member occupies its core. */
const NEWEST_WEIGHT = 0.2

export class TaskArrayDriver {
  private readonly context: SubmissionContext
  private readonly array: Submission
  private readonly members = new Set<Submission>()
  private readonly failures = new MemberFailures()
  private readonly namedCauses = new Map<string, readonly Notice[]>()
  private readonly names = new Map<PeerId, NodeId>()
  private isMaking = false
  private awaited: Submission | undefined
  private pace: { readonly meanMs: number; readonly lastEndAt: number } | undefined

  constructor(context: SubmissionContext, array: Submission) {
    this.context = context
    this.array = array
  }

  /** The overbooking factor for short array members (see `PlacementTask.overbooking`). */
  get overbooking(): number | undefined {
    const { pace, record } = this
    // Members that were offered ahead would start although a limit has been reached.
    const limit = record.array?.atOnce ?? record.array?.maxFailures
    if (pace === undefined || limit !== undefined || (record.folder !== undefined && mayTakeTurns(record)))
      return undefined
    const meanMs = Math.max(
      1,
      pace.meanMs,
      this.context.scheduler.now() - pace.lastEndAt - LIMITS.membersAheadMsMax,
    )
    const most = record.folder === undefined ? LIMITS.membersAheadMax : LIMITS.membersWithFilesAheadMax
    const ahead = Math.min(most, Math.floor(LIMITS.membersAheadMsMax / meanMs))
    return ahead === 0 ? undefined : 1 + ahead
  }

  get avoided(): ReadonlyMap<PeerId, number> {
    return this.failures.listAvoided(
      () =>
        [...this.members].flatMap(
          ({ task: { record } }) => (isPastPlacement(record) && record.attempt?.peer) || [],
        ),
      this.context.scheduler.now(),
    )
  }

  describeAvoided(): string {
    return Array.from(
      this.avoided,
      ([peer, count]) => `; it avoids ${this.names.get(peer)}, where ${count} members in a row have failed`,
    ).join('')
  }

  /** @param known the array members in the journal, which may be newer than the array's last saved record. */
  async drive(known: readonly TaskId[]): Promise<void> {
    const { array } = this
    const last = Math.max(-1, ...known.map((id) => arrayMemberPosition(array.task.taskId, id)))
    while (!array.isEnded && !isArrayRunning(this.record)) await array.nextChange()
    if (array.isEnded) return
    for (let next = this.record.array?.next ?? 0; next <= last; next++) array.handle({ type: 'member-made' })
    for (const position of this.record.array?.open ?? []) void this.make(position, this.kindOfNext())
    for (let isCancelled = false; !array.isEnded;) {
      const updates = array.nextChange()
      if (this.record.cancelRequested && !isCancelled)
        for (const member of this.members) member.cancel(this.record.cancelledBy)
      isCancelled = this.record.cancelRequested
      void this.fill()
      await updates
    }
  }

  private get record(): TaskRecord {
    return this.array.task.record
  }

  private async fill(): Promise<void> {
    const { array, context } = this
    if (this.isMaking) return
    this.isMaking = true
    while (
      (this.record.folder?.unfetched?.expected ?? 0) >= LIMITS.undownloadedMembersMax &&
      hasMembersToCreate(this.record, context.clock.wall()) &&
      !context.isStopped()
    )
      await sleep(context.scheduler, SPACE_AGAIN_MS)
    let kind: ArrayReservationMode | undefined
    while (
      !context.isStopped() &&
      hasMembersToCreate(this.record, context.clock.wall()) &&
      !this.hasWaitingMember()
    ) {
      const { open = [], next = 0, atOnce } = this.record.array ?? {}
      // Choose the reservation kind again after each folder scan, because the mesh may have changed during the scan.
      if (kind === undefined || this.record.folder?.followsChanges === true) kind = this.kindOfNext()
      const share = kind === 'asked' ? undefined : this.chooseCoreShare(kind)
      const isLimitedByWorkers =
        kind !== 'few' || (share !== undefined && [...this.members].every(({ task }) => task.record.isFiller))
      if (
        open.length >= (atOnce ?? (isLimitedByWorkers ? LIMITS.arrayAtOnceMax : SMALL_MESH_ARRAY_CONCURRENCY))
      )
        break
      array.handle({ type: 'member-made' })
      await this.make(next, kind, share)
    }
    this.isMaking = false
    if (this.record.array?.open.length === 0) array.handle({ type: 'members-checked' })
  }

  private kindOfNext(): ArrayReservationMode {
    return chooseArrayReservationMode(this.record, (member) =>
      countCoresFor(this.context.queue.view(), member),
    )
  }

  /**
   * On a small mesh, short members divide its cores among as many as may run, so that they too can wait at their worker. So do members
   * of which more fit on a GPU. Not beside other reservations, for which they would have to wait, and not in containers, which a share
   * would throttle.
   */
  private chooseCoreShare(kind: ArrayReservationMode): number | undefined {
    const { record, context } = this
    const { image, share_gpu } = record.demand.resources ?? {}
    const isShort = kind === 'few' && this.overbooking !== undefined
    if (!(isShort || share_gpu) || image !== undefined) return undefined
    const view = context.queue.view()
    if (hasOtherReservations(view, record.taskId)) return undefined
    const forGpus = chooseMemberCoreShare(view, record)
    if (kind !== 'few' || (!isShort && forGpus === undefined)) return forGpus
    const cores = countCoresFor(view, { ...asFiller(record), array: undefined })
    return Math.min(forGpus ?? 1, cores / SMALL_MESH_ARRAY_CONCURRENCY) || undefined
  }

  /** Whether an array member is held or waits for capacity. Members that wait for a retry or for a specific machine do not count. */
  private hasWaitingMember(): boolean {
    if (this.record.array?.atOnce !== undefined) return false
    for (const member of this.members) {
      const { record } = member.task
      const waitsAlone =
        isTaskOnHold(record) ||
        (record.enteredOn ?? record.returnsTo) !== undefined ||
        findPreemptedFiles(record)?.canMove === false
      if (isPastPlacement(record) || (waitsAlone && record.isHeld !== true)) continue
      if (this.awaited !== member) void this.fillAfter(member)
      return true
    }
    return false
  }

  private async fillAfter(member: Submission): Promise<void> {
    this.awaited = member
    await member.nextChange()
    if (this.awaited === member) this.awaited = undefined
    await this.fill()
  }

  /** Resolves when the array member exists or its creation has failed. */
  private async make(position: number, kind: ArrayReservationMode, share?: number): Promise<void> {
    const member = await this.memberAt(position, share ?? (kind === 'filler' ? 1 : undefined))
    if (member !== undefined) void this.follow(position, member)
  }

  private async follow(position: number, member: Submission | string): Promise<void> {
    if (typeof member === 'string') await sleep(this.context.scheduler, 0)
    else {
      this.members.add(member)
      if (this.record.cancelRequested && !member.task.record.cancelRequested)
        member.cancel(this.record.cancelledBy)
      void member.ended.then(() => this.recordEnd(member.task.record))
      await member.awaitResults()
      await member.awaitResultsFor({ type: 'array', submission: this.array })
      this.members.delete(member)
      this.recordDuration(member.task.record)
      this.warnIfRestartedInSharedCopy(member.task.record)
      this.warnOfLeftFiles(member.task.record)
      this.recordMissedPaths(member.task.record)
    }
    this.array.handle({ type: 'member-ended', position, ...endOf(member) })
    if (hasReachedMaxFailures(this.record.array))
      for (const other of this.members) if (!isPastPlacement(other.task.record)) other.cancel()
    await this.fill()
  }

  private recordEnd({ state, attempt, on }: TaskRecord): void {
    if (attempt === undefined || on !== undefined || state === 'cancelled') return
    this.names.set(attempt.peer, attempt.nodeId)
    this.failures.record(attempt.peer, state === 'completed', this.context.scheduler.now())
  }

  /** The first member with each cause speaks for the others. Outputs outside the folder differ, so it says that there are more. */
  private warnOfLeftFiles({ outcome, attempt, taskId, work }: TaskRecord): void {
    const all = listLeftFileNotices(
      outcome?.files?.stays ?? [],
      attempt?.nodeId ?? 'the worker',
      taskId,
      uploadedFolderOf(work)?.inside,
    )
    for (const [because, some] of Map.groupBy(all, (one) => one.because)) {
      const named = this.namedCauses.get(because)
      const own = some.slice(0, NAMED_MAX).map(({ code, text }) => ({ code, text }))
      if (named === undefined) this.namedCauses.set(because, own)
      const isNew = ({ text }: Notice): boolean => !(named ?? own).some((one) => one.text === text)
      const more = because === 'elsewhere' && some.some(isNew) ? notice('task.member_outputs_left', {}) : []
      this.array.addFolderNotices([...more, ...(named ? [] : own)])
    }
  }

  /** The members mostly miss the same paths, so this rarely writes. */
  private recordMissedPaths({ outcome }: TaskRecord): void {
    const known = this.record.folder?.missed ?? []
    const missed = [...new Set([...known, ...(outcome?.files?.missed ?? [])])].slice(0, LIMITS.missedPathsMax)
    if (missed.length > known.length) this.array.handle({ type: 'folder-updated', change: { missed } })
  }

  /** A shared copy cannot take back what one attempt has written. */
  private warnIfRestartedInSharedCopy({ work, attempts, starts, earlier = [], name }: TaskRecord): void {
    // A worker can crash before it reports a start.
    const wasRestarted = starts > 1 || earlier.some(({ number }) => number < attempts)
    if (uploadedFolderOf(work)?.shared === undefined || !wasRestarted) return
    const detail =
      ', and the shared folder keeps what it had written before, so appended lines may be there twice'
    this.array.addFolderNotices(notice('files.restarted', { task: name ?? 'a member', detail }))
  }

  /** Updates the average duration of array members. Measures from offer to result, since on a busy machine a member holds its core longer than it runs. */
  private recordDuration({ outcome, history, endedUnixMs, folder }: TaskRecord): void {
    const offer = history.findLast(({ state }) => state === 'offered')
    if (outcome?.ranMs === undefined || offer === undefined || endedUnixMs === undefined) return
    // Transfers take longer than a short command, and they are what travelling ahead is for.
    const heldMs = folder === undefined ? (endedUnixMs - offer.atUnixMs) / (this.overbooking ?? 1) : 0
    const tookMs = Math.max(outcome.ranMs, heldMs)
    const { meanMs = tookMs } = this.pace ?? {}
    this.pace = {
      meanMs: meanMs + NEWEST_WEIGHT * (tookMs - meanMs),
      lastEndAt: this.context.scheduler.now(),
    }
  }

  /** @returns the array member, the reason why it cannot be created, or `undefined` when the node stops. */
  private async memberAt(
    position: number,
    cores: number | undefined,
  ): Promise<Submission | string | undefined> {
    const { tasks, folders, scheduler, isStopped } = this.context
    const taskId = deriveMemberTaskId(this.record.taskId, position)
    for (let known = tasks.get(taskId); !isStopped();) {
      if (known !== undefined) return known
      try {
        const { folder } = this.record
        const rescanned = folder?.followsChanges
          ? await folders()?.rescan({ ...this.record, taskId })
          : undefined
        if (this.record.cancelRequested) return 'the array was cancelled'
        if (hasReachedMaxFailures(this.record.array)) return 'too many members have failed'
        known = tasks.submitWork(
          buildArrayMemberTask(
            cores === undefined ? this.record : asFiller(this.record, cores),
            position,
            rescanned ?? {},
            this.context.identity.nodeId,
          ),
        )
      } catch (thrown) {
        const { code, message } = toCodedError(thrown)
        const needsSpace = code === 'task.too_many' || (code === 'task.too_large' && this.members.size > 0)
        if (!needsSpace && code !== 'node.stopping') return message
        await sleep(scheduler, SPACE_AGAIN_MS)
      }
    }
    return undefined
  }
}

/** Members that take turns build on each other's results (P12), so they cannot get their files ahead. What they ask for may allow only one at a time. */
const mayTakeTurns = ({ demand, folder }: TaskRecord): boolean =>
  folder?.followsChanges === true ||
  reservationOf(demand.resources ?? {}) !== undefined ||
  (demand.resources?.gpus ?? 0) > 0

function endOf(
  member: Submission | string,
): Omit<Extract<SubmitterEvent, { type: 'member-ended' }>, 'type' | 'position'> {
  if (typeof member === 'string') return { isCompleted: false, how: `it was not started: ${member}` }
  const { record } = member.task
  const [lost] = listSharedAttempts(record)
  const shared =
    lost &&
    `; ${lost.nodeId} may still have results of the members that shared its copy, which \`populi files ${record.taskId} --get --attempt ${lost.number}\` fetches`
  const files = shared ?? (isDownloadExpected(record) ? '; its files still wait there' : '')
  return {
    isCompleted: record.state === 'completed' && lost === undefined,
    node: record.attempt?.nodeId,
    home: record.folder?.home,
    usage: record.outcome?.usage,
    advice: record.outcome,
    suggestedVramMib: suggestMinVramMib(record),
    lostBytes: record.attempt?.lostBytes,
    how: `task ${record.taskId} ${describeTaskState(record).split('\n')[0]}${files}`,
  }
}

/** Finds an array's running members and those bound to an unreachable machine, with a status text about the latter. */
export function findActiveMembers(
  array: TaskId,
  unfinished: readonly Submission[],
): { readonly running: readonly TaskRecord[]; readonly away: number; readonly awayText: string } {
  const members = unfinished.map(({ task }) => task.record).filter(({ partOf }) => partOf === array)
  const away = members.filter(({ attempt }) => attempt?.awaySinceUnixMs !== undefined)
  const nodes = [...new Set(away.map(({ attempt }) => attempt?.nodeId))].join(' and ')
  const count = away.length === 1 ? '1 member is' : `${away.length} members are`
  return {
    running: members.filter((one) => one.state === 'running' && !away.includes(one)),
    away: away.length,
    awayText:
      away.length === 0
        ? ''
        : `; ${count} bound to ${nodes}, which cannot be reached. \`populi retry --force --failed ${array}\` runs the rest elsewhere`,
  }
}

/** Adds to the view of an array which of its members run. Other views are returned unchanged. */
export function addRunningMembers<View extends TaskView>(
  view: View,
  tasks: { unfinished(): readonly Submission[]; describeAvoidedBy(array: TaskId): string },
): View {
  if (view.array === undefined) return view
  if (view.waits === undefined) return { ...view, array: { ...view.array, running: 0, away: 0 } }
  const { running, away, awayText } = findActiveMembers(view.taskId, tasks.unfinished())
  const named = running
    .slice(0, LIMITS.runningMembersNamedMax)
    .map(({ name, attempt }) => `${name} on ${attempt?.nodeId}`)
  const more = running.length > named.length ? ` and ${running.length - named.length} more` : ''
  const runningText = named.length === 0 ? '' : `; running: ${named.join(', ')}${more}`
  return {
    ...view,
    ...pickAdvice([view, ...running.map(({ attempt }) => attempt?.advice)]),
    array: { ...view.array, running: running.length, away },
    waits: view.waits + runningText + awayText + tasks.describeAvoidedBy(view.taskId),
  }
}
