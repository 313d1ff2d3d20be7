/** The calls that every node answers on its control socket. `local-control.ts` implements them, and each feature declares its own in its `spec.ts`. */

import type { z } from 'zod'
import type { TaskId } from '../../base/index.ts'
import { ADMIN, ALL, EXECUTING_ROLES, SUBMITTING_ROLES } from '../roles/role-table.ts'
import {
  BYTE_STREAM_INPUT,
  type Client,
  defineBlockingCall,
  defineCall,
  defineStreamCall,
  interruptionWithStatusHint,
  NO_AUDIT,
} from './call.ts'
import { peerAccessRequestSchema, peerAccessSchema } from './views/allow-view.ts'
import { eventQuerySchema, eventStreamItemSchema, eventsSchema } from './views/event-view.ts'
import { placementExplanationSchema } from './views/explanation-view.ts'
import { expulsionPlanSchema, expulsionRequestSchema, expulsionSchema } from './views/expulsion-view.ts'
import { optional } from './views/fields.ts'
import { gpuReleaseRequestSchema, gpuSchema, gpusSchema } from './views/gpu-view.ts'
import { inviteRequestSchema, inviteSchema } from './views/invite-view.ts'
import { leasesSchema, revokeRequestSchema } from './views/lease-view.ts'
import { lendingStatusSchema, lendRequestSchema } from './views/lend-view.ts'
import { nodesSchema, statusSchema } from './views/node-view.ts'
import { orderRequestSchema, orderSchema, ordersSchema } from './views/order-view.ts'
import { switchesSchema, switchRequestSchema } from './views/switch-view.ts'
import {
  cancelOptionsSchema,
  type LogEvent,
  limitsRequestSchema,
  logEventSchema,
  logRequestSchema,
  type RunEvent,
  type RunRequest,
  retryRequestSchema,
  runEventSchema,
  runRequestSchema,
  steerRequestSchema,
  taskDetailSchema,
  taskSchema,
  tasksSchema,
  windowSizeSchema,
} from './views/task-view.ts'
import { joinCodeRequestSchema, joinCodeViewSchema } from './views/words-view.ts'

const aboutTask = (task: TaskId | undefined) =>
  task === undefined
    ? { what: 'the task', nextCommand: 'populi tasks' }
    : { what: `task ${task}`, nextCommand: `populi task ${task}` }

const runRequest: z.ZodType<RunRequest> = runRequestSchema
const SUBMISSION = { action: 'task.submit', subject: '', isFrequent: true }

export const auditActionForOrder = (field: string, on: boolean): string => `node.${field}${on ? '' : '_off'}`

const TASK_CALLS = {
  tasks: defineCall({ route: 'GET /v1/tasks', roles: ALL, output: tasksSchema, audit: NO_AUDIT }),
  task: defineCall({
    route: 'GET /v1/tasks/:id',
    roles: SUBMITTING_ROLES,
    output: taskDetailSchema,
    audit: NO_AUDIT,
  }),
  /** The state of a task, and the current placement verdict for each node. */
  explain: defineCall({
    route: 'GET /v1/tasks/:id/explanation',
    roles: SUBMITTING_ROLES,
    output: placementExplanationSchema,
    audit: NO_AUDIT,
  }),
  /** Like `explain`, but a dry run for a command that has not been submitted. */
  plan: defineCall({
    route: 'POST /v1/plan',
    roles: SUBMITTING_ROLES,
    input: runRequest,
    output: placementExplanationSchema,
    audit: NO_AUDIT,
  }),
  /** Runs a command and streams its events, ending with the result. The task is cancelled if the caller disconnects. */
  run: defineStreamCall({
    route: 'POST /v1/run',
    roles: SUBMITTING_ROLES,
    input: runRequest,
    output: runEventSchema as z.ZodType<RunEvent>,
    lastEvent: 'result',
    about: aboutTask,
    audit: () => ({
      ...SUBMISSION,
      doneWith: (event) => (event.type === 'state' ? event.taskId : undefined),
    }),
  }),
  /** Submits a detached task, and resolves when it is on this node's disk. */
  submit: defineCall({
    route: 'POST /v1/tasks',
    roles: SUBMITTING_ROLES,
    input: runRequest,
    output: taskSchema,
    // No client timeout when a folder is uploaded, because scanning a large folder is slow.
    isSlow: ({ folder }) => folder !== undefined,
    audit: () => ({ ...SUBMISSION, doneWith: (task) => task.taskId }),
  }),
  /** Resubmits an ended task, or members of an ended task array, as a new task. */
  retry: defineCall({
    route: 'POST /v1/tasks/:id/retry',
    roles: SUBMITTING_ROLES,
    input: retryRequestSchema,
    output: taskSchema,
    isSlow: true,
    audit: (id) => ({ action: 'task.retry', subject: id }),
  }),
  /** Cancels a task, and resolves once it has ended. */
  cancel: defineCall({
    route: 'POST /v1/tasks/:id/cancel',
    roles: SUBMITTING_ROLES,
    input: optional(cancelOptionsSchema),
    output: taskSchema,
    isSlow: true,
    audit: (id, options) => ({ action: options?.force ? 'task.abandon' : 'task.cancel', subject: id }),
  }),
  /** Changes the priority of a waiting task, holds it or releases it. Resolves when that is on disk. */
  steer: defineCall({
    route: 'POST /v1/tasks/:id/queue',
    roles: SUBMITTING_ROLES,
    input: steerRequestSchema,
    output: taskSchema,
    audit: (id, { priority, isHeld }) => ({
      action: isHeld ? 'task.hold' : priority === undefined ? 'task.release' : 'task.priority',
      subject: id,
    }),
  }),
  /** Changes the time limit of a task or the concurrency of an array. */
  changeLimits: defineCall({
    route: 'POST /v1/tasks/:id/limits',
    roles: SUBMITTING_ROLES,
    input: limitsRequestSchema,
    output: taskSchema,
    isSlow: true,
    audit: (id) => ({ action: 'task.limits', subject: id }),
  }),
  wait: defineBlockingCall({
    route: 'POST /v1/tasks/:id/wait',
    roles: SUBMITTING_ROLES,
    output: taskSchema,
    about: (_, id) => aboutTask(id),
    audit: NO_AUDIT,
  }),
  /** Streams a task's output. A slow reader does not slow the task: output that was deleted before it was read is reported as `missing`. */
  logs: defineStreamCall({
    route: 'POST /v1/tasks/:id/logs',
    roles: SUBMITTING_ROLES,
    input: logRequestSchema,
    output: logEventSchema as z.ZodType<LogEvent>,
    about: (_, id) => ({ what: `the output of task ${id}`, nextCommand: `populi logs ${id}` }),
    audit: NO_AUDIT,
  }),
  /** Streams standard input to a task. Resolves when the node has accepted all of it, or when the task has ended. */
  input: defineCall({
    route: 'POST /v1/tasks/:id/input',
    roles: SUBMITTING_ROLES,
    input: BYTE_STREAM_INPUT,
    isSlow: true,
    audit: NO_AUDIT,
  }),
  /** Streams keystrokes to a task's terminal, even if its standard input comes from a pipe. */
  keys: defineCall({
    route: 'POST /v1/tasks/:id/keys',
    roles: SUBMITTING_ROLES,
    input: BYTE_STREAM_INPUT,
    isSlow: true,
    audit: NO_AUDIT,
  }),
  window: defineCall({
    route: 'POST /v1/tasks/:id/window',
    roles: SUBMITTING_ROLES,
    input: windowSizeSchema,
    audit: NO_AUDIT,
  }),
  /** Detaches: the task's terminal stays open when the caller's window closes. */
  leave: defineCall({ route: 'POST /v1/tasks/:id/leave', roles: SUBMITTING_ROLES, audit: NO_AUDIT }),
}

const MESH_CALLS = {
  /** The node's status. A non-voter fetches the Raft state from the leader; `leader` is undefined if none answers. */
  status: defineCall({ route: 'GET /v1/status', roles: ALL, output: statusSchema, audit: NO_AUDIT }),
  nodes: defineCall({ route: 'GET /v1/nodes', roles: ALL, output: nodesSchema, audit: NO_AUDIT }),
  gpus: defineCall({ route: 'GET /v1/gpus', roles: ALL, output: gpusSchema, audit: NO_AUDIT }),
  leases: defineCall({ route: 'GET /v1/leases', roles: ALL, output: leasesSchema, audit: NO_AUDIT }),
  /**
   * Revokes a lease. Its key is freed when the holder's work stops or the lease expires. `force` frees the key at once,
   * so two holders may overlap.
   */
  revoke: defineCall({
    route: 'POST /v1/leases/revoke',
    roles: ADMIN,
    input: revokeRequestSchema,
    audit: ({ force, leaseId }) => ({
      action: force ? 'lease.force' : 'lease.revoke',
      subject: `${leaseId}`,
    }),
  }),
  /** Lists the latest admin order of each kind for each node, including orders that lift an earlier one. */
  orders: defineCall({ route: 'GET /v1/orders', roles: ALL, output: ordersSchema, audit: NO_AUDIT }),
  /** Issues an admin order. It takes effect on this node immediately, and reaches the other nodes without going through Raft. */
  order: defineCall({
    route: 'POST /v1/orders',
    roles: ADMIN,
    input: orderRequestSchema,
    output: orderSchema,
    audit: ({ field, on, node }) => ({ action: auditActionForOrder(field, on), subject: node }),
  }),
  expulsionPlan: defineCall({
    route: 'POST /v1/expulsions/plan',
    roles: ADMIN,
    input: expulsionRequestSchema,
    output: expulsionPlanSchema,
    audit: NO_AUDIT,
  }),
  /** Expels machines. Open to all roles, since any machine may expel itself (its node keeps running). Expelling others needs the role for admin orders. */
  expel: defineCall({
    route: 'POST /v1/expulsions',
    roles: ALL,
    input: expulsionRequestSchema,
    output: expulsionSchema,
    isSlow: true,
    audit: ({ nodes }) => ({ action: 'node.expel', subject: nodes.join(' ') }),
  }),
  invite: defineCall({
    route: 'POST /v1/invites',
    roles: ADMIN,
    input: inviteRequestSchema,
    output: inviteSchema,
    audit: ({ role, like }) => ({
      action: 'invite.create',
      subject: role ?? (like ? `like ${like}` : 'admin'),
    }),
  }),
  /** Creates or polls the three-word join code for one of this node's invites. A new code replaces that of an earlier invite. */
  words: defineCall({
    route: 'POST /v1/words',
    roles: ADMIN,
    input: joinCodeRequestSchema,
    output: joinCodeViewSchema,
    audit: NO_AUDIT,
  }),
}

const MACHINE_CALLS = {
  /** Reads or sets whether this node runs other nodes' tasks. A change is saved in `populi.toml` and lets running tasks finish. */
  lend: defineCall({
    route: 'POST /v1/lend',
    roles: EXECUTING_ROLES,
    input: lendRequestSchema,
    output: lendingStatusSchema,
    audit: ({ on }) => (on === undefined ? on : { action: on ? 'node.lend' : 'node.lend_off', subject: '' }),
  }),
  /** Adds listen interfaces and peer addresses, and saves both in `populi.toml`. */
  allow: defineCall({
    route: 'POST /v1/allow',
    roles: ALL,
    input: peerAccessRequestSchema,
    output: peerAccessSchema,
    audit: ({ on, addresses }) => ({ action: 'node.allow', subject: `${on} ${addresses}`.trim() }),
  }),
  /** Reads or changes the kill switches. A change with `everywhere` requires the same role as the peer request `switch.order`. */
  switches: defineCall({
    route: 'POST /v1/switches',
    roles: ALL,
    input: switchRequestSchema,
    output: switchesSchema,
    audit: ({ change }) =>
      change && {
        action: change.on ? 'switch.on' : 'switch.off',
        subject: change.everywhere ? `${change.name} everywhere` : change.name,
      },
  }),
  /** Ends quarantine and probation of a GPU of this node, or dismisses a missing one. */
  releaseGpu: defineCall({
    route: 'POST /v1/gpus/release',
    roles: ALL,
    input: gpuReleaseRequestSchema,
    output: gpuSchema,
    audit: ({ uuid }) => ({ action: 'gpu.release', subject: uuid }),
  }),
  events: defineCall({
    route: 'POST /v1/events',
    roles: ALL,
    input: eventQuerySchema,
    output: eventsSchema,
    audit: NO_AUDIT,
  }),
  /** Streams events as they happen. A `missed` notice counts the events that were overwritten before a slow reader got them. */
  followEvents: defineStreamCall({
    route: 'POST /v1/events/follow',
    roles: ALL,
    input: eventQuerySchema,
    output: eventStreamItemSchema,
    about: interruptionWithStatusHint('the events'),
    audit: NO_AUDIT,
  }),
  /** Begins to stop the node, and returns at once. */
  stop: defineCall({
    route: 'POST /v1/stop',
    roles: ALL,
    audit: () => ({ action: 'node.stop', subject: '' }),
  }),
  /** As `stop`, but detached tasks go on for the next node. */
  stopForRestart: defineCall({
    route: 'POST /v1/stop-for-restart',
    roles: ALL,
    audit: () => ({ action: 'node.stop', subject: '' }),
  }),
}

export const CORE_CALLS = { ...TASK_CALLS, ...MESH_CALLS, ...MACHINE_CALLS }
export type CoreClient = Client<typeof CORE_CALLS>
