/**
 * Every due time of a schedule either begins exactly one run or is listed as missed, and none is missed or left waiting while the
 * mesh is healthy. Only the task of the open run executes, and a run completes only if its command did.
 *
 * A machine that a schedule names runs it without the log, and corrects the list later. Such a schedule is judged by its
 * commands: each due time has one task, and a run is listed as completed only if its command did.
 */
import type { Observation, Observed } from '../observation.ts'
import { DUE_EVERY_MS, SETTLED_AFTER_MS } from '../schedule-facts.ts'
import { type Checker, REMEMBERED_ENDED_MAX, RecentMap, type Sink } from './checker.ts'

type Change = Observed<'schedule-changed'>

const STALLED = 'the last due times began no run in a healthy mesh'

const secondOf = (unixMs: number): number => Math.floor(unixMs / DUE_EVERY_MS)

export class DueTimes implements Checker {
  readonly name = 'due-times'
  private readonly sink: Sink
  /** The newest change of each schedule, from the node that applied it first. */
  private readonly newest = new Map<string, Change>()
  private readonly scheduleOfKey = new RecentMap<string, string>(REMEMBERED_ENDED_MAX)
  private readonly exited = new RecentMap<string, true>(REMEMBERED_ENDED_MAX)
  /** The schedule of each execution. */
  private readonly executing = new Map<string, string>()
  /** The task of each due time of a schedule with an anchor. */
  private readonly taskOfDue = new RecentMap<string, string>(REMEMBERED_ENDED_MAX)
  private settledAtMs = Number.POSITIVE_INFINITY

  constructor(sink: Sink) {
    this.sink = sink
  }

  observe(observation: Observation): void {
    if (observation.type === 'schedule-changed') this.changed(observation)
    else if (observation.type === 'command-spawned') this.spawned(observation)
    else if (observation.type === 'execution-started') this.started(observation)
    else if (observation.type === 'execution-ended') this.executing.delete(observation.execution)
    else if (observation.type === 'command-exited') this.exited.set(observation.key, true)
    else if (observation.type === 'phase' && observation.phase === 'heal')
      this.settledAtMs = observation.atMs + SETTLED_AFTER_MS
  }

  finish(): void {
    for (const change of this.newest.values())
      if (change.state === 'open') this.report(change, `run ${change.run} of ${change.name} never ended`)
  }

  private changed(change: Change): void {
    const { name, key } = change
    const before = this.newest.get(name)
    if (before !== undefined && change.index <= before.index) return
    this.newest.set(name, change)
    if (key !== undefined) this.scheduleOfKey.set(key, name)
    const fault = before && this.faultOf(before, change)
    if (fault !== undefined) this.report(change, `schedule ${name}: ${fault}`)
  }

  private faultOf(before: Change, change: Change): string | undefined {
    const { run, state, dueUnixMs, times, key = '' } = change
    if (state === 'completed' && this.exited.get(key) === undefined)
      return `run ${run} completed, but its command did not`
    if (change.isAnchored === true)
      return change.isPaused && change.doneUntilUnixMs - dueUnixMs > 2 * DUE_EVERY_MS ? STALLED : undefined
    const passed = secondOf(dueUnixMs) - secondOf(before.dueUnixMs)
    const listed = run === before.run ? times - before.times : times
    if (listed > 0 && passed <= 0) return `due time ${dueUnixMs} counts a second time, as run ${run}`
    if (passed !== listed)
      return `${passed} due times have passed until ${dueUnixMs}, and ${listed} are listed`
    if (listed > 0 && state === 'missed' && change.atMs > this.settledAtMs)
      return `due time ${dueUnixMs} was missed in a healthy mesh`
    if (change.isPaused && change.doneUntilUnixMs - dueUnixMs > 2 * DUE_EVERY_MS) return STALLED
    return state === 'failed'
      ? `run ${run} failed, although its command never does: ${change.why}`
      : undefined
  }

  private spawned(spawn: Observed<'command-spawned'>): void {
    const { due, key } = spawn
    if (due === undefined || this.newest.get(due.schedule)?.isAnchored !== true) return
    this.scheduleOfKey.set(key, due.schedule)
    const name = `${due.schedule} ${due.time}`
    const before = this.taskOfDue.get(name) ?? key
    if (before !== key && this.exited.get(before) !== undefined)
      this.report(spawn, `${name} runs a second time`)
    this.taskOfDue.set(name, key)
  }

  private started(start: Observed<'execution-started'>): void {
    const name = this.scheduleOfKey.get(start.key)
    if (name === undefined) return
    const { key, state, isAnchored } = this.newest.get(name) ?? {}
    if (isAnchored !== true && (key !== start.key || state !== 'open'))
      this.report(start, `${start.key} executes, but is not the open run of ${name}`)
    if ([...this.executing.values()].includes(name)) this.report(start, `two runs of ${name} overlap`)
    this.executing.set(start.execution, name)
  }

  private report({ node, atMs }: Pick<Change, 'node' | 'atMs'>, message: string): void {
    this.sink.violation({ checker: this.name, message, node, atMs })
  }
}
