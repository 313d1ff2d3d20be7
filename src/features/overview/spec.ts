/** The overview of the whole mesh, which `populi top` and the dashboard show. */

import { z } from 'zod'
import {
  absent,
  authoritySchema,
  count,
  defineCall,
  forecastSchema,
  gpuLastHourMetricsSchema,
  gpuSchema,
  leaseIdField,
  list,
  NO_AUDIT,
  nodeGpusSchema,
  nodeIdField,
  nodeSchema,
  number,
  optional,
  problemSchema,
  taskIdField,
  taskState,
  text,
  unixMsField,
} from '../../node/control/index.ts'
import { ADMIN, ALL } from '../../node/roles/index.ts'

const spaceSchema = z.object({ bytes: number, freeBytes: number })

const usageSchema = z.lazy(() =>
  z.object({
    cores: count,
    /** 100 when all cores are busy. */
    cpuPercent: number,
    memory: spaceSchema,
    /** The disk of the node's data directory. */
    disk: absent(spaceSchema),
  }),
)
export type UsageView = z.infer<typeof usageSchema>

const gpuHistorySchema = z.lazy(() =>
  z.object({
    runs: list(
      z.object({
        taskId: text,
        name: text,
        partOf: absent(text),
        /** The uuids of its GPUs. */
        gpus: list(text),
        state: z.enum(['completed', 'failed', 'stopped']),
        /** More than one for short members of an array in a row. `taskId` and `name` are then those of the last. */
        count,
        startedAgoMs: count,
        endedAgoMs: count,
      }),
    ),
    /** How far back no run is missing. */
    completeMs: count,
  }),
)
export type GpuHistory = z.infer<typeof gpuHistorySchema>

/** The fields that a machine reports and the overview passes on unchanged. */
const loadShape = {
  ...nodeGpusSchema.omit({ nodeId: true, self: true, isThere: true }).shape,
  /** `hour` is a GPU's usage history for the last hour. Absent if only the machine's gossiped record is known. */
  gpus: list(gpuSchema.extend({ hour: optional(gpuLastHourMetricsSchema) })),
  /** Absent for a machine that has not reported. */
  usage: optional(usageSchema),
  /** When its node last started without having stopped, by its own clock. Absent if it never did. */
  crashesUnixMs: optional(list(unixMsField)),
  /** The tasks that have ended on its GPUs in the last hours. Absent for a machine without GPUs. */
  gpuHistory: optional(gpuHistorySchema),
}

const waitsSchema = z.lazy(() =>
  z.object({
    /** How many tasks are ahead of this task in the queue. */
    ahead: absent(count),
    /** The machines with the fewest unmet conditions, each with those conditions. */
    places: list(
      z.object({
        node: nodeIdField,
        conditions: list(text),
        /** True if only other tasks are in the way there. */
        isBusy: optional(z.boolean()),
      }),
    ),
  }),
)

const taskShape = {
  taskId: taskIdField,
  /** The task's `--name`, or else the base name of its program. The overview never includes arguments, environment or output. */
  name: text,
  state: taskState,
  node: absent(nodeIdField),
  leaseId: absent(leaseIdField),
  /** The machine on which the user created the task. Set only if the task was handed over to a keeper. */
  typedOn: optional(nodeIdField),
  /** The array or group that the task belongs to. */
  partOf: optional(taskIdField),
  /** The schedule that has started the task. */
  schedule: optional(text),
  /** The reason code for the task's current state. */
  reason: absent(text),
  /** The status of the task, in the words of `populi explain`. */
  now: text,
  /** The task's queue position and what blocks it. Set only for the first few waiting tasks. */
  waits: absent(waitsSchema),
}

const reportedTaskSchema = z.object({ ...taskShape, createdAgoMs: count, inStateMs: count })

/** One machine's contribution to the overview. Times are sent as ages, because the machines' clocks may differ. */
export const nodeOverviewReportSchema = z.lazy(() =>
  z.object({
    ...loadShape,
    tasks: list(reportedTaskSchema),
    /** Tasks that have ended lately, the newest first. */
    ended: list(reportedTaskSchema),
    /** The number of unfinished tasks that did not fit into `tasks`. */
    moreTasks: count,
    /** The tasks that this machine runs for other machines, which may be offline. */
    guests: list(
      z.object({
        taskId: taskIdField,
        leaseId: absent(leaseIdField),
        name: text,
        submitter: text,
        inStateMs: count,
      }),
    ),
  }),
)
export type NodeOverviewReport = z.infer<typeof nodeOverviewReportSchema>

const machineSchema = nodeSchema.extend({
  ...loadShape,
  /** Where this machine's GPU and task data came from, and how old it is. */
  figures: z.object({
    /** `told` is the machine's own report. `record` is its gossiped record, which has no load and no tasks. */
    from: z.enum(['told', 'record']),
    /** The age of the data. Absent for a machine that was never seen. */
    ageMs: absent(number),
    /** The reason why there is no current report. Absent when there is one. */
    silence: optional(z.enum(['away', 'no_answer', 'not_allowed', 'too_many'])),
  }),
  moreTasks: count,
})
export type MeshMachineView = z.infer<typeof machineSchema>

const meshTaskSchema = z.lazy(() =>
  z.object({
    ...taskShape,
    /** The machine that manages the task: its keeper, or else the machine on which the user created it. */
    submitter: nodeIdField,
    createdUnixMs: unixMsField,
    /** The time at which the task entered its current state. */
    sinceUnixMs: unixMsField,
  }),
)
export type MeshTaskView = z.infer<typeof meshTaskSchema>

export const overviewSchema = z.lazy(() =>
  z.object({
    /** The node that built this overview. */
    node: nodeIdField,
    /** When the overview was built. All times in this view use the clock of `node`. */
    atUnixMs: unixMsField,
    authority: authoritySchema,
    machines: list(machineSchema),
    /** Unfinished tasks of the whole mesh, the oldest first. */
    tasks: list(meshTaskSchema),
    /** Recently ended tasks, the newest first. */
    ended: list(meshTaskSchema),
    banners: list(problemSchema),
    forecast: forecastSchema,
  }),
)
export type OverviewView = z.infer<typeof overviewSchema>

export interface TaskFailure {
  /** The task that printed `lines`. */
  readonly taskId: string
  /** The names of the failed members of an array or group, in the order in which they failed. */
  readonly members: readonly string[]
  readonly lines: readonly string[]
  /** The line that most likely names the cause. */
  readonly cause: string | undefined
}

/** One item of the recap with which `populi status` and the dashboard begin. */
export interface RecapEntry {
  readonly kind:
    | 'crashed'
    | 'cancelled'
    | 'failed'
    | 'restarted'
    | 'running'
    | 'files'
    | 'completed'
    | 'missing'
  readonly text: string
  /** Set if the entry is about one task. */
  readonly taskId?: string | undefined
  readonly schedule?: string | undefined
  readonly errorLine?: string | undefined
  /** What to type next, without the leading `populi`. */
  readonly commands: readonly string[]
}

/** Identifies a task to cancel, and the other machine on which it was submitted. */
const cancelRequestSchema = z.object({ taskId: text.min(1), node: text.min(1) })
export type CancelRequest = z.infer<typeof cancelRequestSchema>

export const OVERVIEW_CALLS = {
  /** Returns the mesh overview, waiting at most a second for other machines. Poll it every two seconds, and only while a user is watching. */
  overview: defineCall({ route: 'GET /v1/overview', roles: ALL, output: overviewSchema, audit: NO_AUDIT }),
  /** Returns only the forecast of the overview. */
  forecast: defineCall({ route: 'GET /v1/forecast', roles: ALL, output: forecastSchema, audit: NO_AUDIT }),
  /** Cancels a task that was submitted on another machine. Resolves when that machine has taken the request. */
  cancelAt: defineCall({
    route: 'POST /v1/cancel',
    roles: ADMIN,
    input: cancelRequestSchema,
    audit: ({ taskId, node }) => ({ action: 'task.cancel', subject: `${taskId} of ${node}` }),
  }),
}
