/**
 * Applies the commands about schedules (ADR 0062). Three rules hold whichever node leads, and whatever its clock says:
 *
 * - A due time begins a run only if it is later than every earlier one since the last rewind (ADR 0114), and no run is open.
 * - Only the machine that has the open run gets a lease for it.
 * - A run moves or ends only while it has no lease, and has had none since the leader checked.
 */
import { LIMITS, type UnixMs, unixMs, unreachable } from '../base/index.ts'
import { type AuthorityAnswer, acceptedAnswer, refusedAnswer } from './answers.ts'
import type { ApplyContext } from './apply-context.ts'
import type { CommandOf } from './commands.ts'
import { grantLease } from './lease-commands.ts'
import {
  type EndedRun,
  findLastRunDueTime,
  isRunFromBeforeTakeover,
  leaseKeyOfRun,
  type Schedule,
  type ScheduleCommand,
  type UnfinishedScheduleRun,
} from './schedule-rows.ts'
import type { AuthorityTables } from './tables.ts'

export function applyScheduleCommand(context: ApplyContext, command: ScheduleCommand): AuthorityAnswer {
  const { tables, proposal } = context
  const { name } = command
  const row = tables.schedules.get(name)
  if (command.type === 'schedule.put') return put(context, row, command)
  if (row === undefined) return refusedAnswer('schedule.unknown', { name })
  switch (command.type) {
    case 'schedule.remove':
      if (isLeased(tables, row) || isRunningOnAnchor(row)) return refuseAsRunning(row)
      tables.schedules.delete(name)
      return acceptedAnswer()
    case 'schedule.pause':
      if (row.isPaused === command.on) return acceptedAnswer()
      return store(context, { ...skipPastDueTimes(context, row), isPaused: command.on })
    case 'schedule.run':
      if (command.version !== row.versions[0].number) return refuseAsChanged(row)
      return open(context, row, { text: { ...command.signed, author: proposal.requester } })
    case 'schedule.cancel':
      if (row.open === undefined) return refusedAnswer('schedule.lacks', { name, what: 'unfinished run' })
      return store(context, { ...row, open: { ...row.open, isCancelled: true } })
    case 'schedule.lease':
      return lease(context, row, command)
    case 'schedule.begin':
    case 'schedule.miss':
      return passDueTime(context, row, command)
    case 'schedule.move':
    case 'schedule.end':
      return moveOrEndRun(context, row, command)
    case 'schedule.anchor': {
      const { anchor: _anchor, ...free } = row
      return store(context, command.peer === undefined ? free : { ...free, anchor: command.peer })
    }
    case 'schedule.rewind':
      if (row.open !== undefined) return refuseAsChanged(row)
      return store(context, { ...row, doneUntilUnixMs: command.toUnixMs })
    case 'schedule.report': {
      const reported = withReportedRun(row, command)
      return reported === undefined ? refuseAsChanged(row) : store(context, reported)
    }
    default:
      return unreachable(command)
  }
}

export function markSchedulesTakenOver({ schedules }: AuthorityTables, takenOverUnixMs: UnixMs): void {
  for (const row of schedules.values()) schedules.put(row.name, { ...row, takenOverUnixMs })
}

function put(
  context: ApplyContext,
  row: Schedule | undefined,
  command: CommandOf<'schedule.put'>,
): AuthorityAnswer {
  const { name, replaces, signed } = command
  const { atUnixMs, requester: author } = context.proposal
  if (replaces !== (row?.versions[0].number ?? 0)) return refuseAsChanged(command)
  const version = { number: replaces + 1, atUnixMs, text: { ...signed, author } }
  const isPaused = command.pauses === true || row?.isPaused === true
  if (row !== undefined) {
    const older = row.versions.slice(0, LIMITS.scheduleVersionsMax - 1)
    const { keepsDue, missed } = command
    const isMissed = missed !== undefined && missed.dueUnixMs > row.doneUntilUnixMs && row.open === undefined
    const listed = isMissed
      ? withMissed(context, row, { ...missed, why: 'its times were changed before it could run' })
      : row
    return store(context, {
      ...(keepsDue ? row : skipPastDueTimes(context, listed)),
      isPaused,
      versions: [version, ...older],
    })
  }
  const max = LIMITS.schedulesMax
  if (context.tables.schedules.size >= max) return refusedAnswer('schedule.too_many', { max })
  const unused = { isPaused, doneUntilUnixMs: atUnixMs, runs: 0, ended: [] }
  return store(context, { name, versions: [version], ...unused })
}

/** Skips all due times up to now, so that no run is started late after a pause or a change of the timetable. */
const skipPastDueTimes = ({ proposal }: ApplyContext, row: Schedule): Schedule => ({
  ...row,
  doneUntilUnixMs: unixMs(Math.max(row.doneUntilUnixMs, proposal.atUnixMs)),
})

function passDueTime(
  context: ApplyContext,
  before: Schedule,
  command: CommandOf<'schedule.begin' | 'schedule.miss'>,
): AuthorityAnswer {
  const { dueUnixMs } = command
  const [{ number, text }] = before.versions
  if (dueUnixMs <= before.doneUntilUnixMs || command.version !== number) return refuseAsChanged(before)
  if (before.isPaused || before.open !== undefined) return refuseAsChanged(before)
  const row = { ...before, doneUntilUnixMs: dueUnixMs }
  if (command.type === 'schedule.begin') return open(context, row, { text, dueUnixMs, place: command.place })
  return store(context, withMissed(context, row, command))
}

function withMissed(
  context: ApplyContext,
  row: Schedule,
  { dueUnixMs, times, why }: Pick<CommandOf<'schedule.miss'>, 'dueUnixMs' | 'times' | 'why'>,
): Schedule {
  const result = { state: 'missed', why } as const
  const [last, ...older] = row.ended
  // Merge consecutive misses, so that a machine that is off for a week does not push all real runs out of the list.
  if (last?.times !== undefined)
    return { ...row, ended: [{ ...last, dueUnixMs, result, times: last.times + times }, ...older] }
  const missed = { ...nextRun(context, row), dueUnixMs, result, times }
  return withEnded({ ...row, runs: missed.number }, missed)
}

/**
 * Adds a run that the schedule's anchor machine started without the leader. If the leader had recorded that run as missed, the miss is
 * removed.
 * @returns `undefined` when the report conflicts with the row.
 */
export function withReportedRun(
  row: Schedule,
  { version, dueUnixMs, beganUnixMs, place, result }: Omit<CommandOf<'schedule.report'>, 'type' | 'name'>,
): Schedule | undefined {
  if (row.open !== undefined || row.anchor !== place.peer || dueUnixMs <= findLastRunDueTime(row))
    return undefined
  const wrong = row.ended.findLast(
    (run) => run.result.state === 'missed' && run.version === version && (run.dueUnixMs ?? 0) >= dueUnixMs,
  )
  const ended = row.ended.flatMap((run) => {
    if (run !== wrong) return run
    return (run.times ?? 1) > 1 ? { ...run, times: (run.times ?? 1) - 1 } : []
  })
  const number = row.runs + 1
  const doneUntilUnixMs = unixMs(Math.max(row.doneUntilUnixMs, dueUnixMs))
  const run = { number, version, dueUnixMs, beganUnixMs, place, leases: 1 }
  const next = { ...row, ended, runs: number, doneUntilUnixMs }
  if (result !== undefined) return withEnded(next, { ...run, result })
  const { text } = row.versions.find((one) => one.number === version) ?? row.versions[0]
  return { ...next, open: { ...run, text, isCancelled: false } }
}

/** Whether the unfinished run has started on the schedule's anchor machine, where it may continue without a lease. */
export const isRunningOnAnchor = ({ open: run, anchor }: Schedule): boolean =>
  run !== undefined && run.leases > 0 && anchor !== undefined && run.place?.peer === anchor

function open(
  context: ApplyContext,
  row: Schedule,
  run: Pick<UnfinishedScheduleRun, 'text' | 'dueUnixMs' | 'place'>,
): AuthorityAnswer {
  if (row.open !== undefined) return refuseAsRunning(row)
  const next = nextRun(context, row)
  return store(context, { ...row, runs: next.number, open: { ...next, ...run, isCancelled: false } })
}

const nextRun = ({ proposal }: ApplyContext, { runs, versions }: Schedule): Omit<EndedRun, 'result'> => ({
  number: runs + 1,
  version: versions[0].number,
  beganUnixMs: proposal.atUnixMs,
  leases: 0,
})

function lease(
  context: ApplyContext,
  row: Schedule,
  { taskId, ttlMs }: CommandOf<'schedule.lease'>,
): AuthorityAnswer {
  const { open: run } = row
  const holder = context.proposal.requester
  if (run?.place?.peer !== holder || run.place.taskId !== taskId) return refuseAsChanged(row)
  if (run.isCancelled || isRunFromBeforeTakeover(row)) return refuseAsChanged(row)
  const answer = grantLease(context, {
    type: 'lease.grant',
    scopeKey: leaseKeyOfRun(run.place),
    holder,
    ttlMs,
  })
  if (answer.ok) context.tables.schedules.put(row.name, { ...row, open: { ...run, leases: run.leases + 1 } })
  return answer
}

function moveOrEndRun(
  context: ApplyContext,
  row: Schedule,
  command: CommandOf<'schedule.move' | 'schedule.end'>,
): AuthorityAnswer {
  const { open: run, ...closed } = row
  if (run?.number !== command.run) return refuseAsChanged(row)
  if (run.leases !== command.leases || isLeased(context.tables, row)) return refuseAsChanged(row)
  if (command.type === 'schedule.move')
    return store(context, { ...row, open: { ...run, place: command.place } })
  const { text: _text, isCancelled: _isCancelled, ...kept } = run
  return store(context, withEnded(closed, { ...kept, result: command.result }))
}

const withEnded = (row: Schedule, run: EndedRun): Schedule => ({
  ...row,
  ended: [run, ...row.ended].slice(0, LIMITS.scheduleRunsKeptMax),
})

const isLeased = (tables: AuthorityTables, { open: run }: Schedule): boolean =>
  run?.place !== undefined && tables.leaseOfKey.has(leaseKeyOfRun(run.place))

/** Saves the schedule, emits `schedule-changed`, and answers with the number of the newest run. */
function store({ tables, events }: ApplyContext, row: Schedule): AuthorityAnswer {
  tables.schedules.put(row.name, row)
  events.push({ type: 'schedule-changed', name: row.name })
  return acceptedAnswer(row.runs)
}

const refuseAsChanged = ({ name }: { readonly name: string }): AuthorityAnswer =>
  refusedAnswer('schedule.changed', { name })
const refuseAsRunning = ({ name, runs }: Schedule): AuthorityAnswer =>
  refusedAnswer('schedule.running', { name, run: runs })
