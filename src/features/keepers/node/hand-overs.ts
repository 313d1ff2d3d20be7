/**
 * The side of the machine that hands tasks over. A note is on disk before the keeper hears of the task. The offer is repeated
 * until the keeper has a verdict, and this machine starts the task itself only after a refusal.
 */

import {
  type Clock,
  CodedError,
  LIMITS,
  type Logger,
  type PeerId,
  type TaskId,
  toCodedError,
} from '../../../base/index.ts'
import type { FilesMoved, RunRequest, TaskView } from '../../../node/control/index.ts'
import type { TaskSecrets } from '../../../node/index.ts'
import {
  type Rpc,
  type Scheduler,
  type StopTimer,
  type Submission,
  sleep,
  workspaceIdOf,
} from '../../../node/index.ts'
import type { ListedMetaStore } from '../../../store/index.ts'
import { namesOnly } from '../../../task/index.ts'
import { type Answer, type Offer, REPORT, TAKE, type TaskReport, WITHDRAW } from './messages.ts'
import { endedHere, hasNewResults, isGivenUp, isUnanswered, type Note, noteSchema, seenHere } from './note.ts'
import { Saved } from './saved.ts'

const POLL_MS = 2000
/** Without unfinished tasks, a keeper is only asked about retries that were typed elsewhere. */
const IDLE_POLL_MS = 10_000
const ANSWER_POLL_MS = 100
const TIMEOUT_MS = 10_000

interface HandOversInit {
  readonly rpc: Rpc
  readonly meta: ListedMetaStore
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly isThere: (peer: PeerId) => boolean
  /** Called again and again while a task needs a keeper that is not there. */
  readonly onMissed?: (keeper: PeerId) => void
  /** For an unsent task whose keeper is still away: another keeper, or why the task stays here after all. */
  readonly reconsider?: (note: Note) => Promise<Note['keeper'] | CodedError | undefined>
  /** The machine has left the mesh for good. */
  readonly isGone: (peer: PeerId) => boolean
  /** The task, if it is in the journal of this machine. */
  readonly own: (id: TaskId) => Pick<Submission, 'cancel' | 'written'> | undefined
  /** Resolves when the task is in that journal. */
  readonly submit: (request: RunRequest) => Promise<unknown>
  /** The keeper has answered, so the snapshot is not needed any more, unless the task has stayed here. */
  readonly onAnswered?: (note: Note, refusal: CodedError | undefined) => void
  /** Holds the values of secrets until the keeper has answered. A note has only their names. */
  readonly secrets?: Pick<TaskSecrets, 'valuesOf' | 'release'>
  /** Downloads the new results of this task. It may decline, and is then called again. */
  readonly download?: (note: Note) => Promise<void>
  /** The keeper has reported on these tasks. */
  readonly onReported?: (notes: readonly Note[]) => void
  /** The task has failed without a keeper that could report it. */
  readonly onFailed?: (task: TaskView) => void
  readonly onForgotten?: (tasks: readonly TaskView[]) => void
}

export class HandOvers {
  private readonly init: HandOversInit
  private readonly notes: Saved<Note>
  /** One round at a time with each keeper, and at most one that waits. */
  private readonly rounds = new Map<PeerId, { last: Promise<void>; isWaiting: boolean; atMs: number }>()
  private lastChange: Promise<unknown> = Promise.resolve()
  /** Up to this time, each keeper has listed all tasks that it has from this machine. */
  private readonly listedUntil = new Map<PeerId, number>()
  /** The progress of transfers. */
  readonly moved = new Map<TaskId, FilesMoved>()
  private stopPoll: StopTimer | undefined
  private isRunning = false

  constructor(init: HandOversInit) {
    this.init = init
    this.notes = new Saved(init.meta, 'hand-over/', noteSchema, init.logger)
  }

  /** Call this when the journal is read. */
  start(): void {
    this.isRunning = true
    // The journal must not drop a refused task whose note would start it again.
    for (const { taskId, keeper } of this.all()) if (this.init.own(taskId)) void this.sync(keeper.peer)
    this.pollSoon()
  }

  stop(): void {
    this.isRunning = false
    this.stopPoll?.()
  }

  get(id: TaskId): Note | undefined {
    return this.notes.get(id)
  }

  all(): readonly Note[] {
    return this.notes.all()
  }

  viewOf(note: Note): TaskView {
    const { name, peer } = note.keeper
    const view = seenHere(note, { ...note.task, source: 'note' })
    const away = this.init.isThere(peer) ? '' : ', which is out of reach'
    const moved = this.moved.get(note.taskId)
    return {
      ...view,
      ...(away &&
        note.state === 'kept' &&
        view.endedUnixMs === undefined && { waits: `its keeper ${name} is out of reach` }),
      ...(isUnanswered(note) && {
        needsThisNode: 'waits_here',
        waits: `is being handed over to ${name}${away}`,
      }),
      ...(view.folder && moved && { folder: { ...view.folder, moved } }),
    }
  }

  /** Resolves when the note is on disk. */
  async add(note: Note): Promise<void> {
    await this.notes.put(note)
    this.pollSoon()
  }

  /** Changes a note as it is then. @returns the note, if there still is one. */
  change(id: TaskId, changed: (note: Note) => Note): Promise<Note | undefined> {
    const done = this.lastChange.then(async () => {
      const before = this.notes.get(id)
      const after = before && changed(before)
      if (after !== undefined && JSON.stringify(after) !== JSON.stringify(before)) await this.notes.put(after)
      if (before?.offer && after?.offer === undefined && !this.init.own(id)) this.init.secrets?.release(id)
      return after
    })
    this.lastChange = done.catch(() => undefined)
    return done
  }

  /** Resolves when the keeper has answered the offer, or `isOver` says so. */
  async untilAnswered(
    { taskId, keeper }: Pick<Note, 'taskId' | 'keeper'>,
    isOver: () => boolean,
  ): Promise<void> {
    const isOpen = (): boolean => this.notes.get(taskId)?.offer !== undefined && this.isRunning && !isOver()
    for (await this.sync(keeper.peer); isOpen(); await this.sync(keeper.peer))
      await sleep(this.init.scheduler, ANSWER_POLL_MS)
  }

  /** Resolves after a whole round with the keeper that began after this call. Never rejects. */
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

  private pollSoon(): void {
    if (!this.isRunning || this.all().length === 0) return
    this.stopPoll ??= this.init.scheduler.every(POLL_MS, () => {
      for (const [keeper, notes] of Map.groupBy(this.all(), (note) => note.keeper.peer)) {
        const idleMs = this.init.scheduler.now() - (this.rounds.get(keeper)?.atMs ?? -IDLE_POLL_MS)
        const isOpen = notes.some((note) => note.state !== 'over' || isGivenUp(note))
        if (idleMs >= IDLE_POLL_MS || isOpen) void this.sync(keeper)
      }
    })
  }

  private async round(keeper: PeerId): Promise<void> {
    const { isThere, own, isGone, clock } = this.init
    const notes = (): readonly Note[] =>
      this.isRunning ? this.all().filter((note) => note.keeper.peer === keeper) : []
    // A crash has come between the start of a refused task and the removal of its note.
    for (const { taskId } of notes().filter((note) => own(note.taskId))) await this.stayed(taskId)
    for (const note of notes().filter(({ state }) => state !== 'over'))
      if (isGone(keeper)) await this.fail(note, `its keeper ${note.keeper.name} has left the mesh`)
      else if (isUnanswered(note) && clock.wall() - note.atUnixMs > LIMITS.handOverMsMax)
        await this.fail(note, `${note.keeper.name} has not said whether it has taken the task`, {
          isGivenUp: true,
        })
    for (const note of notes().filter((one) => one.isUnsent && isUnanswered(one))) await this.redirect(note)
    if (!isThere(keeper))
      return notes().some(({ state }) => state !== 'over') ? this.init.onMissed?.(keeper) : undefined
    for (const { taskId } of notes().filter((note) => isGivenUp(note) || note.isCancelPending)) {
      const { verdict } = await this.init.rpc.request(keeper, WITHDRAW, { taskId }, TIMEOUT_MS)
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
      await this.offerAll(keeper, notes().filter(isUnanswered))
    } finally {
      await this.refresh(keeper, notes())
    }
    this.init.onReported?.(notes())
    const over = this.all()
      .filter(({ state }) => state === 'over')
      .slice(0, -LIMITS.endedTasksKeptMax)
    if (over.length > 0)
      this.init.onForgotten?.(over.map((note) => ({ ...this.viewOf(note), source: 'history' })))
    await this.notes.remove(over)
  }

  /** The note says that a keeper may have the task before one hears of it. */
  private async redirect(note: Note): Promise<void> {
    const { taskId, state, keeper } = note
    if (state === 'withdrawn') return this.refused(note, new CodedError('keeper.withdrawn', { taskId }))
    const next = this.init.isThere(keeper.peer) ? keeper : await this.init.reconsider?.(note)
    if (next instanceof CodedError) await this.refused(note, next)
    else if (next !== undefined)
      await this.change(taskId, (now) => ({ ...now, keeper: next, isUnsent: undefined }))
  }

  /** Offers go in order, because a task can come after an earlier one, and snapshots replace each other. An upload ends the round, so that it delays no other task. */
  private async offerAll(keeper: PeerId, notes: readonly Note[]): Promise<void> {
    const withdrawnFirst = notes.toSorted(
      (one, other) => Number(one.state === 'offered') - Number(other.state === 'offered'),
    )
    for (const { taskId } of withdrawnFirst) if (!(await this.offer(taskId))) return void this.sync(keeper)
  }

  /** @returns whether the note needs no more offer. */
  private async offer(taskId: TaskId): Promise<boolean> {
    const note = this.notes.get(taskId)
    if (note?.offer === undefined || !this.isRunning) return true
    if (note.isUnsent) return false
    const { rpc } = this.init
    const { peer } = note.keeper
    const answer =
      note.state === 'withdrawn'
        ? await rpc.request(peer, WITHDRAW, { taskId }, TIMEOUT_MS)
        : await rpc.request(peer, TAKE, this.withSecrets(note.offer), TIMEOUT_MS)
    if (answer.verdict === 'pending') {
      if (answer.moved) this.moved.set(taskId, { way: 'out', ...answer.moved })
      return false
    }
    this.moved.delete(taskId)
    await (answer.verdict === 'taken'
      ? this.taken(note, answer)
      : this.refused(note, CodedError.fromShape(answer.error)))
    return this.notes.get(taskId)?.offer === undefined
  }

  /** If the values are lost, the keeper refuses the task and names the secret. */
  private withSecrets(offer: Offer): Offer {
    const { taskId, request } = offer
    if (request.secrets === undefined) return offer
    try {
      const secretValues = this.init.secrets?.valuesOf({ taskId, secrets: request.secrets })
      return { ...offer, request: { ...request, secrets: namesOnly(request.secrets), secretValues } }
    } catch (thrown) {
      if (thrown instanceof CodedError) return offer
      throw thrown
    }
  }

  private async taken(note: Note, { task }: Extract<Answer, { verdict: 'taken' }>): Promise<void> {
    // A cancel that came during this request has not reached the keeper yet.
    const after = await this.change(note.taskId, (now) =>
      now.state === note.state ? { ...now, state: 'kept', offer: undefined, task: task ?? now.task } : now,
    )
    if (after?.state === 'kept') this.init.onAnswered?.(note, undefined)
  }

  private async refused({ taskId }: Note, refusal: CodedError): Promise<void> {
    const { submit, clock, onAnswered } = this.init
    const note = this.notes.get(taskId)
    if (note?.offer === undefined) return
    const { request, offer } = note
    if (note.state === 'withdrawn')
      await this.change(taskId, (now) => endedHere(now, 'cancelled', 'cancelled', clock.wall()))
    else if (request === undefined || request.keeper !== undefined) await this.fail(note, refusal.message)
    else
      await submit({
        ...request,
        awaitsStart: false,
        names: { taskId, idempotencyKey: offer.idempotencyKey },
      }).then(
        () => this.stayed(taskId),
        // The task may be in the journal although the node stops.
        (thrown: unknown) =>
          /^(node\.stopping|store\.)/.test(toCodedError(thrown).code)
            ? Promise.reject(thrown)
            : this.fail(note, refusal.message),
      )
    onAnswered?.(note, refusal)
  }

  /** The task is in the journal of this machine now. */
  private async stayed(taskId: TaskId): Promise<void> {
    await this.lastChange
    const [note, submission] = [this.notes.get(taskId), this.init.own(taskId)]
    if (note?.state === 'withdrawn') submission?.cancel()
    await submission?.written()
    // A submitter that has stopped ignores a cancel, so the next start needs the note.
    if (note !== undefined && this.isRunning) await this.notes.remove([note])
  }

  private async refresh(keeper: PeerId, notes: readonly Note[]): Promise<void> {
    // Results of a cancelled task come when somebody asks for them, on any machine.
    const open = notes.filter(
      ({ state, task }) => state === 'kept' || task.folder?.home?.state === 'kept' || task.folder?.unfetched,
    )
    const known = notes.filter((note) => !isUnanswered(note) && note.task.source === undefined)
    const newerThanUnixMs =
      known.length === 0
        ? undefined
        : (this.listedUntil.get(keeper) ?? Math.min(...known.map(({ task }) => task.createdUnixMs)))
    for (let at = 0; at === 0 || at < open.length; at += LIMITS.reportedTasksMax) {
      const asked = open.slice(at, at + LIMITS.reportedTasksMax)
      const question = {
        taskIds: asked.map(({ taskId }) => taskId),
        newerThanUnixMs: at === 0 ? newerThanUnixMs : undefined,
      }
      const { reports, listedUntilUnixMs } = await this.init.rpc.request(keeper, REPORT, question, TIMEOUT_MS)
      for (const report of reports) await this.take(report, notes)
      if (listedUntilUnixMs !== undefined) this.listedUntil.set(keeper, listedUntilUnixMs)
      for (const note of asked)
        if (note.state === 'kept' && !reports.some(({ task }) => task.taskId === note.taskId))
          await this.fail(note, `its keeper ${note.keeper.name} does not know it any more`)
    }
  }

  private async take(
    { task, isSettled, workspace, isSnapshot }: TaskReport,
    notes: readonly Note[],
  ): Promise<void> {
    const { taskId } = task
    const like = notes.findLast(({ folder }) => workspace === (folder && workspaceIdOf(folder.path)))
    if (this.notes.get(taskId) === undefined && like !== undefined && !this.init.own(taskId)) {
      const folder = like.folder && { path: like.folder.path, isSnapshot }
      await this.notes.put({
        taskId,
        atUnixMs: this.init.clock.wall(),
        keeper: like.keeper,
        state: 'kept',
        task,
        folder,
      })
    }
    const note = await this.change(taskId, (now) => {
      if (isUnanswered(now) || isGivenUp(now)) return now
      const next = { ...now, task }
      return { ...next, state: isSettled && !hasNewResults(next) ? 'over' : 'kept' }
    })
    if (note?.state === 'kept' && hasNewResults(note)) void this.init.download?.(note)
  }

  /** @param more `isGivenUp` when the keeper may have the task, and has to cancel it. */
  private async fail({ taskId }: Note, error: string, more: Pick<Note, 'isGivenUp'> = {}): Promise<void> {
    const { clock, onFailed } = this.init
    const hasEnded = this.notes.get(taskId)?.task.endedUnixMs !== undefined
    const note = await this.change(taskId, (now) =>
      hasEnded ? { ...now, state: 'over' } : { ...endedHere(now, 'failed', error, clock.wall()), ...more },
    )
    if (note !== undefined && !hasEnded) onFailed?.(note.task)
  }
}
