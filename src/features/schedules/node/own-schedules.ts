/**
 * Runs the schedules that are pinned to this machine while no leader begins their runs (ADR 0062). The leader sends this machine a copy
 * of each schedule, and collects the runs after reconnecting. The runs are tasks in this node's journal.
 */

import { z } from 'zod'
import {
  runResultSchema,
  type Schedule,
  signedScheduleDefinitionSchema,
  withReportedRun,
} from '../../../authority/index.ts'
import { CodedError, encode, LIMITS, taskId, type UnixMs, unixMs } from '../../../base/index.ts'
import type { StopTimer } from '../../../node/index.ts'
import { EMPTY_BODY, peerRequest } from '../../../node/peers/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import { loadSavedItems } from '../../../store/index.ts'
import { deriveRunTaskId, startDeadlineOf } from './due-times.ts'
import { buildHostRunResponse, type ScheduleRunHost } from './run-host.ts'
import { placeScheduleRun } from './run-placement.ts'
import type { ScheduleContext } from './schedule-context.ts'
import { parseSignedSchedule } from './schedule-text.ts'

const TICK_MS = 500
/** How long to wait for the leader before starting a due run locally. A live leader starts the run or syncs the schedule within this time. */
const LEADER_SILENT_MS = 5000
/** After startup, the node waits this long for a leader to report schedules that were paused or removed in the meantime. */
const AFTER_START_MS = 10_000
const COPIES_KEY = 'own-schedules'
const RAN_KEY = 'own-schedules-ran'

const name = z.string().max(LIMITS.taskNameCharsMax)
const time = z.int().min(0).transform(unixMs)
const copySchema = z.object({
  version: z.int().positive(),
  text: signedScheduleDefinitionSchema,
  doneUntilUnixMs: time,
})
type Copy = z.output<typeof copySchema>

/** `index`: the leader's applied log index. If `copy` is absent, this machine stops running the schedule on its own. */
const syncSchema = z.object({ index: z.int(), name, copy: copySchema.optional() })
export type AnchorSyncRequest = z.output<typeof syncSchema>

const keepSchema = z.object({ index: z.int(), names: z.array(name).max(LIMITS.schedulesMax) })

const runSchema = z.object({
  version: z.int().positive(),
  dueUnixMs: time,
  beganUnixMs: time,
  taskId: z.string().max(LIMITS.idBytesMax),
  result: runResultSchema.optional(),
})
/** `runs`: the scheduled (not manual) runs still in this machine's journal, oldest first. */
const ownRunsSchema = z.object({
  isBusy: z.boolean(),
  runs: z.array(runSchema).max(LIMITS.scheduleRunsKeptMax),
})
export type AnchorRunsReport = z.output<typeof ownRunsSchema>

export const SYNC_SCHEDULE = peerRequest('schedules.own', {
  roles: ADMIN,
  input: syncSchema,
  output: ownRunsSchema,
})
/** The receiver drops its copies of all schedules that are not in `names`. */
export const PRUNE_SCHEDULE_COPIES = peerRequest('schedules.keep', {
  roles: ADMIN,
  input: keepSchema,
  output: EMPTY_BODY,
})

export class PinnedScheduleRunner {
  private readonly context: ScheduleContext
  private readonly host: Pick<ScheduleRunHost, 'submit' | 'runsFor' | 'isBusy'>
  private readonly copies: Map<string, Copy>
  /** By schedule name: the latest due time for which this machine has started a run. */
  private readonly ranUntil: Map<string, UnixMs>
  private readonly heardAt = new Map<string, number>()
  private index = 0
  private startedAt: number | undefined
  private stopTicks: StopTimer | undefined

  constructor(context: ScheduleContext, host: PinnedScheduleRunner['host']) {
    const { node, meta, logger } = context
    this.context = context
    this.host = host
    this.copies = new Map(loadSavedItems(meta, COPIES_KEY, z.tuple([name, copySchema]), 'schedule', logger))
    this.ranUntil = new Map(loadSavedItems(meta, RAN_KEY, z.tuple([name, time]), 'due time', logger))
    node.rpc.handle(SYNC_SCHEDULE, (asked) => this.sync(asked))
    node.rpc.handle(PRUNE_SCHEDULE_COPIES, async ({ index, names }) => {
      this.refuseStale(index, '')
      for (const gone of [...this.copies.keys()].filter((one) => !names.includes(one))) await this.keep(gone)
    })
  }

  /** Must be called after the journal has been loaded. */
  start(): void {
    this.startedAt = this.context.scheduler.now()
    this.updateTimer()
  }

  stop(): void {
    this.startedAt = undefined
    this.updateTimer()
  }

  has(schedule: string): boolean {
    return this.copies.has(schedule)
  }

  /** Whether this machine has started a run for `dueUnixMs` or for a later due time. */
  hasRun(schedule: string, dueUnixMs: number): boolean {
    return dueUnixMs <= this.lastRunOf(schedule)
  }

  /** Saves that a run has begun for this due time. The journal is not enough, because it drops old tasks. */
  ran(schedule: string, dueUnixMs: UnixMs): void {
    this.ranUntil.set(schedule, dueUnixMs)
    for (const known of this.ranUntil.keys()) if (!this.has(known)) this.ranUntil.delete(known)
    const { meta, logger } = this.context
    meta
      .put(RAN_KEY, encode([...this.ranUntil]))
      .catch((err: unknown) => logger.warn({ err, schedule }, 'the last due time could not be saved'))
  }

  /** The last due time that ran here. A time far in the future comes from a wrong clock and would block all runs, so it counts as 0. */
  private lastRunOf(schedule: string): number {
    const last = this.ranUntil.get(schedule) ?? 0
    return last > this.context.clock.wall() + LIMITS.scheduleClocksApartMsMax ? 0 : last
  }

  private async sync({ index, name: schedule, copy }: AnchorSyncRequest): Promise<AnchorRunsReport> {
    const { scheduler, config } = this.context
    this.refuseStale(index, schedule)
    this.heardAt.set(schedule, scheduler.now())
    await this.keep(schedule, config.bindsTasks ? copy : undefined)
    return { isBusy: this.host.isBusy(schedule), runs: this.runsOf(schedule) }
  }

  /** Returns `row` with this machine's local runs added, as it will look once a leader has recorded them. */
  withOwnRuns(row: Schedule): Schedule {
    const { self: peer } = this.context
    if (row.anchor !== peer) return row
    return this.runsOf(row.name).reduce((known, { taskId: id, ...run }) => {
      const { open, ...closed } = known
      const { result } = run
      if (open?.place?.taskId === id && result !== undefined)
        return { ...closed, ended: [{ ...open, result }, ...known.ended] }
      return withReportedRun(known, { ...run, place: { peer, taskId: taskId(id) } }) ?? known
    }, row)
  }

  private runsOf(schedule: string): AnchorRunsReport['runs'] {
    const { submitter } = this.context.node
    const runs = submitter.records().flatMap((record): AnchorRunsReport['runs'] => {
      const due = record.schedule?.name === schedule ? record.schedule.due : undefined
      if (due === undefined) return []
      const { version, atUnixMs: dueUnixMs } = due
      const run = { version, dueUnixMs, beganUnixMs: record.createdUnixMs, taskId: record.taskId }
      if (submitter.get(record.taskId)?.isSettled !== true) return record.starts > 0 ? [run] : []
      const answer = buildHostRunResponse(record)
      return [
        { ...run, result: answer.type === 'ended' ? answer.result : { state: 'failed', why: answer.why } },
      ]
    })
    return runs.sort((one, other) => one.dueUnixMs - other.dueUnixMs).slice(-LIMITS.scheduleRunsKeptMax)
  }

  /** Rejects requests from a deposed leader, which could restore an older version. @throws CodedError `schedule.changed` */
  private refuseStale(index: number, schedule: string): void {
    if (this.startedAt === undefined || index < this.index)
      throw new CodedError('schedule.changed', { name: schedule })
    this.index = index
  }

  private async keep(schedule: string, copy?: Copy): Promise<void> {
    const before = this.copies.get(schedule)
    if (copy === undefined) {
      this.copies.delete(schedule)
      this.heardAt.delete(schedule)
    } else if (before !== undefined || this.copies.size < LIMITS.schedulesMax) this.copies.set(schedule, copy)
    this.updateTimer()
    // Skip the write if only `doneUntilUnixMs` has advanced to a local run, because `ran()` has already saved that due time.
    const isSaved =
      before?.text.json === copy?.text.json &&
      before?.version === copy?.version &&
      (before?.doneUntilUnixMs ?? 0) <= (copy?.doneUntilUnixMs ?? 0) &&
      (copy?.doneUntilUnixMs ?? 0) <= Math.max(before?.doneUntilUnixMs ?? 0, this.lastRunOf(schedule))
    if (!isSaved) await this.context.meta.put(COPIES_KEY, encode([...this.copies]))
  }

  private updateTimer(): void {
    if (this.copies.size > 0 && this.startedAt !== undefined) {
      this.stopTicks ??= this.context.scheduler.every(TICK_MS, () => this.tick())
      return
    }
    this.stopTicks?.()
    this.stopTicks = undefined
  }

  private tick(): void {
    const { scheduler, node } = this.context
    const now = scheduler.now()
    if (now - (this.startedAt ?? now) < AFTER_START_MS) return
    const silentMs = node.binder.isMajorityAway ? 0 : LEADER_SILENT_MS
    for (const [schedule, copy] of this.copies)
      if (now - (this.heardAt.get(schedule) ?? 0) >= silentMs) this.beginIfDue(schedule, copy, silentMs)
  }

  private beginIfDue(schedule: string, { version, text, doneUntilUnixMs }: Copy, silentMs: number): void {
    const { clock, self, node, logger } = this.context
    const reading = parseSignedSchedule(text)
    if (reading instanceof CodedError) return
    const { settings, timetable } = reading
    const now = clock.wall()
    const dueUnixMs = timetable.newest(Math.max(doneUntilUnixMs, this.lastRunOf(schedule)), now - silentMs)
    if (dueUnixMs === undefined || now > startDeadlineOf(dueUnixMs, settings)) return
    const id = deriveRunTaskId(schedule, dueUnixMs)
    if (node.submitter.get(id) !== undefined) return this.ran(schedule, dueUnixMs)
    if (this.host.isBusy(schedule) || !this.host.runsFor(text.author) || settings.on === undefined) return
    if (placeScheduleRun(this.context, { name: schedule, settings, author: text.author })?.peer !== self)
      return
    try {
      this.host.submit({ name: schedule, taskId: id, dueUnixMs, text, version, isByHand: false })
    } catch (thrown) {
      if (!(thrown instanceof CodedError)) throw thrown
      logger.debug({ schedule, err: thrown }, 'a run could not begin, and is tried again')
    }
  }
}
