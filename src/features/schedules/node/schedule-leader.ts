/**
 * The leader's part of schedules: it looks at each one, and proposes its next step. It looks with the tick of the autopilot, which
 * also covers clocks that are set and machines that slept, and sets a timer only for the last second before a due time.
 */

import {
  type AuthorityEvent,
  keyOfPlace,
  type RunPlace,
  type Schedule,
  type ScheduleStep,
} from '../../../authority/index.ts'
import { CodedError, type PeerId, toCodedError, type UnixMs } from '../../../base/index.ts'
import type { StopTimer } from '../../../node/index.ts'
import { Anchors } from './anchors.ts'
import { holdsOthersUp, stepWhenDue } from './due-times.ts'
import { authorGone, hasWrongClock, placeFor, prospectsOf } from './obstacles.ts'
import { RunWatch } from './run-watch.ts'
import type { ScheduleContext } from './schedule-context.ts'
import { type Reading, readingOf } from './schedule-text.ts'

/** Longer than the time between two ticks. */
const TIMER_AHEAD_MS = 1000

/** What this leader remembers of a schedule. */
interface Care {
  /** There is one question or proposal at a time. `again`: something has happened meanwhile. */
  state: 'idle' | 'busy' | 'again'
  next?: { readonly of: Schedule; readonly dueUnixMs: number }
  stopTimer?: StopTimer
  obstacle?: string | undefined
  watch?: RunWatch | undefined
  /** The run that is open or was just proposed. */
  run?: Parameters<typeof holdsOthersUp>[0] | undefined
}

export class ScheduleLeader {
  private readonly context: ScheduleContext
  private readonly cares = new Map<string, Care>()
  private readonly anchors: Anchors
  private leads = false

  constructor(context: ScheduleContext) {
    this.anchors = new Anchors(context)
    this.context = context
  }

  lead(on: boolean): void {
    if (on === this.leads) return
    this.leads = on
    for (const { stopTimer } of this.cares.values()) stopTimer?.()
    this.cares.clear()
    this.anchors.forget()
    this.tick()
  }

  tick(): void {
    const { machine } = this.context.node.authority
    for (const name of this.cares.keys()) if (machine.schedule(name) === undefined) this.cares.delete(name)
    for (const { name } of machine.schedules()) this.look(name)
    if (this.leads) this.anchors.tick()
  }

  heard(event: AuthorityEvent): void {
    if (event.type === 'schedule-changed') this.look(event.name)
    if (event.type !== 'lease-ended' || this.cares.size === 0) return
    const { holder, scopeKey } = event.lease
    for (const { name, open } of this.context.node.authority.machine.schedules())
      if (open?.place?.peer === holder && keyOfPlace(open.place) === scopeKey) this.look(name)
  }

  /** Whether `peer` should not lead, because it would begin runs at wrong times. */
  isUnfit(peer: PeerId): boolean {
    return this.cares.size > 0 && hasWrongClock(this.context, peer)
  }

  private look(name: string): void {
    if (!this.leads) return
    const care = this.cares.get(name) ?? { state: 'idle' }
    this.cares.set(name, care)
    if (care.state === 'idle') void this.attend(name, care)
    else care.state = 'again'
  }

  private async attend(name: string, care: Care): Promise<void> {
    const { node, logger } = this.context
    care.state = 'busy'
    try {
      const step = await this.stepOf(name, care)
      if (step !== undefined && this.cares.get(name) === care) {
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
    this.finish(name, care)
  }

  private finish(name: string, care: Care): void {
    const { state } = care
    care.state = 'idle'
    if (state === 'again') this.look(name)
  }

  private async stepOf(name: string, care: Care): Promise<ScheduleStep | undefined> {
    const { machine } = this.context.node.authority
    const row = machine.schedule(name)
    care.run = row?.open
    // During the wait, a run may still execute under a lease that this log lacks.
    if (row === undefined || machine.takeoverWait !== undefined) return undefined
    const ofAnchor = await this.anchors.step(row, this.isWaiting(row, care))
    if (ofAnchor === 'wait') care.obstacle = 'its machine had not reported its own runs'
    if (ofAnchor !== undefined) return ofAnchor === 'wait' ? undefined : ofAnchor
    if (machine.schedule(name) !== row) return undefined
    if (row.open === undefined) return this.stepWhileIdle(row, care)
    if (care.watch?.number !== row.open.number) care.watch = new RunWatch(this.context, row.open.number)
    care.obstacle = `run ${row.open.number} had not ended`
    return await care.watch.step(row, row.open)
  }

  private stepWhileIdle(row: Schedule, care: Care): ScheduleStep | undefined {
    const { clock, self } = this.context
    care.watch = undefined
    const reading = readingOf(row.versions[0].text)
    const now = clock.wall()
    if (row.isPaused || reading instanceof CodedError) return undefined
    if (!this.isDue(row, reading, care, now) || this.isUnfit(self)) return undefined
    const step = stepWhenDue(row, reading, {
      now,
      obstacle: care.obstacle,
      isHeldUp: () => [...this.cares.values()].some(({ run }) => run && holdsOthersUp(run, now)),
      findPlace: () => this.findPlace(row, reading, care),
    })
    if (step?.type === 'schedule.begin') care.run = { dueUnixMs: step.dueUnixMs, beganUnixMs: now }
    return step
  }

  /** Whether a due time of a schedule with an anchor waits for a run. */
  private isWaiting(row: Schedule, care: Care): boolean {
    if (row.anchor === undefined || row.isPaused || row.open !== undefined) return false
    const reading = readingOf(row.versions[0].text)
    return !(reading instanceof CodedError) && this.isDue(row, reading, care, this.context.clock.wall())
  }

  /** Sets the timer if the schedule is due soon. */
  private isDue(row: Schedule, { timetable }: Reading, care: Care, now: UnixMs): boolean {
    if (care.next?.of !== row) care.next = { of: row, dueUnixMs: timetable.next(row.doneUntilUnixMs) }
    const leftMs = care.next.dueUnixMs - now
    care.stopTimer?.()
    if (leftMs <= 0) return true
    care.obstacle = undefined
    if (leftMs <= TIMER_AHEAD_MS)
      care.stopTimer = this.context.scheduler.after(leftMs, () => this.look(row.name))
    return false
  }

  private findPlace(
    { name, versions: [version] }: Schedule,
    { settings }: Reading,
    care: Care,
  ): RunPlace | undefined {
    const wish = { name, settings, author: version.text.author }
    const gone = authorGone(this.context, name, version)
    const place = gone === undefined ? placeFor(this.context, wish) : undefined
    if (place === undefined) care.obstacle = gone?.message ?? prospectsOf(this.context, wish).obstacle
    return place
  }

  private record(step: ScheduleStep): void {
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
          worker: place && this.context.book.nameOf(place.peer),
        },
      })
    }
  }
}
