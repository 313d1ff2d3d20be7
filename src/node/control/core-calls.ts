/** The calls that every node answers on its control socket. `local-control.ts` implements them, and each feature declares its own in its `spec.ts`. */

import type { z } from 'zod'
import type { TaskId } from '../../base/index.ts'
import { ADMIN, ALL, GIVES, RUNS } from '../roles/role-table.ts'
import { aboutThis, BYTES, type Client, call, lateCall, NO_AUDIT, streamCall } from './call.ts'
import { allowRequestSchema, allowSchema } from './views/allow-view.ts'
import { eventNoticeSchema, eventQuerySchema, eventsSchema } from './views/event-view.ts'
import { explanationSchema } from './views/explanation-view.ts'
import { expulsionPlanSchema, expulsionRequestSchema, expulsionSchema } from './views/expulsion-view.ts'
import { optional } from './views/fields.ts'
import { gpuSchema, gpusSchema, releaseRequestSchema } from './views/gpu-view.ts'
import { inviteRequestSchema, inviteSchema } from './views/invite-view.ts'
import { leasesSchema, revokeRequestSchema } from './views/lease-view.ts'
import { lendRequestSchema, lendSchema } from './views/lend-view.ts'
import { nodesSchema, statusSchema } from './views/node-view.ts'
import { orderRequestSchema, orderSchema, ordersSchema } from './views/order-view.ts'
import { switchesSchema, switchRequestSchema } from './views/switch-view.ts'
import {
  cancelOptionsSchema,
  type LogEvent,
  logEventSchema,
  logRequestSchema,
  type RunEvent,
  type RunRequest,
  retryRequestSchema,
  runEventSchema,
  runRequestSchema,
  taskDetailSchema,
  taskSchema,
  tasksSchema,
  windowSchema,
} from './views/task-view.ts'
import { wordsRequestSchema, wordsSchema } from './views/words-view.ts'

const aboutTask = (task: TaskId | undefined) =>
  task === undefined
    ? { what: 'the task', nextCommand: 'populi tasks' }
    : { what: `task ${task}`, nextCommand: `populi task ${task}` }

const runRequest: z.ZodType<RunRequest> = runRequestSchema
const SUBMISSION = { action: 'task.submit', subject: '', isFrequent: true }

export const orderAction = (field: string, on: boolean): string => `node.${field}${on ? '' : '_off'}`

const TASK_CALLS = {
  tasks: call({ route: 'GET /v1/tasks', roles: ALL, output: tasksSchema, audit: NO_AUDIT }),
  task: call({ route: 'GET /v1/tasks/:id', roles: GIVES, output: taskDetailSchema, audit: NO_AUDIT }),
  /** The state of a task, and what placement says of every node for it now. */
  explain: call({
    route: 'GET /v1/tasks/:id/explanation',
    roles: GIVES,
    output: explanationSchema,
    audit: NO_AUDIT,
  }),
  /** The same for a command that is not submitted. */
  plan: call({
    route: 'POST /v1/plan',
    roles: GIVES,
    input: runRequest,
    output: explanationSchema,
    audit: NO_AUDIT,
  }),
  /** Runs a command and reports its events until its result. When the caller goes away, the task is cancelled. */
  run: streamCall({
    route: 'POST /v1/run',
    roles: GIVES,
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
  submit: call({
    route: 'POST /v1/tasks',
    roles: GIVES,
    input: runRequest,
    output: taskSchema,
    // The scan of a large folder takes a while.
    isSlow: ({ folder }) => folder !== undefined,
    audit: () => ({ ...SUBMISSION, doneWith: (task) => task.taskId }),
  }),
  /** Submits an ended task, or members of an ended array, again as a new task. */
  retry: call({
    route: 'POST /v1/tasks/:id/retry',
    roles: GIVES,
    input: retryRequestSchema,
    output: taskSchema,
    isSlow: true,
    audit: (id) => ({ action: 'task.retry', subject: id }),
  }),
  /** Resolves when the task has ended. */
  cancel: call({
    route: 'POST /v1/tasks/:id/cancel',
    roles: GIVES,
    input: optional(cancelOptionsSchema),
    output: taskSchema,
    isSlow: true,
    audit: (id, options) => ({ action: options?.force ? 'task.abandon' : 'task.cancel', subject: id }),
  }),
  wait: lateCall({
    route: 'POST /v1/tasks/:id/wait',
    roles: GIVES,
    output: taskSchema,
    about: (_, id) => aboutTask(id),
    audit: NO_AUDIT,
  }),
  /** The task does not wait for this reader: output that was removed meanwhile is reported as `missing`. */
  logs: streamCall({
    route: 'POST /v1/tasks/:id/logs',
    roles: GIVES,
    input: logRequestSchema,
    output: logEventSchema as z.ZodType<LogEvent>,
    about: (_, id) => ({ what: `the output of task ${id}`, nextCommand: `populi logs ${id}` }),
    audit: NO_AUDIT,
  }),
  /** Standard input. Resolves when the node has taken all of it, or when the task has ended. */
  input: call({
    route: 'POST /v1/tasks/:id/input',
    roles: GIVES,
    input: BYTES,
    isSlow: true,
    audit: NO_AUDIT,
  }),
  /** Keys for the terminal of a task, even if its standard input comes from a pipe. */
  keys: call({ route: 'POST /v1/tasks/:id/keys', roles: GIVES, input: BYTES, isSlow: true, audit: NO_AUDIT }),
  window: call({ route: 'POST /v1/tasks/:id/window', roles: GIVES, input: windowSchema, audit: NO_AUDIT }),
  /** The terminal of this task stays open when its window closes. */
  leave: call({ route: 'POST /v1/tasks/:id/leave', roles: GIVES, audit: NO_AUDIT }),
}

const MESH_CALLS = {
  /** A node without a vote asks the authority for its state. When it gets no answer, `leader` is undefined. */
  status: call({ route: 'GET /v1/status', roles: ALL, output: statusSchema, audit: NO_AUDIT }),
  nodes: call({ route: 'GET /v1/nodes', roles: ALL, output: nodesSchema, audit: NO_AUDIT }),
  gpus: call({ route: 'GET /v1/gpus', roles: ALL, output: gpusSchema, audit: NO_AUDIT }),
  leases: call({ route: 'GET /v1/leases', roles: ALL, output: leasesSchema, audit: NO_AUDIT }),
  /** The key is free when the holder is terminated or the lease has expired. With `force` it is free at once, and two owners may overlap. */
  revoke: call({
    route: 'POST /v1/leases/revoke',
    roles: ADMIN,
    input: revokeRequestSchema,
    audit: ({ force, leaseId }) => ({
      action: force ? 'lease.force' : 'lease.revoke',
      subject: `${leaseId}`,
    }),
  }),
  /** The newest order for each node and field, including orders that lift another. */
  orders: call({ route: 'GET /v1/orders', roles: ALL, output: ordersSchema, audit: NO_AUDIT }),
  /** An admin order counts here at once, and reaches the other nodes without the authority. */
  order: call({
    route: 'POST /v1/orders',
    roles: ADMIN,
    input: orderRequestSchema,
    output: orderSchema,
    audit: ({ field, on, node }) => ({ action: orderAction(field, on), subject: node }),
  }),
  expulsionPlan: call({
    route: 'POST /v1/expulsions/plan',
    roles: ADMIN,
    input: expulsionRequestSchema,
    output: expulsionPlanSchema,
    audit: NO_AUDIT,
  }),
  /** Every machine may expel itself, and keeps running then. The roles of orders decide the rest. */
  expel: call({
    route: 'POST /v1/expulsions',
    roles: ALL,
    input: expulsionRequestSchema,
    output: expulsionSchema,
    isSlow: true,
    audit: ({ nodes }) => ({ action: 'node.expel', subject: nodes.join(' ') }),
  }),
  invite: call({
    route: 'POST /v1/invites',
    roles: ADMIN,
    input: inviteRequestSchema,
    output: inviteSchema,
    audit: ({ role, like }) => ({
      action: 'invite.create',
      subject: role ?? (like ? `like ${like}` : 'admin'),
    }),
  }),
  /** Three words that stand for an invite of this node. They replace those of an earlier invite. */
  words: call({
    route: 'POST /v1/words',
    roles: ADMIN,
    input: wordsRequestSchema,
    output: wordsSchema,
    audit: NO_AUDIT,
  }),
}

const MACHINE_CALLS = {
  /** Whether this node runs tasks of other nodes. A change is kept in `populi.toml`, and lets running tasks finish. */
  lend: call({
    route: 'POST /v1/lend',
    roles: RUNS,
    input: lendRequestSchema,
    output: lendSchema,
    audit: ({ on }) => (on === undefined ? on : { action: on ? 'node.lend' : 'node.lend_off', subject: '' }),
  }),
  /** Listens on further interfaces, and dials members at further addresses. Both are kept in `populi.toml`. */
  allow: call({
    route: 'POST /v1/allow',
    roles: ALL,
    input: allowRequestSchema,
    output: allowSchema,
    audit: ({ on, addresses }) => ({ action: 'node.allow', subject: `${on} ${addresses}`.trim() }),
  }),
  /** `everywhere` needs the role of the request `switch.order`. */
  switches: call({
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
  /** Ends quarantine and probation of a GPU of this node. */
  releaseGpu: call({
    route: 'POST /v1/gpus/release',
    roles: ALL,
    input: releaseRequestSchema,
    output: gpuSchema,
    audit: ({ uuid }) => ({ action: 'gpu.release', subject: uuid }),
  }),
  events: call({
    route: 'POST /v1/events',
    roles: ALL,
    input: eventQuerySchema,
    output: eventsSchema,
    audit: NO_AUDIT,
  }),
  /** Events that were overwritten before a slow reader got them are reported as `missed`. */
  followEvents: streamCall({
    route: 'POST /v1/events/follow',
    roles: ALL,
    input: eventQuerySchema,
    output: eventNoticeSchema,
    about: aboutThis('the events'),
    audit: NO_AUDIT,
  }),
  /** Begins to stop the node, and returns at once. */
  stop: call({ route: 'POST /v1/stop', roles: ALL, audit: () => ({ action: 'node.stop', subject: '' }) }),
}

export const CORE_CALLS = { ...TASK_CALLS, ...MESH_CALLS, ...MACHINE_CALLS }
export type CoreClient = Client<typeof CORE_CALLS>
