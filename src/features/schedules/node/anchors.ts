/**
 * The leader's side of schedules that are pinned to a machine with `--on` (ADR 0062). The *anchor* in the log is the machine that may be
 * running a schedule without a leader. It is set before that machine gets its copy, and changes only when the machine has confirmed that
 * it has dropped the copy, or is retired or expelled.
 */

import { findLastRunDueTime, type LeaderScheduleCommand, type Schedule } from '../../../authority/index.ts'
import { CodedError, LIMITS, type PeerId, type TaskId, unixMs } from '../../../base/index.ts'
import {
  type AnchorRunsReport,
  type AnchorSyncRequest,
  PRUNE_SCHEDULE_COPIES,
  SYNC_SCHEDULE,
} from './own-schedules.ts'
import { findPinnedMachine } from './run-placement.ts'
import type { ScheduleContext } from './schedule-context.ts'
import { parseSignedSchedule } from './schedule-text.ts'

const REQUEST_TIMEOUT_MS = 2000

export class ScheduleAnchorSync {
  private readonly context: ScheduleContext
  /** By schedule name: the version and pause state that the schedule's anchor (the machine it is pinned to) last acknowledged. */
  private readonly confirmed = new Map<string, string>()
  /** For each machine, the last list sent of the schedules that it should keep: their names, joined by newlines. */
  private readonly told = new Map<PeerId, string>()

  constructor(context: ScheduleContext) {
    this.context = context
  }

  /** Clears the cached state when leadership changes, because a new leader does not know which copies the machines have. */
  forget(): void {
    this.confirmed.clear()
    this.told.clear()
  }

  /** Sends each machine the names of the schedules pinned to it, so that it drops its copies of removed schedules, which are no longer synced. */
  tick(): void {
    const { node, registry } = this.context
    const { machine } = node.authority
    for (const name of this.confirmed.keys()) if (!machine.schedule(name)?.anchor) this.confirmed.delete(name)
    const anchored = Map.groupBy(machine.schedules(), ({ anchor }) => anchor)
    for (const { peer } of registry.list()) {
      const names = (anchored.get(peer) ?? []).map(({ name }) => name)
      const list = names.join('\n')
      if (this.told.get(peer) === list || !this.isReachable(peer)) continue
      this.told.set(peer, list)
      const body = { index: machine.appliedIndex, names }
      node.rpc
        .request(peer, PRUNE_SCHEDULE_COPIES, body, REQUEST_TIMEOUT_MS)
        .catch(() => this.told.delete(peer))
    }
  }

  /** Syncs a pinned schedule with its machine. @returns a step to propose, `wait` if no run or miss may be recorded yet, or `undefined` to proceed. */
  async step(row: Schedule, isDue: boolean): Promise<LeaderScheduleCommand | 'wait' | undefined> {
    const { node, registry } = this.context
    const { name, anchor, isPaused, versions } = row
    const wanted = findPinnedMachine(this.context, row)
    if (anchor === undefined) return wanted && { type: 'schedule.anchor', name, peer: wanted }
    if (!registry.isAdmitted(anchor)) return { type: 'schedule.anchor', name }
    const isLeaving = anchor !== wanted
    const state = `${versions[0].number} ${versions[0].atUnixMs} ${isPaused} ${isLeaving}`
    const isReachable = this.isReachable(anchor)
    if (isLeaving && !isReachable && node.orders.adminState(anchor).isRetired)
      return { type: 'schedule.anchor', name }
    if (isReachable && this.confirmed.get(name) === state && !isDue && !isLeaving) return undefined
    this.confirmed.delete(name)
    const own = isReachable ? await syncAnchor(this.context, name, anchor) : undefined
    if (own === undefined) return isLeaving ? 'wait' : undefined
    const report = this.reportOf(row, anchor, own)
    if (row.open === undefined && (report !== undefined || own.isBusy)) return report ?? 'wait'
    if (report === undefined) this.confirmed.set(name, state)
    return isLeaving && row.open === undefined ? { type: 'schedule.anchor', name } : undefined
  }

  /** Builds the step that records the pinned machine's oldest unrecorded run. Due times missed before that run are recorded first. */
  private reportOf(
    row: Schedule,
    peer: PeerId,
    { runs }: AnchorRunsReport,
  ): LeaderScheduleCommand | undefined {
    const { name, versions, doneUntilUnixMs: done } = row
    const from = Math.max(findLastRunDueTime(row), versions.at(-1)?.atUnixMs ?? 0)
    const until = this.context.clock.wall() + LIMITS.scheduleClocksApartMsMax
    const unlisted = runs.filter(({ dueUnixMs }) => from < dueUnixMs && dueUnixMs <= until)
    const [oldest] = unlisted
    if (oldest === undefined) return undefined
    const { taskId, ...run } = oldest
    const reading = parseSignedSchedule(versions[0].text)
    // A list at its size limit may have dropped older runs, so earlier due times are not recorded as missed.
    const mayHaveGap = unlisted.length < LIMITS.scheduleRunsKeptMax && !row.isPaused
    if (mayHaveGap && !(reading instanceof CodedError)) {
      const dueUnixMs = reading.timetable.newest(done, run.dueUnixMs - 1)
      const why = `neither a leader nor ${this.context.registry.nameOf(peer)} could begin it`
      const times = dueUnixMs && reading.timetable.count(done, dueUnixMs)
      if (dueUnixMs && times)
        return { type: 'schedule.miss', name, version: versions[0].number, dueUnixMs, times, why }
    }
    return { type: 'schedule.report', name, ...run, place: { peer, taskId: taskId as TaskId } }
  }

  private isReachable(peer: PeerId): boolean {
    return peer === this.context.self || this.context.node.membership.isReachable(peer)
  }
}

/**
 * Brings a machine's copy of a schedule to the state of this node's replica. The machine refuses an older state than it has seen, so
 * any admin may do this. @returns `undefined` if the machine has not confirmed it.
 */
export async function syncAnchor(
  context: ScheduleContext,
  name: string,
  peer: PeerId,
): Promise<AnchorRunsReport | undefined> {
  const { rpc, authority } = context.node
  const row = authority.machine.schedule(name)
  const runs = row?.anchor === peer && !row.isPaused && findPinnedMachine(context, row) === peer
  const question = { index: authority.machine.appliedIndex, name, ...(runs && { copy: buildCopy(row) }) }
  try {
    return await rpc.request(peer, SYNC_SCHEDULE, question, REQUEST_TIMEOUT_MS)
  } catch (thrown) {
    if (thrown instanceof CodedError) return undefined
    throw thrown
  }
}

function buildCopy(row: Schedule): AnchorSyncRequest['copy'] {
  const [{ number: version, text }] = row.versions
  // Do not report the unfinished run's due time as done, because the pinned machine may never have received that run.
  const open = row.open?.version === version ? row.open.dueUnixMs : undefined
  const doneUntilUnixMs = open === row.doneUntilUnixMs ? unixMs(open - 1) : row.doneUntilUnixMs
  return { version, text, doneUntilUnixMs }
}
