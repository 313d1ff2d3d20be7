/**
 * This machine's report for the overview: its usage, its GPUs with their last hour, the tasks that were submitted here,
 * and those that it runs for others. It has the name of a task, but never its arguments, environment or output.
 */

import { isTakenByTasks, LIMITS, type PeerId, type UnixMs } from '../../../base/index.ts'
import type { GpuLastHourMetrics, NodeEvent, NodeGpusView } from '../../../node/control/index.ts'
import { defaultTaskNameOf, describeTaskState, toJson } from '../../../node/index.ts'
import { isTransientReason, type PlacementPlan } from '../../../placement/index.ts'
import type { Outlook, TaskExplanation } from '../../../queue/index.ts'
import { isFinal, type OfferRecord, type TaskRecord } from '../../../task/index.ts'
import type { GpuHistory, NodeOverviewReport, UsageView } from '../spec.ts'

type ReportedTask = NodeOverviewReport['tasks'][number]

interface OwnFacts {
  readonly gpus: NodeGpusView | undefined
  readonly usage?: UsageView
  /** The events of the kind `node`. */
  readonly events?: readonly NodeEvent[]
  readonly outlook?: Outlook
  readonly gpuHistory?: GpuHistory | undefined
  readonly hourOf: (uuid: string) => GpuLastHourMetrics | undefined
  /** Tasks that were submitted here, the oldest first. */
  readonly tasks: readonly TaskRecord[]
  /** The placement plans of the first waiting tasks, in queue order. */
  readonly waiting: readonly TaskExplanation[]
  /** The tasks that run here for other machines. */
  readonly guests: readonly OfferRecord[]
  readonly nameOf: (peer: PeerId) => string
  readonly now: UnixMs
}

/** A report that is too large has no outlook. */
export type ReportWithOutlook = NodeOverviewReport & { readonly outlook?: Outlook | undefined }

export function buildNodeOverviewReport(facts: OwnFacts): ReportWithOutlook {
  const { gpus, others = [], driver, cuda, trouble: problem } = facts.gpus ?? { gpus: [] }
  const { now, nameOf, hourOf } = facts
  // Sort queued tasks last, so that thousands of them cannot push running tasks out of the truncated list.
  const ordered = facts.tasks
    .filter(({ state }) => !isFinal(state))
    .toSorted((a, b) => Number(a.state === 'queued') - Number(b.state === 'queued'))
  const reported = ordered.slice(0, LIMITS.overviewTasksMax).map((record) => reportTask(record, facts))
  const crashes = (facts.events ?? []).filter(({ detail }) => detail['afterCrash'] === true)
  return trimToSizeLimit({
    driver,
    cuda,
    trouble: problem,
    others,
    usage: facts.usage,
    ...(crashes.length > 0 && { crashesUnixMs: crashes.map(({ atUnixMs }) => atUnixMs) }),
    outlook: facts.outlook,
    gpuHistory: facts.gpuHistory,
    gpus: gpus.map((gpu) => ({
      ...gpu,
      hour: hourOf(gpu.uuid),
      // Omit the GPU's other programs, and all names: they are private to this machine's owner.
      now: gpu.now && {
        ...gpu.now,
        programs: gpu.now.programs.flatMap((one) => (one.isTask ? { ...one, name: undefined } : [])),
      },
    })),
    tasks: reported,
    ended: endedOf(facts).map((record) => reportTask(record, facts)),
    moreTasks: ordered.length - reported.length,
    guests: facts.guests
      .slice(0, LIMITS.overviewTasksMax)
      .map(({ taskId, leaseId, submitter, work, runs, shared }) => ({
        taskId: String(taskId) as ReportedTask['taskId'],
        leaseId,
        submitter: nameOf(submitter),
        name: shared?.name ?? (work === undefined ? 'unknown' : defaultTaskNameOf(work)),
        inStateMs: age(runs[0]?.atUnixMs ?? now, now),
      })),
  })
}

function isNewestOfItsSchedule(): (record: TaskRecord) => boolean {
  const seen = new Set<string>()
  return ({ schedule }) =>
    schedule === undefined || (!seen.has(schedule.name) && Boolean(seen.add(schedule.name)))
}

const endedOf = ({ tasks, now }: OwnFacts): readonly TaskRecord[] =>
  tasks
    .filter(({ replacedBy }) => replacedBy === undefined)
    .filter(({ partOf, state }) => partOf === undefined || state === 'failed')
    .filter(({ endedUnixMs = 0 }) => now - endedUnixMs < LIMITS.overviewEndedMsMax)
    .toSorted((one, other) => (other.endedUnixMs ?? 0) - (one.endedUnixMs ?? 0))
    .filter(isNewestOfItsSchedule())
    .slice(0, LIMITS.overviewEndedMax)

function reportTask(record: TaskRecord, { waiting, now }: OwnFacts): ReportedTask {
  const { taskId, name, work, state, attempt, reason, createdUnixMs, history, outcome } = record
  const turn = waiting.findIndex((one) => one.taskId === taskId)
  const { plan, prepared = [] } = waiting[turn] ?? {}
  // Find when the task first entered this state. A submitter records the same state again after it has been offline.
  const entered = history.find((change) => change.state === state && change.leaseId === attempt?.leaseId)
  // A task that is back in the queue has not waited while it ran.
  const since =
    state === 'queued' ? history[history.findLastIndex((change) => change.state === 'running') + 1] : entered
  return {
    taskId,
    state,
    reason,
    node: attempt?.nodeId,
    leaseId: attempt?.leaseId,
    ...(record.typedOn && { typedOn: record.typedOn }),
    ...(record.partOf && { partOf: record.partOf }),
    ...(record.schedule && { schedule: record.schedule.name }),
    name: name ?? defaultTaskNameOf(work),
    // Errors are omitted, because they may quote the command. So are further lines, which quote a setup.
    now: describeTaskState(
      {
        ...record,
        error: undefined,
        outcome: outcome && { ...outcome, error: undefined },
      },
      prepared.map(({ text }) => text),
    ).replace(/\n.*/s, ''),
    waits: plan && {
      ahead: waiting[turn]?.place?.ahead ?? turn,
      places: reason === 'preparing' ? [] : placesOf(plan, prepared),
    },
    createdAgoMs: age(createdUnixMs, now),
    inStateMs: age(since?.atUnixMs ?? createdUnixMs, now),
  }
}

/** The nodes that may become eligible for the task, those with the fewest unmet conditions first. */
const placesOf = ({ verdicts }: PlacementPlan, prepared: TaskExplanation['prepared']) =>
  verdicts
    .filter(({ eligible, reasons }) => !eligible && reasons.every(isTransientReason))
    .toSorted((one, other) => one.conditions.length - other.conditions.length)
    .slice(0, LIMITS.overviewPlacesMax)
    .map(({ nodeId: node, peer, conditions, reasons }) => ({
      node,
      ...(reasons.every(isTakenByTasks) && { isBusy: true }),
      conditions: [...conditions, ...prepared.flatMap((one) => (one.peer === peer ? one.text : []))],
    }))

/** Never negative, even if the wall clock was set back. */
const age = (at: UnixMs, now: UnixMs): number => Math.max(0, Math.round(now - at))

/** Drops tasks from the end of the list until the report fits the size limit. */
function trimToSizeLimit(part: ReportWithOutlook): ReportWithOutlook {
  const { tasks, moreTasks } = part
  if (Buffer.byteLength(toJson(part)) <= LIMITS.overviewBytesMax) return part
  if (tasks.length === 0) return { ...part, outlook: undefined }
  const kept = tasks.slice(0, Math.floor(tasks.length / 2))
  return trimToSizeLimit({ ...part, tasks: kept, moreTasks: moreTasks + tasks.length - kept.length })
}
