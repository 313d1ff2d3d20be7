/**
 * The calls of the control socket. Each checks its request, makes one call to `NodeControl`, and answers with the
 * result: a value, or a stream of frames.
 */

import type { z } from 'zod'
import { CodedError, refuseUnstorable, taskId } from '../../base/index.ts'
import type { NameOf } from '../roles/role-table.ts'
import type { FrameStream } from './frame-stream.ts'
import { firstIssue, toJson } from './json.ts'
import type { NodeControl } from './node-control.ts'
import { reportEvent } from './run-stream.ts'
import { absenceRequestSchema } from './views/absence-view.ts'
import { artifactsRequestSchema } from './views/artifact-view.ts'
import { copyRequestSchema } from './views/copy-view.ts'
import { dependsRequestSchema } from './views/depends-view.ts'
import { doctorRequestSchema } from './views/doctor-view.ts'
import { eventQuerySchema } from './views/event-view.ts'
import { expulsionRequestSchema } from './views/expulsion-view.ts'
import { forwardRequestSchema } from './views/forward-view.ts'
import { releaseRequestSchema } from './views/gpu-view.ts'
import { hubImportSchema } from './views/hub-item.ts'
import { inviteRequestSchema } from './views/invite-view.ts'
import { keptRequestSchema, resultsRequestSchema } from './views/kept-view.ts'
import { revokeRequestSchema } from './views/lease-view.ts'
import { lendRequestSchema } from './views/lend-view.ts'
import { modelsRequestSchema } from './views/models-view.ts'
import { orderRequestSchema } from './views/order-view.ts'
import { cancelRequestSchema } from './views/overview-view.ts'
import { browsersRequestSchema, pageLinkRequestSchema } from './views/page-view.ts'
import { reactionsRequestSchema, replayRequestSchema } from './views/reaction-view.ts'
import { rolloutRequestSchema } from './views/rollout-view.ts'
import { scheduleLogRequestSchema, scheduleRequestSchema } from './views/schedule-view.ts'
import { switchRequestSchema } from './views/switch-view.ts'
import {
  cancelOptionsSchema,
  logRequestSchema,
  retryRequestSchema,
  runRequestSchema,
  windowSchema,
} from './views/task-view.ts'
import { wordsRequestSchema } from './views/words-view.ts'

export type Fill = (stream: FrameStream) => Promise<void>

interface Asked {
  /** The part of the path at `:id`; empty when the path has none. */
  readonly id: string
  readonly body: unknown
  /** The body of a call in `TAKES_BYTES`. */
  readonly bytes: AsyncIterable<Uint8Array>
  /** Begins an answer in frames, and ends it when `fill` settles. */
  readonly stream: (fill: Fill) => Promise<void>
}

type ControlCall = NameOf<'control'>

/** Returns the answer, or nothing after a stream. */
type Call = (control: NodeControl, asked: Asked) => unknown

/** Every call has a row in the table of roles. */
export const CALLS: Readonly<Record<ControlCall, Call>> = {
  'GET /v1/status': (control) => control.status(),
  'GET /v1/nodes': (control) => control.nodes(),
  'POST /v1/absence': (control, { body }) => control.absence(checked(absenceRequestSchema, body)),
  'POST /v1/depends': (control, { body }) => control.depends(checked(dependsRequestSchema, body)),
  'POST /v1/doctor': (control, { body }) => control.doctor(checked(doctorRequestSchema, body)),
  'GET /v1/leases': (control) => control.leases(),
  'GET /v1/gpus': (control) => control.gpus(),
  'GET /v1/overview': (control) => control.overview(),
  'POST /v1/page/links': (control, { body }) => control.pageLink(checked(pageLinkRequestSchema, body)),
  'POST /v1/page/browsers': (control, { body }) => control.browsers(checked(browsersRequestSchema, body)),
  'GET /v1/orders': (control) => control.orders(),
  'GET /v1/tasks': (control) => control.tasks(),
  'GET /v1/tasks/:id': (control, { id }) => control.task(taskId(id)),
  'GET /v1/tasks/:id/explanation': (control, { id }) => control.explain(taskId(id)),
  'POST /v1/plan': (control, { body }) => control.plan(checked(runRequestSchema, body)),
  'POST /v1/tasks': (control, { body }) => control.submit(checked(runRequestSchema, body)),
  'POST /v1/tasks/:id/cancel': (control, { id, body }) =>
    control.cancel(taskId(id), checked(cancelOptionsSchema, body ?? {})),
  'POST /v1/tasks/:id/retry': (control, { id, body }) =>
    control.retry(taskId(id), checked(retryRequestSchema, body)),
  'POST /v1/tasks/:id/input': input,
  'POST /v1/tasks/:id/keys': keys,
  'POST /v1/tasks/:id/window': resize,
  'POST /v1/tasks/:id/leave': leave,
  'POST /v1/cancel': cancelAt,
  'POST /v1/leases/revoke': revoke,
  'POST /v1/gpus/release': (control, { body }) =>
    control.releaseGpu(checked(releaseRequestSchema, body).uuid),
  'POST /v1/orders': (control, { body }) => control.order(checked(orderRequestSchema, body)),
  'POST /v1/expulsions/plan': (control, { body }) =>
    control.expulsionPlan(checked(expulsionRequestSchema, body)),
  'POST /v1/expulsions': (control, { body }) => control.expel(checked(expulsionRequestSchema, body)),
  'POST /v1/lend': (control, { body }) => control.lend(checked(lendRequestSchema, body)),
  'POST /v1/models': (control, { body }) => control.models(checked(modelsRequestSchema, body)),
  'POST /v1/reactions': (control, { body }) => control.reactions(checked(reactionsRequestSchema, body)),
  'POST /v1/reactions/test': (control, { body }) => control.replayRules(checked(replayRequestSchema, body)),
  'POST /v1/schedules': (control, { body }) => control.schedules(checked(scheduleRequestSchema, body)),
  'POST /v1/schedules/logs': scheduleLogs,
  'POST /v1/hub': (control, { body }) => control.importHub(checked(hubImportSchema, body)),
  'POST /v1/backup': backup,
  'POST /v1/switches': (control, { body }) => control.switches(checked(switchRequestSchema, body)),
  'POST /v1/rollout': (control, { body }) => control.rollout(checked(rolloutRequestSchema, body)),
  'POST /v1/invites': (control, { body }) => control.invite(checked(inviteRequestSchema, body)),
  'POST /v1/words': (control, { body }) => control.words(checked(wordsRequestSchema, body)),
  'POST /v1/events': (control, { body }) => control.events(checked(eventQuerySchema, body)),
  'POST /v1/events/follow': followEvents,
  'POST /v1/forward': forward,
  'POST /v1/copy': copy,
  'POST /v1/files': (control, { body }) => control.kept(checked(keptRequestSchema, body)),
  'POST /v1/tasks/:id/files': (control, { id, body }) =>
    control.results(taskId(id), checked(resultsRequestSchema, body)),
  'POST /v1/tasks/:id/artifacts': (control, { id, body }) =>
    control.artifacts(taskId(id), checked(artifactsRequestSchema, body)),
  'POST /v1/run': run,
  'POST /v1/stop': stop,
  'POST /v1/tasks/:id/logs': logs,
  'POST /v1/tasks/:id/wait': wait,
}

/** Calls with a body that is no JSON. */
export const TAKES_BYTES: ReadonlySet<Call> = new Set([input, keys])

const TASK_PATH = /^(\/v1\/tasks\/)([^/]+)(.*)$/

const isCall = (name: string): name is ControlCall => Object.hasOwn(CALLS, name)

interface FoundCall {
  readonly name: ControlCall
  readonly call: Call
  /** From the path. */
  readonly id: string
}

/** The call that a request names. @throws CodedError `wire.unknown_type` */
export function findCall(method: string, path: string): FoundCall {
  const [, tasks = '', id = '', rest = ''] = TASK_PATH.exec(path) ?? []
  const name = `${method} ${id === '' ? path : `${tasks}:id${rest}`}`
  if (isCall(name)) return { name, call: CALLS[name], id }
  throw new CodedError('wire.unknown_type', { what: 'control call', got: `${method} ${path}` })
}

async function input(control: NodeControl, { id, bytes }: Asked): Promise<object> {
  await control.input(taskId(id), bytes)
  return {}
}

async function keys(control: NodeControl, { id, bytes }: Asked): Promise<object> {
  await control.keys(taskId(id), bytes)
  return {}
}

async function leave(control: NodeControl, { id }: Asked): Promise<object> {
  control.leave(taskId(id))
  return {}
}

async function resize(control: NodeControl, { id, body }: Asked): Promise<object> {
  control.window(taskId(id), checked(windowSchema, body))
  return {}
}

async function cancelAt(control: NodeControl, { body }: Asked): Promise<object> {
  await control.cancelAt(checked(cancelRequestSchema, body))
  return {}
}

async function revoke(control: NodeControl, { body }: Asked): Promise<object> {
  await control.revoke(checked(revokeRequestSchema, body))
  return {}
}

function stop(control: NodeControl): object {
  control.stop()
  return {}
}

function backup(control: NodeControl, { stream }: Asked): Promise<void> {
  return stream(async (to) =>
    reportEvent(to, { type: 'output', stream: 'stdout', chunk: await control.backup() }),
  )
}

function followEvents(control: NodeControl, { body, stream }: Asked): Promise<void> {
  const query = checked(eventQuerySchema, body)
  return stream((to) => control.followEvents(query, (notice) => to.write('event', toJson(notice)), to.signal))
}

function forward(control: NodeControl, { body, stream }: Asked): Promise<void> {
  const request = checked(forwardRequestSchema, body)
  return stream((to) => control.forward(request, (notice) => to.write('event', toJson(notice)), to.signal))
}

function copy(control: NodeControl, { body, stream }: Asked): Promise<void> {
  const request = checked(copyRequestSchema, body)
  return stream((to) => control.copy(request, (notice) => to.write('event', toJson(notice)), to.signal))
}

function run(control: NodeControl, { body, stream }: Asked): Promise<void> {
  const request = checked(runRequestSchema, body)
  return stream((to) => control.run(request, (event) => reportEvent(to, event), to.signal))
}

function logs(control: NodeControl, { id, body, stream }: Asked): Promise<void> {
  const request = { taskId: taskId(id), ...checked(logRequestSchema, body) }
  return stream((to) => control.logs(request, (event) => reportEvent(to, event), to.signal))
}

function scheduleLogs(control: NodeControl, { body, stream }: Asked): Promise<void> {
  const request = checked(scheduleLogRequestSchema, body)
  return stream((to) => control.scheduleLogs(request, (event) => reportEvent(to, event), to.signal))
}

function wait(control: NodeControl, { id, stream }: Asked): Promise<void> {
  const task = taskId(id)
  return stream(async (to) => to.write('event', toJson(await control.wait(task, to.signal))))
}

function checked<Schema extends z.ZodType>(schema: Schema, body: unknown): z.output<Schema> {
  const result = schema.safeParse(body)
  if (result.success) {
    refuseUnstorable(body, 'request')
    return result.data
  }
  throw new CodedError('wire.malformed', { what: 'request', reason: firstIssue(result.error) })
}
