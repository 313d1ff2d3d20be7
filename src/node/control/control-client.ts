/** Every call of `NodeControl` as a request on the control socket. */

import type { z } from 'zod'
import { CodedError, type TaskId } from '../../base/index.ts'
import { ANSWER, aborted, type Call, ControlRequests, readable } from './control-requests.ts'
import { doneSchema, errorSchema, fromJson } from './json.ts'
import type { NodeControlClient } from './node-control.ts'
import { decodeFrames, type Frame } from './run-frames.ts'
import { type AbsenceRequest, absenceSchema } from './views/absence-view.ts'
import { type ArtifactsRequest, artifactsSchema } from './views/artifact-view.ts'
import { type CopyNotice, type CopyRequestView, copyNoticeSchema } from './views/copy-view.ts'
import { type DependsRequest, dependsSchema } from './views/depends-view.ts'
import { type DoctorRequest, doctorSchema } from './views/doctor-view.ts'
import type { EventNotice, EventQuery } from './views/event-view.ts'
import { eventNoticeSchema, eventsSchema } from './views/event-view.ts'
import { explanationSchema } from './views/explanation-view.ts'
import { type ExpulsionRequest, expulsionPlanSchema, expulsionSchema } from './views/expulsion-view.ts'
import { type ForwardNotice, type ForwardRequest, forwardNoticeSchema } from './views/forward-view.ts'
import { gpuSchema, gpusSchema } from './views/gpu-view.ts'
import type { HubImportRequest } from './views/hub-item.ts'
import { hubOutcomesSchema } from './views/hub-item.ts'
import type { InviteRequest } from './views/invite-view.ts'
import { inviteSchema } from './views/invite-view.ts'
import { type KeptRequest, keptSchema, type ResultsRequest } from './views/kept-view.ts'
import type { RevokeRequest } from './views/lease-view.ts'
import { leasesSchema } from './views/lease-view.ts'
import type { LendRequest } from './views/lend-view.ts'
import { lendSchema } from './views/lend-view.ts'
import { type ModelsRequest, modelsSchema } from './views/models-view.ts'
import { nodesSchema, statusSchema } from './views/node-view.ts'
import type { OrderRequest } from './views/order-view.ts'
import { orderSchema, ordersSchema } from './views/order-view.ts'
import { type CancelRequest, overviewSchema } from './views/overview-view.ts'
import {
  type BrowsersRequest,
  browsersSchema,
  type PageLinkRequest,
  pageLinkSchema,
} from './views/page-view.ts'
import {
  type ReactionsRequest,
  type ReplayRequest,
  reactionsSchema,
  replaySchema,
} from './views/reaction-view.ts'
import { type RolloutRequest, rolloutSchema } from './views/rollout-view.ts'
import { type ScheduleLogRequest, type ScheduleRequest, schedulesSchema } from './views/schedule-view.ts'
import { type SwitchRequest, switchesSchema } from './views/switch-view.ts'
import type {
  CancelOptions,
  LogEvent,
  LogRequest,
  RetryRequest,
  RunEvent,
  RunRequest,
  TaskView,
  WindowSize,
} from './views/task-view.ts'
import {
  logEventSchema,
  runEventSchema,
  taskDetailSchema,
  taskSchema,
  tasksSchema,
} from './views/task-view.ts'
import { type WordsRequest, wordsSchema } from './views/words-view.ts'

/**
 * Every call can throw CodedError `store.absent`, `node.not_running`, `control.socket_unusable`, `net.disconnected`,
 * `operation.timeout`, or the node's own error.
 */
export class ControlClient extends ControlRequests implements NodeControlClient {
  status = () => this.ask(statusSchema, { method: 'GET', path: '/v1/status' })
  nodes = () => this.ask(nodesSchema, { method: 'GET', path: '/v1/nodes' })
  absence = (body: AbsenceRequest) =>
    this.ask(absenceSchema, { method: 'POST', path: '/v1/absence', body, patient: true })
  depends = (body: DependsRequest) =>
    this.ask(dependsSchema, { method: 'POST', path: '/v1/depends', body, patient: true })
  doctor = (body: DoctorRequest) => this.ask(doctorSchema, { method: 'POST', path: '/v1/doctor', body })
  overview = () => this.ask(overviewSchema, { method: 'GET', path: '/v1/overview' })
  pageLink = (body: PageLinkRequest) =>
    this.ask(pageLinkSchema, { method: 'POST', path: '/v1/page/links', body })
  browsers = (body: BrowsersRequest) =>
    this.ask(browsersSchema, { method: 'POST', path: '/v1/page/browsers', body })
  leases = () => this.ask(leasesSchema, { method: 'GET', path: '/v1/leases' })
  tasks = () => this.ask(tasksSchema, { method: 'GET', path: '/v1/tasks' })
  task = (id: TaskId) => this.ask(taskDetailSchema, { method: 'GET', path: `/v1/tasks/${id}` })
  cancel = (id: TaskId, body?: CancelOptions) =>
    this.ask(taskSchema, { method: 'POST', path: `/v1/tasks/${id}/cancel`, body, patient: true })
  cancelAt = async (body: CancelRequest): Promise<void> => {
    await this.ask(doneSchema, { method: 'POST', path: '/v1/cancel', body })
  }
  input = async (id: TaskId, pieces: AsyncIterable<Uint8Array>): Promise<void> => {
    await this.ask(doneSchema, { method: 'POST', path: `/v1/tasks/${id}/input`, pieces, patient: true })
  }
  keys = async (id: TaskId, pieces: AsyncIterable<Uint8Array>): Promise<void> => {
    await this.ask(doneSchema, { method: 'POST', path: `/v1/tasks/${id}/keys`, pieces, patient: true })
  }
  leave = async (id: TaskId): Promise<void> => {
    await this.ask(doneSchema, { method: 'POST', path: `/v1/tasks/${id}/leave` })
  }
  window = async (id: TaskId, body: WindowSize): Promise<void> => {
    await this.ask(doneSchema, { method: 'POST', path: `/v1/tasks/${id}/window`, body })
  }
  /** A large folder is looked at for a while before the answer. */
  submit = (body: RunRequest) =>
    this.ask(taskSchema, { method: 'POST', path: '/v1/tasks', body, patient: body.folder !== undefined })
  revoke = async (body: RevokeRequest): Promise<void> => {
    await this.ask(doneSchema, { method: 'POST', path: '/v1/leases/revoke', body })
  }
  stop = async (): Promise<void> => {
    await this.ask(doneSchema, { method: 'POST', path: '/v1/stop' })
  }
  kept = (body: KeptRequest) =>
    this.ask(keptSchema, { method: 'POST', path: '/v1/files', body, patient: true })
  artifacts = (id: TaskId, body: ArtifactsRequest) =>
    this.ask(artifactsSchema, { method: 'POST', path: `/v1/tasks/${id}/artifacts`, body, patient: true })
  retry = (id: TaskId, body: RetryRequest) =>
    this.ask(taskSchema, { method: 'POST', path: `/v1/tasks/${id}/retry`, body, patient: true })
  results = (id: TaskId, body: ResultsRequest) =>
    this.ask(taskSchema, { method: 'POST', path: `/v1/tasks/${id}/files`, body, patient: true })
  schedules = (body: ScheduleRequest) =>
    this.ask(schedulesSchema, { method: 'POST', path: '/v1/schedules', body })
  importHub = (body: HubImportRequest) =>
    this.ask(hubOutcomesSchema, { method: 'POST', path: '/v1/hub', body })
  order = (body: OrderRequest) => this.ask(orderSchema, { method: 'POST', path: '/v1/orders', body })
  expulsionPlan = (body: ExpulsionRequest) =>
    this.ask(expulsionPlanSchema, { method: 'POST', path: '/v1/expulsions/plan', body })
  expel = (body: ExpulsionRequest) =>
    this.ask(expulsionSchema, { method: 'POST', path: '/v1/expulsions', body, patient: true })
  lend = (body: LendRequest) => this.ask(lendSchema, { method: 'POST', path: '/v1/lend', body })
  reactions = (body: ReactionsRequest) =>
    this.ask(reactionsSchema, { method: 'POST', path: '/v1/reactions', body, patient: body.does === 'send' })
  replayRules = (body: ReplayRequest) =>
    this.ask(replaySchema, { method: 'POST', path: '/v1/reactions/test', body })
  orders = () => this.ask(ordersSchema, { method: 'GET', path: '/v1/orders' })
  events = (body: EventQuery) => this.ask(eventsSchema, { method: 'POST', path: '/v1/events', body })
  explain = (id: TaskId) =>
    this.ask(explanationSchema, { method: 'GET', path: `/v1/tasks/${id}/explanation` })
  plan = (body: RunRequest) => this.ask(explanationSchema, { method: 'POST', path: '/v1/plan', body })
  gpus = () => this.ask(gpusSchema, { method: 'GET', path: '/v1/gpus' })
  models = (body: ModelsRequest) => this.ask(modelsSchema, { method: 'POST', path: '/v1/models', body })
  releaseGpu = (uuid: string) =>
    this.ask(gpuSchema, { method: 'POST', path: '/v1/gpus/release', body: { uuid } })
  switches = (body: SwitchRequest) => this.ask(switchesSchema, { method: 'POST', path: '/v1/switches', body })
  rollout = (body: RolloutRequest) => this.ask(rolloutSchema, { method: 'POST', path: '/v1/rollout', body })
  invite = (body: InviteRequest) => this.ask(inviteSchema, { method: 'POST', path: '/v1/invites', body })
  words = (body: WordsRequest) => this.ask(wordsSchema, { method: 'POST', path: '/v1/words', body })

  /**
   * As `NodeControl.followEvents`: settles when the node stops.
   * @throws CodedError `control.interrupted` when the connection broke, `operation.cancelled` when `signal` aborted.
   */
  followEvents = (
    body: EventQuery,
    report: (notice: EventNotice) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> =>
    this.hear(eventNoticeSchema, 'the events', { path: '/v1/events/follow', body, signal }, report)

  /**
   * As `NodeControl.forward`. Also settles when the node stops.
   * @throws CodedError `control.interrupted` when the connection broke.
   */
  forward = (
    body: ForwardRequest,
    report: (notice: ForwardNotice) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> =>
    this.hear(forwardNoticeSchema, 'the forward', { path: '/v1/forward', body, signal }, report)

  /** As `NodeControl.copy`. @throws CodedError `control.interrupted` when the node has stopped, or the connection broke. */
  copy = async (
    body: CopyRequestView,
    report: (notice: CopyNotice) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> => {
    let isComplete = false
    const hear = (notice: CopyNotice): Promise<void> => {
      isComplete ||= notice.type === 'copied'
      return report(notice)
    }
    await this.hear(copyNoticeSchema, 'the copy', { path: '/v1/copy', body, signal }, hear)
    if (!isComplete) throw new CodedError('control.interrupted', { what: 'the copy', look: 'populi status' })
  }

  /**
   * As `NodeControl.run`. When `report` throws, the task is cancelled and its error comes out here.
   * @throws CodedError `control.interrupted` when the connection broke before the task ended.
   */
  async run(
    body: RunRequest,
    report: (event: RunEvent) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const response = await this.open({ method: 'POST', path: '/v1/run', body, signal })
    let seen: TaskId | undefined
    let ended = false
    const chunks = readable(response, (cause) => {
      if (ended) return undefined
      return signal.aborted ? aborted() : interrupted(seen, cause)
    })
    for await (const frame of decodeFrames(chunks)) {
      const event = outputOf(frame) ?? told(runEventSchema, frame)
      if (event.type === 'state') seen = event.taskId
      if (event.type === 'result') ended = true
      await report(event)
    }
    if (!ended) throw interrupted(seen)
  }

  /** As `NodeControl.logs`. @throws CodedError `control.interrupted` when the connection broke before the end. */
  async logs(
    { taskId, ...body }: LogRequest,
    report: (event: LogEvent) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const path = `/v1/tasks/${taskId}/logs`
    const about = { what: `the output of task ${taskId}`, look: `populi logs ${taskId}` }
    await this.readLog({ path, body, signal }, about, report)
  }

  scheduleLogs(
    body: ScheduleLogRequest,
    report: (event: LogEvent) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const about = { what: 'the output of the run', look: `populi schedule logs ${body.name}` }
    return this.readLog({ path: '/v1/schedules/logs', body, signal }, about, report)
  }

  async backup(): Promise<Uint8Array> {
    const chunks: Uint8Array[] = []
    const call = { path: '/v1/backup', body: {}, signal: new AbortController().signal }
    await this.readLog(call, { what: 'the backup', look: 'populi status' }, async (event) => {
      if (event.type === 'output') chunks.push(event.chunk)
    })
    return Buffer.concat(chunks)
  }

  private async readLog(
    { path, body, signal }: Required<Pick<Call, 'path' | 'body' | 'signal'>>,
    about: { readonly what: string; readonly look: string },
    report: (event: LogEvent) => Promise<void>,
  ): Promise<void> {
    const response = await this.open({ method: 'POST', path, body, signal })
    const chunks = readable(response, (cause) =>
      signal.aborted ? aborted() : new CodedError('control.interrupted', about, { cause }),
    )
    for await (const frame of decodeFrames(chunks))
      await report(outputOf(frame) ?? told(logEventSchema, frame))
  }

  /** As `NodeControl.wait`. @throws CodedError `control.interrupted` when the connection broke before the task ended. */
  async wait(id: TaskId, signal: AbortSignal): Promise<TaskView> {
    const response = await this.open({ method: 'POST', path: `/v1/tasks/${id}/wait`, signal })
    const chunks = readable(response, (cause) => (signal.aborted ? aborted() : interrupted(id, cause)))
    for await (const frame of decodeFrames(chunks)) return told(taskSchema, frame)
    throw interrupted(id)
  }

  /** Reports the notices of one call until its end. */
  private async hear<Schema extends z.ZodType>(
    schema: Schema,
    what: string,
    { path, body, signal }: { readonly path: string; readonly body: unknown; readonly signal: AbortSignal },
    report: (notice: z.output<Schema>) => Promise<void>,
  ): Promise<void> {
    const response = await this.open({ method: 'POST', path, body, signal })
    const chunks = readable(response, (cause) =>
      signal.aborted
        ? aborted()
        : new CodedError('control.interrupted', { what, look: 'populi status' }, { cause }),
    )
    for await (const frame of decodeFrames(chunks)) await report(told(schema, frame))
  }
}

/** `undefined` for a frame of JSON. */
function outputOf({ kind, payload }: Frame): Extract<RunEvent, { type: 'output' }> | undefined {
  return kind === 'stdout' || kind === 'stderr' ? { type: 'output', stream: kind, chunk: payload } : undefined
}

/** The value in a frame of JSON. @throws the error in the frame, CodedError `wire.malformed` */
function told<Schema extends z.ZodType>(schema: Schema, { kind, payload }: Frame): z.output<Schema> {
  const text = Buffer.from(payload).toString()
  if (kind === 'error') throw CodedError.fromShape(fromJson(errorSchema, text, ANSWER))
  return fromJson(schema, text, ANSWER)
}

function interrupted(seen: TaskId | undefined, cause?: unknown): CodedError {
  const details =
    seen === undefined
      ? { what: 'the task', look: 'populi tasks' }
      : { what: `task ${seen}`, look: `populi task ${seen}` }
  return new CodedError('control.interrupted', details, { cause })
}
