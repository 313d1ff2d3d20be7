/** The statistics of a rollout stage. They are kept as running totals, because a busy node drops ended tasks and events within a week. */

import { z } from 'zod'
import { LIMITS, type NodeId } from '../../../base/index.ts'
import { list, type NodeEvent, number, optional, text } from '../../../node/control/index.ts'
import { cancelLatencyMs, type TaskHistoryEntry, type TaskRecord } from '../../../task/index.ts'
import { failureTallySchema } from '../spec.ts'

export const statisticsSchema = z.object({
  /** Tasks that were offered to another machine. One that fell back to this machine counts as failed. */
  remote: failureTallySchema,
  home: failureTallySchema,
  cancelsMs: list(number),
  /** `owner` and `secrets` describe the latest violation of the gate with that name. Either violation triggers a rollback. */
  owner: optional(text),
  secrets: optional(text),
})
export type StageStatistics = z.infer<typeof statisticsSchema>
export type FailureTally = StageStatistics['home']

const NONE = { ended: 0, failed: 0 }
export const NO_STATISTICS: StageStatistics = { remote: NONE, home: NONE, cancelsMs: [] }

export const addFailureTallies = (one: FailureTally, other: FailureTally): FailureTally => ({
  ended: one.ended + other.ended,
  failed: one.failed + other.failed,
})

export function mergeStageStatistics(older: StageStatistics, newer: StageStatistics): StageStatistics {
  return {
    remote: addFailureTallies(older.remote, newer.remote),
    home: addFailureTallies(older.home, newer.home),
    cancelsMs: [...older.cancelsMs, ...newer.cancelsMs].slice(-LIMITS.stageCancelsMax),
    owner: newer.owner ?? older.owner,
    secrets: newer.secrets ?? older.secrets,
  }
}

export const p95 = (values: readonly number[]): number | undefined =>
  values.toSorted((one, other) => one - other)[Math.ceil(values.length * 0.95) - 1]

export const listRemoteOffers = ({ history }: TaskRecord, self: NodeId): TaskRecord['history'] =>
  history.filter(({ state, node }) => state === 'offered' && node !== self)

/** The task's cancel latency, if any. Skips tasks that never ran (their cancel is instant) and Ctrl-C (the command decides how long that takes). */
export const cancelLatenciesMsOf = ({ starts, runs, isInterrupted }: TaskRecord): readonly number[] =>
  starts === 0 || isInterrupted === true ? [] : [cancelLatencyMs(runs) ?? []].flat()

/** One task's contribution to the stage statistics. @param record the record of a task that has ended. */
export function statisticsOfTask(record: TaskRecord, self: NodeId): StageStatistics {
  const { state, history, attempts } = record
  const statistics = { ...NO_STATISTICS, owner: violationOf(record, self) }
  const tally = (hasFailed: boolean): FailureTally =>
    state === 'cancelled' || attempts === 0 ? NONE : { ended: 1, failed: Number(hasFailed) }
  const hasFailed = state === 'failed' && !isFaultOfCommand(record)
  if (listRemoteOffers(record, self).length === 0) return { ...statistics, home: tally(hasFailed) }
  const remote = tally(hasFailed || history.some((change) => change.state === 'fallback'))
  return { ...statistics, remote, cancelsMs: cancelLatenciesMsOf(record) }
}

/** A nonzero exit code or a missing program is not a failure of the mesh. */
const isFaultOfCommand = ({ outcome }: TaskRecord): boolean =>
  outcome?.cause === 'exited' || outcome?.cause === 'spawn-failed'

function violationOf(record: TaskRecord, self: NodeId): string | undefined {
  const { taskId, finalResults, fallback, on = self, attempt } = record
  if (finalResults > 1) return `task ${taskId} has ${finalResults} final results`
  const isUnleased = ({ leaseId, reason }: TaskHistoryEntry): boolean =>
    leaseId === undefined && reason !== 'bound_without_lease'
  if (listRemoteOffers(record, self).some(isUnleased))
    return `task ${taskId} went to another machine without a lease`
  const isAgainstPolicy =
    fallback === 'none' && on.toLowerCase() !== self && attempt?.nodeId === self && attempt.started
  return isAgainstPolicy ? `task ${taskId} ran here, although it was meant for ${on} alone` : undefined
}

/** Checks an event for a leaked secret or a forced lease. Returns statistics with that violation, or `undefined` if there is none. */
export function statisticsOfEvent(
  { type, sequence, detail }: NodeEvent,
  secrets: readonly string[],
): StageStatistics | undefined {
  if (secrets.some((secret) => Object.values(detail).some((value) => String(value).includes(secret))))
    return { ...NO_STATISTICS, secrets: `event ${sequence} (${type}) contains a token of this node` }
  if (type !== 'lease:forced') return undefined
  return {
    ...NO_STATISTICS,
    owner: `lease ${detail['leaseId']} was taken by force, so its task may have run twice`,
  }
}
