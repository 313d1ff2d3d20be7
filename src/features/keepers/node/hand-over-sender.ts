/**
 * The sending side of a hand-over. The record is written to disk before the task is offered to the keeper. The offer is repeated until
 * the keeper has a verdict, and this machine starts the task itself only after a refusal.
 */

import { isDeepStrictEqual } from 'node:util'
import { CodedError, LIMITS, type PeerId, type TaskId, toCodedError } from '../../../base/index.ts'
import type { FileTransferProgress, RunRequest, TaskView } from '../../../node/control/index.ts'
import type { TaskSecretStore } from '../../../node/index.ts'
import { hashFolderPath, READ_CLOCK, type StopTimer, type Submission, sleep } from '../../../node/index.ts'
import { SerialQueue } from '../../../os/index.ts'
import { redactSecretSources } from '../../../task/index.ts'
import {
  type HandOverRecord,
  handOverSchema,
  hasNewResults,
  isAwaitingKeeperReply,
  isHandOverAbandoned,
  markEndedLocally,
  toLocalTaskView,
} from './hand-over-record.ts'
import {
  GET_KEEPER_TASK_STATES,
  type HandOverOffer,
  KEEPER_WITHDRAW,
  type KeeperAnswer,
  OFFER_TASK_TO_KEEPER,
  type TaskReport,
  UPDATE_KEEPER_SECRETS,
} from './messages.ts'
import { type HandOverSideInit, PerTaskStore } from './per-task-store.ts'

const POLL_MS = 2000
/** The poll interval for a keeper without unfinished tasks. These polls only discover retries requested on other machines. */
const IDLE_POLL_MS = 10_000
const ANSWER_POLL_MS = 100
const TIMEOUT_MS = 10_000
/** How long `populi secret` waits for keepers. After that, the update continues in the background. */
const SECRET_UPDATE_MS = 3000
/** Unsent tasks for which one round looks for another machine. Each costs a placement, and thousands may wait. */
const PROBES_PER_ROUND = 4

/** A task that its keeper has refused has left no files anywhere. */
const REFUSED = { isOrphaned: false } as const

interface HandOversInit extends HandOverSideInit {
  readonly isReachable: (peer: PeerId) => boolean
  /** Called repeatedly while the keeper of an unfinished task is unreachable. */
  readonly onMissed?: (keeper: PeerId) => void
  /** Called for an unsent task whose keeper is still unreachable. Returns another keeper, or why the task stays on this machine. */
  readonly reconsider?: (entry: HandOverRecord) => Promise<HandOverRecord['keeper'] | CodedError | undefined>
  /** Whether the machine has left the mesh permanently. */
  readonly isGone: (peer: PeerId) => boolean
  readonly describeOtherProtocol?: (peer: PeerId) => string | undefined
  /** Looks up a task in this machine's own journal. */
  readonly own: (id: TaskId) => Pick<Submission, 'cancel' | 'written'> | undefined
  /** Submits the task locally instead of to a keeper. Resolves once it is in this machine's journal. */
  readonly submit: (request: RunRequest) => Promise<unknown>
  /** Called when the keeper has answered. After that, the snapshot is needed only if the task stays on this machine. */
  readonly onAnswered?: (entry: HandOverRecord, refusal: CodedError | undefined) => void
  /** Holds the values of secrets until the keeper has answered. A record has only their names. */
  readonly secrets?: Pick<TaskSecretStore, 'has' | 'valuesOf' | 'release' | 'cipher'>
  /** Downloads a task's new results. If it skips the download, the next sync calls it again. */
  readonly download?: (entry: HandOverRecord) => Promise<void>
  /** Called after each sync with a keeper, with the records of its tasks. */
  readonly onReported?: (entries: readonly HandOverRecord[]) => void
  /** Called when this machine marks a task as failed, because no keeper will report the failure. */
  readonly onFailed?: (task: TaskView) => void
  readonly onForgotten?: (tasks: readonly TaskView[]) => Promise<void> | void
}

/** The task has ended and its results are here. Only a report can say that no more will come. */
const awaitsLastReport = (entry: HandOverRecord): boolean =>
  entry.state === 'kept' && entry.task.endedUnixMs !== undefined && !hasNewResults(entry)

export class KeeperHandOverSender {
  private readonly init: HandOversInit
  private readonly entries: PerTaskStore<HandOverRecord>
  /** For each keeper, at most one sync round runs and at most one is queued. */
  private readonly rounds = new Map<PeerId, { last: Promise<void>; isWaiting: boolean; atMs: number }>()
  private readonly changes = new SerialQueue()
  /** A cursor per keeper: it has reported all of this machine's tasks that were created up to this time. */
  private readonly listedUntil = new Map<PeerId, number>()
  /** For each keeper, the tasks whose last report is still true, as of its answer with `cursor`. */
  private readonly watches = new Map<PeerId, { cursor: string; readonly unchanged: Set<TaskId> }>()
  private probes = 0
  /** The progress of each task's upload or download. */
  readonly moved = new Map<TaskId, FileTransferProgress>()
  private stopPoll: StopTimer | undefined
  private isRunning = false

  constructor(init: HandOversInit) {
    this.init = init
    this.entries = new PerTaskStore(init.meta, 'hand-over/', handOverSchema, init.logger)
  }

  /** Call this after the journal has been loaded. */
  start(): void {
    this.isRunning = true
    // Sync at once to remove the records of tasks that run locally after a refusal. A record that outlived its journal entry would rerun the task.
    for (const { taskId, keeper } of this.all()) if (this.init.own(taskId)) void this.sync(keeper.peer)
    this.pollSoon()
  }

  stop(): void {
    this.isRunning = false
    this.stopPoll?.()
  }

  get(id: TaskId): HandOverRecord | undefined {
    return this.entries.get(id)
  }

  all(): readonly HandOverRecord[] {
    return this.entries.all()
  }

  viewOf(entry: HandOverRecord): TaskView {
    const { name, peer } = entry.keeper
    const view = toLocalTaskView(entry, { ...entry.task, source: 'note' })
    const away = this.init.isReachable(peer) ? '' : ', which is out of reach'
    const moved = this.moved.get(entry.taskId)
    const isStale = away !== '' && entry.state === 'kept' && view.endedUnixMs === undefined
    const cancel = entry.isCancelPending || entry.state === 'withdrawn' ? 'cancel pending; ' : ''
    const missingPath = view.endedUnixMs === undefined && this.init.describeOtherProtocol?.(peer)
    return {
      ...view,
      ...(missingPath && { missingPath }),
      ...(isStale && { waits: `${cancel}last known state: its keeper ${name} is out of reach` }),
      ...(isAwaitingKeeperReply(entry) && {
        needsThisNode: 'waits_here',
        waits: `${cancel}is being handed over to ${name}${away || this.describeUploadBefore(entry)}`,
      }),
      ...(view.folder && moved && { folder: { ...view.folder, moved } }),
    }
  }

  private describeUploadBefore({ taskId, keeper }: HandOverRecord): string {
    const [first] =
      [...this.moved].find(
        ([id, { way }]) => way === 'out' && this.get(id)?.offer && this.get(id)?.keeper.peer === keeper.peer,
      ) ?? []
    return first === undefined || first === taskId ? '' : `, after the upload of task ${first}`
  }

  /** Resolves when the record is on disk. */
  async add(entry: HandOverRecord): Promise<void> {
    await this.entries.put(entry)
    this.pollSoon()
  }

  /** Updates a record after all earlier updates have finished. @returns the record, if it still exists. */
  change(
    id: TaskId,
    changed: (entry: HandOverRecord) => HandOverRecord,
  ): Promise<HandOverRecord | undefined> {
    return this.changes.run(async () => {
      const before = this.entries.get(id)
      const after = before && changed(before)
      if (after !== undefined && JSON.stringify(after) !== JSON.stringify(before))
        await this.entries.put(after)
      if (before?.offer && after?.offer === undefined && !this.init.own(id)) this.init.secrets?.release(id)
      return after
    })
  }

  /** Resolves when the keeper has answered the offer, or when `isOver` returns true. */
  async untilAnswered(
    { taskId, keeper }: Pick<HandOverRecord, 'taskId' | 'keeper'>,
    isOver: () => boolean,
  ): Promise<void> {
    const isOpen = (): boolean => this.entries.get(taskId)?.offer !== undefined && this.isRunning && !isOver()
    for (await this.sync(keeper.peer); isOpen(); await this.sync(keeper.peer))
      await sleep(this.init.scheduler, ANSWER_POLL_MS)
  }

  /** Sends pending offers and cancels to the keeper, and fetches task states. Resolves after a round that began after this call. Never rejects. */
  sync(keeper: PeerId): Promise<void> {
    const round = this.rounds.get(keeper) ?? { last: Promise.resolve(), isWaiting: false, atMs: 0 }
    this.rounds.set(keeper, round)
    if (round.isWaiting) return round.last
    round.isWaiting = true
    round.last = round.last.then(async () => {
      Object.assign(round, { isWaiting: false, atMs: this.init.scheduler.now() })
      await this.round(keeper).catch((thrown: unknown) =>
        this.init.logger.debug({ err: toCodedError(thrown) }, 'a keeper could not be asked'),
      )
    })
    return round.last
  }

  /** Records on disk which tasks have an outdated copy of a stored secret, and updates the keepers that are reachable. */
  async onSecretChanged(name: string): Promise<void> {
    const users = this.all().filter(
      ({ request, task, isUnsent }) =>
        request?.secrets?.[name] === 'store' && task.endedUnixMs === undefined && !isUnsent,
    )
    for (const { taskId } of users)
      await this.change(taskId, (now) => ({
        ...now,
        changedSecrets: [...new Set(now.changedSecrets).add(name)],
      }))
    await Promise.race([
      Promise.all(users.map(({ keeper }) => this.sync(keeper.peer))),
      sleep(this.init.scheduler, SECRET_UPDATE_MS),
    ])
  }

  private async sendChangedSecrets(entry: HandOverRecord): Promise<void> {
    const { rpc, secrets } = this.init
    const { taskId, keeper, state } = entry
    if (state !== 'kept') return
    const read = ({ changedSecrets = [] }: HandOverRecord): Record<string, string | null> =>
      Object.assign(
        {},
        ...changedSecrets.map((name) =>
          secrets?.has(name) ? secrets.valuesOf({ secrets: { [name]: 'store' } }) : { [name]: null },
        ),
      )
    const values = read(entry)
    await rpc.request(keeper.peer, UPDATE_KEEPER_SECRETS, { taskId, values }, TIMEOUT_MS)
    // A secret that changed again during the request is sent in the next round.
    await this.change(taskId, (now) =>
      isDeepStrictEqual(read(now), values) ? { ...now, changedSecrets: undefined } : now,
    )
  }

  private pollSoon(): void {
    if (!this.isRunning || this.all().length === 0) return
    this.stopPoll ??= this.init.scheduler.every(POLL_MS, () => {
      for (const [keeper, entries] of Map.groupBy(this.all(), (entry) => entry.keeper.peer)) {
        const idleMs = this.init.scheduler.now() - (this.rounds.get(keeper)?.atMs ?? -IDLE_POLL_MS)
        const isOpen = entries.some((entry) => entry.state !== 'over' || isHandOverAbandoned(entry))
        if (idleMs >= IDLE_POLL_MS || isOpen) void this.sync(keeper)
      }
    })
  }

  private async round(keeper: PeerId): Promise<void> {
    const { isReachable, own, isGone, clockHistory } = this.init
    const entries = (): readonly HandOverRecord[] =>
      this.isRunning ? this.all().filter((entry) => entry.keeper.peer === keeper) : []
    // Recovers from a crash between starting a refused task locally and removing its record.
    for (const { taskId } of entries().filter((entry) => own(entry.taskId))) await this.stayed(taskId)
    for (const entry of entries().filter(({ state }) => state !== 'over'))
      if (isGone(keeper)) await this.fail(entry, `its keeper ${entry.keeper.name} has left the mesh`)
      else if (isAwaitingKeeperReply(entry) && clockHistory.measureAge(entry.atUnixMs) > LIMITS.handOverMsMax)
        await this.failUnanswered(entry)
    const unsent = entries().filter((one) => one.isUnsent && isAwaitingKeeperReply(one))
    const mayMove = unsent.length <= PROBES_PER_ROUND || isReachable(keeper) || (await this.probe(unsent))
    for (const entry of unsent) if (mayMove || entry.state === 'withdrawn') await this.redirect(entry)
    if (!isReachable(keeper))
      return entries().some(({ state }) => state !== 'over') ? this.init.onMissed?.(keeper) : undefined
    for (const entry of entries().filter((one) => this.looksOverdue(one))) {
      // The keeper may have forgotten its verdict while this machine was off. Its clock tells whether so much time has really passed.
      const { wallMs = 0 } = await this.init.rpc.request(keeper, READ_CLOCK, undefined, TIMEOUT_MS)
      if (wallMs - entry.atUnixMs > LIMITS.handOverMsMax) await this.failUnanswered(entry)
    }
    for (const { taskId } of entries().filter(
      (entry) => isHandOverAbandoned(entry) || entry.isCancelPending,
    )) {
      const { verdict } = await this.init.rpc.request(keeper, KEEPER_WITHDRAW, { taskId }, TIMEOUT_MS)
      const state = verdict === 'taken' ? 'kept' : 'over'
      if (verdict !== 'pending')
        await this.change(taskId, (now) => ({
          ...now,
          state,
          isGivenUp: undefined,
          isCancelPending: undefined,
        }))
    }
    try {
      await this.offerAll(keeper, entries().filter(isAwaitingKeeperReply))
      for (const entry of entries()) if (entry.changedSecrets) await this.sendChangedSecrets(entry)
    } finally {
      await this.refresh(keeper, entries())
    }
    this.init.onReported?.(entries())
    const over = this.all()
      .filter(({ state }) => state === 'over')
      .slice(0, -LIMITS.endedTasksKeptMax)
    if (over.length > 0)
      await this.init.onForgotten?.(over.map((entry) => ({ ...this.viewOf(entry), source: 'history' })))
    await this.entries.remove(over)
  }

  private looksOverdue(entry: HandOverRecord): boolean {
    return isAwaitingKeeperReply(entry) && this.init.clock.wall() - entry.atUnixMs > LIMITS.handOverMsMax
  }

  private failUnanswered(entry: HandOverRecord): Promise<void> {
    return this.fail(entry, `${entry.keeper.name} has not said whether it has taken the task`, {
      isGivenUp: true,
    })
  }

  /** Whether the oldest task, or one of a few others in turn, can go elsewhere. It moves none, because they must move in their order. */
  private async probe(unsent: readonly HandOverRecord[]): Promise<boolean> {
    for (let count = 0; count < PROBES_PER_ROUND; count++) {
      const entry = unsent[count === 0 ? 0 : this.probes++ % unsent.length]
      if (entry && (await this.init.reconsider?.(entry))) return true
    }
    return false
  }

  /** Decides where an unsent task goes. `isUnsent` is cleared on disk before any keeper receives the offer. */
  private async redirect(entry: HandOverRecord): Promise<void> {
    const { taskId, state, keeper } = entry
    if (state === 'withdrawn') return this.refused(entry, new CodedError('keeper.withdrawn', { taskId }))
    const next = this.init.isReachable(keeper.peer) ? keeper : await this.init.reconsider?.(entry)
    if (next instanceof CodedError) await this.refused(entry, next)
    else if (next !== undefined)
      await this.change(taskId, (now) => ({ ...now, keeper: next, isUnsent: undefined }))
  }

  /**
   * Offers are sent in order, because a task can depend on an earlier one, and snapshots replace each other. A pending upload ends the
   * round, so that it delays no other task.
   */
  private async offerAll(keeper: PeerId, entries: readonly HandOverRecord[]): Promise<void> {
    const withdrawnFirst = entries.toSorted(
      (one, other) => Number(one.state === 'offered') - Number(other.state === 'offered'),
    )
    for (const { taskId } of withdrawnFirst) if (!(await this.offer(taskId))) return void this.sync(keeper)
  }

  /** @returns false if the offer must be sent again. */
  private async offer(taskId: TaskId): Promise<boolean> {
    const entry = this.entries.get(taskId)
    if (entry?.offer === undefined || !this.isRunning) return true
    if (entry.isUnsent) return false
    const { rpc } = this.init
    const { peer } = entry.keeper
    const answer =
      entry.state === 'withdrawn'
        ? await rpc.request(peer, KEEPER_WITHDRAW, { taskId }, TIMEOUT_MS)
        : await rpc.request(
            peer,
            OFFER_TASK_TO_KEEPER,
            this.withSecrets(this.withExported(entry.offer)),
            TIMEOUT_MS,
          )
    if (answer.verdict === 'pending') {
      if (answer.moved) this.moved.set(taskId, { way: 'out', ...answer.moved })
      return false
    }
    this.moved.delete(taskId)
    await (answer.verdict === 'taken'
      ? this.taken(entry, answer)
      : this.refused(entry, CodedError.fromShape(answer.error)))
    return this.entries.get(taskId)?.offer === undefined
  }

  /** The keeper encrypts the values with its own key. If they cannot be read here, the task fails there. */
  private withExported(offer: HandOverOffer): HandOverOffer {
    const { exported, ...request } = offer.request
    const exportedValues = exported && this.init.secrets?.cipher?.open(exported.sealed)
    return exportedValues ? { ...offer, request: { ...request, exportedValues } } : offer
  }

  /** Adds the secret values to an offer. If they are lost, the offer goes without them, and the keeper's refusal names the secret. */
  private withSecrets(offer: HandOverOffer): HandOverOffer {
    const { taskId, request } = offer
    if (request.secrets === undefined) return offer
    try {
      const secretValues = this.init.secrets?.valuesOf({ taskId, secrets: request.secrets })
      return {
        ...offer,
        request: { ...request, secrets: redactSecretSources(request.secrets), secretValues },
      }
    } catch (thrown) {
      if (thrown instanceof CodedError) return offer
      throw thrown
    }
  }

  private async taken(
    entry: HandOverRecord,
    { task }: Extract<KeeperAnswer, { verdict: 'taken' }>,
  ): Promise<void> {
    // Leave the record unchanged if the user cancelled during this request: that cancel still has to be sent to the keeper.
    const after = await this.change(entry.taskId, (now) =>
      now.state === entry.state ? { ...now, state: 'kept', offer: undefined, task: task ?? now.task } : now,
    )
    if (after?.state === 'kept') this.init.onAnswered?.(entry, undefined)
  }

  private async refused({ taskId }: HandOverRecord, refusal: CodedError): Promise<void> {
    const { submit, clock, onAnswered } = this.init
    const entry = this.entries.get(taskId)
    if (entry?.offer === undefined) return
    const { request, offer } = entry
    // The keeper does not know a task that has ended before it got there.
    const cancelled = request?.after?.find(
      ({ taskId, anyEnd }) => !anyEnd && this.entries.get(taskId)?.task.state === 'cancelled',
    )
    if (entry.state === 'withdrawn')
      await this.change(taskId, (now) => markEndedLocally(now, 'cancelled', 'cancelled', clock.wall()))
    else if (cancelled !== undefined)
      await this.change(taskId, (now) => {
        const why = `task ${cancelled.taskId} in --after was cancelled`
        const ended = markEndedLocally(now, 'cancelled', why, clock.wall())
        return { ...ended, task: { ...ended.task, reason: 'dependency_failed' } }
      })
    else if (request === undefined || request.keeper !== undefined)
      await this.fail(entry, refusal.message, REFUSED)
    else
      await submit({
        ...request,
        awaitsStart: false,
        names: { taskId, idempotencyKey: offer.idempotencyKey },
      }).then(
        () => this.stayed(taskId),
        // Do not fail the task on a shutdown or store error, because it may have reached the journal anyway.
        (thrown: unknown) =>
          /^(node\.stopping|store\.)/.test(toCodedError(thrown).code)
            ? Promise.reject(thrown)
            : this.fail(entry, refusal.message, REFUSED),
      )
    onAnswered?.(entry, refusal)
  }

  /** Removes the hand-over record of a task that is in this machine's own journal. */
  private async stayed(taskId: TaskId): Promise<void> {
    await this.changes.settled
    const [entry, submission] = [this.entries.get(taskId), this.init.own(taskId)]
    if (entry?.state === 'withdrawn') submission?.cancel()
    await submission?.written()
    // Keep the record if the node is stopping: a stopped submitter ignores the cancel, so it must be repeated after the restart.
    if (entry !== undefined && this.isRunning) await this.entries.remove([entry])
  }

  private async refresh(keeper: PeerId, entries: readonly HandOverRecord[]): Promise<void> {
    // The results of a cancelled task can still arrive, because a user on any machine may request them.
    const open = entries.filter(
      ({ state, task }) => state === 'kept' || task.folder?.home?.state === 'kept' || task.folder?.unfetched,
    )
    const known = entries.filter((entry) => !isAwaitingKeeperReply(entry) && entry.task.source === undefined)
    const newerThanUnixMs =
      known.length === 0
        ? undefined
        : (this.listedUntil.get(keeper) ?? Math.min(...known.map(({ task }) => task.createdUnixMs)))
    const watch = this.watches.get(keeper) ?? { cursor: '', unchanged: new Set<TaskId>() }
    this.watches.set(keeper, watch)
    const { unchanged } = watch
    const unasked = new Set(open)
    for (let isFirst = true; ; isFirst = false) {
      const asked = [...unasked]
        .filter((entry) => !unchanged.has(entry.taskId) || awaitsLastReport(entry))
        .slice(0, LIMITS.reportedTasksMax)
      if (!isFirst && asked.length === 0) break
      for (const entry of asked) unasked.delete(entry)
      const question = {
        taskIds: asked.map(({ taskId }) => taskId),
        newerThanUnixMs: isFirst ? newerThanUnixMs : undefined,
        since: watch.cursor,
      }
      const { reports, listedUntilUnixMs, changes } = await this.init.rpc.request(
        keeper,
        GET_KEEPER_TASK_STATES,
        question,
        TIMEOUT_MS,
      )
      for (const report of reports) await this.take(report, entries)
      for (const id of changes.changed ?? unchanged) unchanged.delete(id)
      for (const { taskId } of asked) if (changes.watched.includes(taskId)) unchanged.add(taskId)
      watch.cursor = changes.cursor
      if (listedUntilUnixMs !== undefined) this.listedUntil.set(keeper, listedUntilUnixMs)
      for (const entry of asked)
        if (entry.state === 'kept' && !reports.some(({ task }) => task.taskId === entry.taskId))
          await this.fail(entry, `its keeper ${entry.keeper.name} does not know it any more`)
    }
    for (const { taskId } of unasked) this.downloadIfDue(this.entries.get(taskId))
  }

  private async take(
    { task, isSettled, workspace }: TaskReport,
    entries: readonly HandOverRecord[],
  ): Promise<void> {
    const { taskId } = task
    const isNew = this.entries.get(taskId) === undefined && !this.init.own(taskId)
    const like =
      isNew && entries.findLast(({ folder }) => workspace === (folder && hashFolderPath(folder.path)))
    if (like) {
      const folder = like.folder && { path: like.folder.path }
      await this.entries.put({
        taskId,
        atUnixMs: this.init.clock.wall(),
        keeper: like.keeper,
        state: 'kept',
        task,
        folder,
      })
    }
    const entry = await this.change(taskId, (now) => {
      if (isAwaitingKeeperReply(now) || isHandOverAbandoned(now)) return now
      const next = { ...now, task }
      return { ...next, state: isSettled && !hasNewResults(next) ? 'over' : 'kept' }
    })
    this.downloadIfDue(entry)
  }

  private downloadIfDue(entry: HandOverRecord | undefined): void {
    if (entry?.state === 'kept' && hasNewResults(entry)) void this.init.download?.(entry)
  }

  /** Marks a handed-over task as failed locally. @param more sets `isHandOverAbandoned` if the keeper may have the task and must cancel it. */
  private async fail(
    { taskId }: HandOverRecord,
    error: string,
    { isOrphaned = true, ...more }: Pick<HandOverRecord, 'isGivenUp' | 'isOrphaned'> = {},
  ): Promise<void> {
    const { clock, onFailed } = this.init
    const hasEnded = this.entries.get(taskId)?.task.endedUnixMs !== undefined
    const entry = await this.change(taskId, (now) => ({
      ...(hasEnded ? now : { ...markEndedLocally(now, 'failed', error, clock.wall()), ...more }),
      state: 'over',
      ...(!now.isUnsent && isOrphaned && { isOrphaned }),
    }))
    if (entry !== undefined && !hasEnded) onFailed?.(entry.task)
  }
}
