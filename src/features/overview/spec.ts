/** The overview of the whole mesh, which `populi top` and the dashboard show. */

import { z } from 'zod'
import {
  absent,
  authoritySchema,
  bannerSchema,
  call,
  count,
  gpuHourSchema,
  gpuSchema,
  leaseIdField,
  list,
  NO_AUDIT,
  nodeGpusSchema,
  nodeIdField,
  nodeSchema,
  number,
  optional,
  taskIdField,
  taskState,
  text,
  unixMsField,
} from '../../node/control/index.ts'
import { ADMIN, ALL } from '../../node/roles/index.ts'

const spaceSchema = z.object({ bytes: number, freeBytes: number })

const usageSchema = z.object({
  cores: count,
  /** 100 when all cores are busy. */
  cpuPercent: number,
  memory: spaceSchema,
  /** The disk of the node's data directory. */
  disk: absent(spaceSchema),
})
export type UsageView = z.infer<typeof usageSchema>

/** The fields that a machine reports and the overview passes on unchanged. */
const loadShape = {
  ...nodeGpusSchema.omit({ nodeId: true, self: true, isThere: true }).shape,
  /** `hour` is absent if only the machine's gossiped record is known. */
  gpus: list(gpuSchema.extend({ hour: optional(gpuHourSchema) })),
  /** Absent for a machine that has not reported, or has an older version. */
  usage: optional(usageSchema),
}

const waitsSchema = z.object({
  /** How many tasks of the same submitter are ahead of this task in the queue. */
  ahead: absent(count),
  /** The machines with the fewest unmet conditions, each with those conditions. */
  places: list(z.object({ node: nodeIdField, conditions: list(text) })),
})

const taskShape = {
  taskId: taskIdField,
  /** From `--name`, else the program without its folder. The overview has no arguments, environment or output. */
  name: text,
  state: taskState,
  node: absent(nodeIdField),
  leaseId: absent(leaseIdField),
  /** The machine on which the user created the task. Set only if the task was handed over to a keeper. */
  typedOn: optional(nodeIdField),
  /** A code of the reason vocabulary. */
  reason: absent(text),
  /** The status of the task, in the words of `populi explain`. */
  now: text,
  /** Set only for the first few tasks that wait for a machine. */
  waits: absent(waitsSchema),
}

const reportedTaskSchema = z.object({ ...taskShape, createdAgoMs: count, inStateMs: count })

/** One machine's report to another. Times are ages, because their clocks may differ. */
export const overviewPartSchema = z.object({
  ...loadShape,
  tasks: list(reportedTaskSchema),
  /** Tasks that have ended lately, the newest first. */
  ended: list(reportedTaskSchema),
  /** Tasks that were left out because there are too many. */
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
})
export type OverviewPart = z.infer<typeof overviewPartSchema>

const machineSchema = nodeSchema.extend({
  ...loadShape,
  /** The source of the machine's GPUs and tasks. */
  figures: z.object({
    /** `told` is the machine's own report. `record` is its gossiped record, which has no load and no tasks. */
    from: z.enum(['told', 'record']),
    /** Absent for a machine that was never seen. */
    ageMs: absent(number),
    /** The reason why there is no current report. Absent when there is one. */
    silence: optional(z.enum(['away', 'older_version', 'no_answer', 'not_allowed', 'too_many'])),
  }),
  moreTasks: count,
})
export type MeshMachineView = z.infer<typeof machineSchema>

const meshTaskSchema = z.object({
  ...taskShape,
  /** The machine that manages the task: its keeper, or else the machine on which the user created it. */
  submitter: nodeIdField,
  createdUnixMs: unixMsField,
  /** The time at which the task entered its current state. */
  sinceUnixMs: unixMsField,
})
export type MeshTaskView = z.infer<typeof meshTaskSchema>

export const overviewSchema = z.object({
  /** The node that answers. */
  node: nodeIdField,
  /** By the answering node's clock, like all times in this view. */
  atUnixMs: unixMsField,
  authority: authoritySchema,
  machines: list(machineSchema),
  /** Unfinished tasks of the whole mesh, the oldest first. */
  tasks: list(meshTaskSchema),
  /** Recently ended tasks, the newest first. */
  ended: list(meshTaskSchema),
  banners: list(bannerSchema),
})
export type OverviewView = z.infer<typeof overviewSchema>

/** A task that was submitted on another machine. */
const cancelRequestSchema = z.object({ taskId: text.min(1), node: text.min(1) })
export type CancelRequest = z.infer<typeof cancelRequestSchema>

export const OVERVIEW_CALLS = {
  /** The node asks the other machines, and waits for them for a second at most. Call it every two seconds, and only while somebody watches. */
  overview: call({ route: 'GET /v1/overview', roles: ALL, output: overviewSchema, audit: NO_AUDIT }),
  /** Cancels a task that was submitted on another machine. Resolves when that machine has taken the request. */
  cancelAt: call({
    route: 'POST /v1/cancel',
    roles: ADMIN,
    input: cancelRequestSchema,
    audit: ({ taskId, node }) => ({ action: 'task.cancel', subject: `${taskId} of ${node}` }),
  }),
}
