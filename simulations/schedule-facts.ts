/** Facts about schedules. */
import type { Schedule } from '../src/authority/index.ts'
import type { PeerId } from '../src/base/index.ts'

/** A node has applied an entry that changed the schedule. */
export interface ScheduleFact {
  readonly type: 'schedule-changed'
  readonly node: PeerId
  readonly index: number
  readonly name: string
  readonly isPaused: boolean
  readonly doneUntilUnixMs: number
  /** The newest run, or the newest missed times. `run` is 0 for a new schedule. */
  readonly run: number
  readonly state: string
  readonly dueUnixMs: number
  readonly times: number
  readonly key: string | undefined
  readonly why: string | undefined
  /** A machine may run the schedule by itself. */
  readonly isAnchored?: boolean
}

export function scheduleFact(node: PeerId, index: number, row: Schedule): ScheduleFact {
  const { name, isPaused, doneUntilUnixMs, open, runs: run } = row
  const ended = open === undefined ? row.ended[0] : undefined
  const { dueUnixMs = doneUntilUnixMs, place } = open ?? ended ?? {}
  const state = ended?.result.state ?? (open === undefined ? 'new' : 'open')
  const newest = { run, state, dueUnixMs, times: ended?.times ?? 1, key: place && `task:${place.taskId}` }
  return {
    type: 'schedule-changed',
    node,
    index,
    name,
    isPaused,
    doneUntilUnixMs,
    ...newest,
    why: ended?.result.why,
    isAnchored: row.anchor !== undefined,
  }
}

export const describeSchedule = ({ name, run, state, dueUnixMs, key = 'no task' }: ScheduleFact): string =>
  `schedule ${name}: run ${run}, due at ${dueUnixMs}, is ${state} (${key})`

/** The schedules of a simulation are due every second. */
export const DUE_EVERY_MS = 1000
/** This long after the heal, every machine is back and every interrupted run has ended. */
export const SETTLED_AFTER_MS = 10_000
