/**
 * The leader checks each schedule and proposes its next step. It polls on the autopilot's tick, which also covers clock
 * changes and suspended machines, and sets a timer only for the last second before a due time.
 */

import {
  type AuthorityEvent,
  type LeaderScheduleCommand,
  leaseKeyOfRun,
  type RunAssignment,
  type Schedule,
} from '../../../authority/index.ts'
import { CodedError, LIMITS, type PeerId, toCodedError, type UnixMs, unixMs } from '../../../base/index.ts'
import type { StopTimer } from '../../../node/index.ts'
import { ScheduleAnchorSync } from './anchors.ts'
import { decideRunOrMiss, delaysCatchUpRuns } from './due-times.ts'
import {
  explainRunPlacement,
  findAuthorGoneError,
  hasWrongClock,
  placeScheduleRun,
  wakeMachinesForRun,
} from './run-placement.ts'
import { ScheduleRunMonitor } from './run-watch.ts'
import type { ScheduleContext } from './schedule-context.ts'
import { type ParsedSchedule, parseSignedSchedule } from './schedule-text.ts'

/** A due time this close gets its own timer. The value must exceed the interval between two ticks. */
const TIMER_AHEAD_MS = 1000

/** The leader's in-memory state for one schedule. */
interface Tracked {
  /** Limits each schedule to one request or proposal in flight. `again`: the schedule must be rechecked when that one finishes. */
  state: 'idle' | 'busy' | 'again'
  next?: { readonly of: Schedule; readonly dueUnixMs: number }
  stopTimer?: StopTimer
  blocker?: string | undefined
  watch?: ScheduleRunMonitor | undefined
  /** The schedule's unfinished or just proposed run. Used to stagger the catch-up runs of other schedules. */
  run?: Parameters<typeof delaysCatchUpRuns>[0] | undefined
  /** Since when, on the boot clock, the last due time has been in the future. */
  aheadSince?: number | undefined
}

export class ScheduleLeader {
  private readonly context: ScheduleContext
  private readonly byName = new Map<string, Tracked>()
  private readonly anchors: ScheduleAnchorSync
  private leads = false

  constructor(context: ScheduleContext) {
    this.anchors = new ScheduleAnchorSync(context)
    this.context = context
  }

  lead(on: boolean): void {
    if (on === this.leads) return
    this.leads = on
    for (const { stopTimer } of this.byName.values()) stopTimer?.()
    this.byName.clear()
    this.anchors.forget()
    this.tick()
  }

  tick(): void {
    const { machine } = this.context.node.authority
    for (const name of this.byName.keys()) if (machine.schedule(name) === undefined) this.byName.delete(name)
    for (const { name } of machine.schedules()) this.check(name)
    if (this.leads) this.anchors.tick()
  }

  heard(event: AuthorityEvent): void {
    if (event.type === 'schedule-changed') this.check(event.name)
    if (event.type !== 'lease-ended' || this.byName.size === 0) return
    const { holder, scopeKey } = event.lease
    for (const { name, open } of this.context.node.authority.machine.schedules())
      if (open?.place?.peer === holder && leaseKeyOfRun(open.place) === scopeKey) this.check(name)
  }

  /** Whether `peer` is unfit to be leader: its clock is wrong, so it would start scheduled runs at the wrong times. */
  isUnfit(peer: PeerId): boolean {
    return this.byName.size > 0 && hasWrongClock(this.context, peer)
  }

  private check(name: string): void {
    if (!this.leads) return
    const tracked = this.byName.get(name) ?? { state: 'idle' }
    this.byName.set(name, tracked)
    if (tracked.state === 'idle') void this.advance(name, tracked)
    else tracked.state = 'again'
  }

  private async advance(name: string, tracked: Tracked): Promise<void> {
    const { node, logger } = this.context
    tracked.state = 'busy'
    try {
      const step = await this.stepOf(name, tracked)
      if (step !== undefined && this.byName.get(name) === tracked) {
        const answer = await node.authority.proposeOwn(step)
        if (answer.ok) this.record(step)
      }
    } catch (thrown) {
      const error = toCodedError(thrown)
      logger[error.code === 'internal' ? 'error' : 'debug'](
        { schedule: name, err: error },
        'a step of a schedule failed, and is tried again',
      )
    }
    this.finish(name, tracked)
  }

  private finish(name: string, tracked: Tracked): void {
    const { state } = tracked
    tracked.state = 'idle'
    if (state === 'again') this.check(name)
  }

  private async stepOf(name: string, tracked: Tracked): Promise<LeaderScheduleCommand | undefined> {
    const { machine } = this.context.node.authority
    const row = machine.schedule(name)
    tracked.run = row?.open
    // Do nothing during the waiting period after a takeover: a run may still be executing under a lease that is missing from this log.
    if (row === undefined || machine.takeoverWait !== undefined) return undefined
    const anchorStep = await this.anchors.step(row, this.isWaiting(row, tracked))
    if (anchorStep === 'wait') tracked.blocker = 'its machine had not reported its own runs'
    if (anchorStep !== undefined) return anchorStep === 'wait' ? undefined : anchorStep
    if (machine.schedule(name) !== row) return undefined
    if (row.open === undefined) return this.stepWhileIdle(row, tracked)
    if (tracked.watch?.number !== row.open.number)
      tracked.watch = new ScheduleRunMonitor(this.context, row.open.number)
    tracked.blocker = `run ${row.open.number} had not ended`
    return await tracked.watch.step(row, row.open)
  }

  private stepWhileIdle(row: Schedule, tracked: Tracked): LeaderScheduleCommand | undefined {
    const { clock, self } = this.context
    tracked.watch = undefined
    const reading = parseSignedSchedule(row.versions[0].text)
    const now = clock.wall()
    if (row.isPaused || reading instanceof CodedError) return undefined
    if (row.doneUntilUnixMs - now > LIMITS.scheduleAheadMsMax) return this.rewind(row, tracked)
    tracked.aheadSince = undefined
    if (!this.isDue(row, reading, tracked, now) || this.isUnfit(self)) return undefined
    const step = decideRunOrMiss(row, reading, {
      now,
      blocker: tracked.blocker,
      isHeldUp: () => [...this.byName.values()].some(({ run }) => run && delaysCatchUpRuns(run, now)),
      findPlace: () => this.findPlace(row, reading, tracked),
    })
    if (step?.type === 'schedule.begin') tracked.run = { dueUnixMs: step.dueUnixMs, beganUnixMs: now }
    return step
  }

  /** Without this step, a clock that was a year ahead for a moment would stop the schedule for a year. */
  private rewind({ name }: Schedule, tracked: Tracked): LeaderScheduleCommand | undefined {
    const { clock, self } = this.context
    tracked.aheadSince ??= clock.now()
    if (clock.now() - tracked.aheadSince < LIMITS.scheduleRewindDelayMs || this.isUnfit(self))
      return undefined
    return { type: 'schedule.rewind', name, toUnixMs: unixMs(clock.wall() - LIMITS.scheduleRewindDelayMs) }
  }

  /** Whether a schedule that is pinned to a machine is due and has no unfinished run. */
  private isWaiting(row: Schedule, tracked: Tracked): boolean {
    if (row.anchor === undefined || row.isPaused || row.open !== undefined) return false
    const reading = parseSignedSchedule(row.versions[0].text)
    return !(reading instanceof CodedError) && this.isDue(row, reading, tracked, this.context.clock.wall())
  }

  /** Whether a due time has passed. Also sets a timer if the schedule is due soon. */
  private isDue(row: Schedule, { timetable }: ParsedSchedule, tracked: Tracked, now: UnixMs): boolean {
    if (tracked.next?.of !== row) tracked.next = { of: row, dueUnixMs: timetable.next(row.doneUntilUnixMs) }
    const leftMs = tracked.next.dueUnixMs - now
    tracked.stopTimer?.()
    if (leftMs <= 0) return true
    tracked.blocker = undefined
    if (leftMs <= TIMER_AHEAD_MS)
      tracked.stopTimer = this.context.scheduler.after(leftMs, () => this.check(row.name))
    return false
  }

  private findPlace(
    { name, versions: [version] }: Schedule,
    { settings }: ParsedSchedule,
    tracked: Tracked,
  ): RunAssignment | undefined {
    const wish = { name, settings, author: version.text.author }
    const gone = findAuthorGoneError(this.context, name, version)
    const place = gone === undefined ? placeScheduleRun(this.context, wish) : undefined
    if (place === undefined && gone === undefined) wakeMachinesForRun(this.context, wish)
    if (place === undefined)
      tracked.blocker = gone?.message ?? explainRunPlacement(this.context, wish).blocker
    return place
  }

  private record(step: LeaderScheduleCommand): void {
    const { events } = this.context
    const schedule = step.name
    if (step.type === 'schedule.miss')
      events.record({
        kind: 'task',
        type: 'task:schedule_missed',
        reason: 'missed',
        detail: { schedule, times: step.times, dueUnixMs: step.dueUnixMs, why: step.why },
      })
    if ('result' in step && step.result !== undefined) {
      const { state, exitCode, tookMs: ranMs, reason: cause } = step.result
      const [{ number: run, place } = {}] =
        this.context.node.authority.machine.schedule(schedule)?.ended ?? []
      events.record({
        kind: 'task',
        type: 'task:schedule_ended',
        reason: state,
        detail: {
          schedule,
          run,
          state,
          exitCode,
          ranMs,
          cause,
          worker: place && this.context.registry.nameOf(place.peer),
        },
      })
    }
  }
}
