/** Implements `NodeControl` over the composed node. */

import type { NodeId } from '../../base/index.ts'
import { CodedError, LIMITS, nodeId, type TaskId, taskId } from '../../base/index.ts'
import { nameAmong } from '../../base/values/index.ts'
import type { ResultsRequest } from '../../features/files/spec.ts'
import type { ALL_CALLS } from '../../features/index.ts'
import type { Artifacts } from '../../features/artifacts/node/artifacts.ts'
import { changeLend, type WholeConfig } from '../config/index.ts'
import type { Handlers } from '../control/call.ts'
import type { CORE_CALLS } from '../control/core-calls.ts'
import type { EventNotice, EventQuery } from '../control/views/event-view.ts'
import type { ExplanationView } from '../control/views/explanation-view.ts'
import type { NodeGpusView } from '../control/views/gpu-view.ts'
import type { RevokeRequest } from '../control/views/lease-view.ts'
import type { LendRequest, LendView } from '../control/views/lend-view.ts'
import type { OrderRequest, OrderView } from '../control/views/order-view.ts'
import type {
  CancelOptions,
  LogEvent,
  LogRequest,
  RunEvent,
  RunRequest,
  TaskDetailView,
  TaskView,
} from '../control/views/task-view.ts'
import type { Dashboard } from '../../features/dashboard/node/dashboard.ts'
import type { DeviceWatch } from '../devices/device-watch.ts'
import { gpusOfMesh, ownGpu } from '../devices/gpu-views.ts'
import type { Gpus } from '../devices/gpus.ts'
import type { Examination } from '../../features/doctor/node/examination.ts'
import type { EventLog } from '../events/event-log.ts'
import type { Expelling } from '../mesh/expelling.ts'
import type { HomeFiles } from '../../features/files/node/home-files.ts'
import type { AbsenceControl } from '../../features/fleet/node/absence-control.ts'
import type { Dependents } from '../../features/fleet/node/dependents.ts'
import type { Forwards } from '../../features/forward/node/forwards.ts'
import type { Enrolment } from '../joining/enrolment.ts'
import type { ShownInvite } from '../joining/shown-invite.ts'
import type { HubImport } from '../../features/legacy/node/hub-import.ts'
import { type OldWorker, oldWorkerOf, variablesFor } from '../../features/legacy/node/legacy-work-parts.ts'
import { LocalStatus, type LocalStatusInit, VIEW_DEADLINE_MS } from './local-status.ts'
import { newOrder, orderView } from '../members/order-views.ts'
import type { MeshOverview } from '../../features/overview/node/mesh-overview.ts'
import type { RuleControl } from '../../features/reactions/node/rule-control.ts'
import type { Rollout } from '../../features/rollout/node/rollout.ts'
import type { SwitchControl } from '../policy/switch-control.ts'
import type { Switches } from '../policy/switches.ts'
import { cancelAndWait } from '../submitter/cancelling.ts'
import { explanationView, stateText } from '../submitter/explaining.ts'
import { acceptedGroup, groupFields } from '../submitter/group-request.ts'
import { checkRequestedNode, fallbackOf, noSuchNode } from '../submitter/placing.ts'
import { repeatedTask } from '../submitter/repeated-task.ts'
import { dependenceOf, untilStarted } from '../submitter/task-dependence.ts'
import { unpredictableTaskIds } from '../submitter/task-ids.ts'
import { readTaskLog } from '../submitter/task-log-reader.ts'
import { taskDetailView, taskView } from '../submitter/task-views.ts'
import { workOf } from '../submitter/task-work.ts'
import { TerminalWindows } from '../submitter/terminal-windows.ts'
import type { Scheduler } from '../transport/ports.ts'

/** When the driver takes longer, its last look is shown. */
const GPU_PATIENCE_MS = 1000

type NodeControl = Handlers<typeof ALL_CALLS>

interface LocalControlInit extends LocalStatusInit {
  readonly devices: Pick<DeviceWatch, 'withheld' | 'renew'>
  readonly gpus: Pick<Gpus, 'facts' | 'release'>
  readonly overview: MeshOverview
  readonly absence: AbsenceControl
  readonly dependents: Dependents
  readonly dashboard: Dashboard
  readonly artifacts: Artifacts
  readonly forwards: Pick<Forwards, 'run'>
  readonly models: { readonly control: NodeControl['models'] }
  readonly folders: Pick<HomeFiles, 'look' | 'measure'>
  readonly enrolment: Enrolment
  readonly words: ShownInvite
  readonly expelling: Expelling
  readonly switches: Switches
  readonly switchControl: SwitchControl
  readonly rollout: Rollout
  readonly events: EventLog
  readonly rules: Pick<RuleControl, 'ask' | 'replay'>
  readonly hub: HubImport
  readonly backup: () => Promise<Uint8Array>
  readonly examination: Examination
  /** Loads the configuration as at the start. Only `remote` of it counts while the node runs. */
  readonly readConfig: () => WholeConfig
  readonly scheduler: Scheduler
  readonly stop: () => void
}

export class LocalControl extends LocalStatus<LocalControlInit> implements Handlers<typeof CORE_CALLS> {
  private logReaders = 0
  private readonly windows = new TerminalWindows()

  tasks(): readonly TaskView[] {
    return this.init.node.submitter.records().map(taskView)
  }

  async task(id: TaskId): Promise<TaskDetailView> {
    const { submitter, queue } = this.init.node
    const { task, output, moved } = submitter.find(taskId(id))
    const view = taskDetailView(task.record, await output.open(), queue.surfaceOf(task.record))
    return view.folder === undefined ? view : { ...view, folder: { ...view.folder, moved } }
  }

  async cancel(id: TaskId, options: CancelOptions = {}): Promise<TaskView> {
    const { node, config, scheduler } = this.init
    const submission = node.submitter.find(taskId(id))
    if (submission.isEnded) throw new CodedError('task.ended', { taskId: id })
    await cancelAndWait({ ...config, scheduler, tasks: node.submitter }, submission, options)
    return taskView(submission.task.record)
  }

  async input(id: TaskId, pieces: AsyncIterable<Uint8Array>): Promise<void> {
    await this.init.node.submitter.find(taskId(id)).input?.take(pieces)
  }

  async keys(id: TaskId, pieces: AsyncIterable<Uint8Array>): Promise<void> {
    await this.init.node.submitter.find(taskId(id)).type(pieces)
  }

  leave(id: TaskId): void {
    this.windows.leaveOpen(this.init.node.submitter.find(taskId(id)))
  }

  async wait(id: TaskId, signal: AbortSignal): Promise<TaskView> {
    const { home, task } = this.init.node.submitter.find(taskId(id))
    const aborted = new Promise<never>((_, reject) => {
      const stop = (): void => reject(new CodedError('node.stopping'))
      if (signal.aborted) stop()
      signal.addEventListener('abort', stop, { once: true })
    })
    await Promise.race([home(), aborted])
    return taskView(task.record)
  }

  async logs(
    id: TaskId,
    request: LogRequest,
    report: (event: LogEvent) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const submission = this.init.node.submitter.find(taskId(id))
    const max = LIMITS.logReadersMax
    if (this.logReaders >= max)
      throw new CodedError('limit.exceeded', {
        what: 'the number of simultaneous readers of output',
        got: max + 1,
        max,
      })
    this.logReaders += 1
    try {
      const log = await submission.log(request.attempt)
      await readTaskLog(log, submission, request, report, signal)
    } finally {
      this.logReaders -= 1
    }
  }

  async revoke({ leaseId, force }: RevokeRequest): Promise<void> {
    await this.init.node.client.execute({ type: 'lease.revoke', leaseId, force }, VIEW_DEADLINE_MS)
  }

  async order(asked: OrderRequest): Promise<OrderView> {
    const request = { ...asked, node: this.existing(asked.node) }
    const { node, book, clock } = this.init
    const subject =
      book.peerOf(request.node) ??
      book.list().find(({ peer }) => peer === request.node)?.peer ??
      node.authority.machine.peerOf(request.node)
    if (subject === undefined)
      throw noSuchNode(
        request.node,
        book.list().map(({ nodeId }) => nodeId),
      )
    if (request.field === 'freeze') {
      if (!book.isKnown(subject)) throw new CodedError('fleet.no_machine', { node: request.node })
      if (request.on || !node.orders.standing(subject).hasFreezeOrder) node.features.refuseIfLacked('fleet')
    }
    const { order, having } = await node.orders.giveToAll(
      newOrder(subject, request, clock.wall()),
      VIEW_DEADLINE_MS,
    )
    const others = node.membership
      .members()
      .filter(({ self, peer }) => !self && (peer === subject || !node.orders.standing(peer).isRetired))
    const names = (hasIt: boolean): readonly NodeId[] =>
      others.filter(({ peer }) => having.includes(peer) === hasIt).map(({ nodeId }) => nodeId)
    return { ...orderView(order, this.nameOf), confirmed: names(true), unconfirmed: names(false) }
  }

  lend({ on }: LendRequest): LendView {
    const { node, config, dataDir, readConfig } = this.init
    const { remote } = config
    this.init.switches.useRemote(changeLend(dataDir, on, readConfig))
    node.membership.refreshRecord()
    node.queue.changed()
    if (!remote.lends) node.worker.lendingEnded()
    return { lends: remote.lends, because: remote.because }
  }

  followEvents(
    query: EventQuery,
    report: (notice: EventNotice) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    return this.init.events.follow(this.aboutExisting(query), report, signal)
  }

  readonly absence: NodeControl['absence'] = (request) => this.init.absence.ask(request)
  readonly depends: NodeControl['depends'] = (request) => this.init.dependents.of(request)
  readonly doctor: NodeControl['doctor'] = (request) => this.init.examination.run(request)
  readonly invite: NodeControl['invite'] = (request) => this.init.enrolment.invite(request)
  readonly events: NodeControl['events'] = (query) => this.init.events.query(this.aboutExisting(query))
  readonly releaseGpu: NodeControl['releaseGpu'] = ({ uuid }) => ownGpu(this.init.gpus.release(uuid))
  readonly window: NodeControl['window'] = (id, size) =>
    this.init.node.submitter.find(taskId(id)).resize(size)
  readonly switches: NodeControl['switches'] = (request) => this.init.switchControl.ask(request)
  readonly rollout: NodeControl['rollout'] = (request) => this.init.rollout.ask(request)
  readonly words: NodeControl['words'] = (request) => this.init.words.show(request)
  readonly reactions: NodeControl['reactions'] = (request) => this.init.rules.ask(request)
  readonly replayRules: NodeControl['replayRules'] = (request) => this.init.rules.replay(request)
  readonly importHub: NodeControl['importHub'] = (request) => this.init.hub.take(request)
  readonly backup: NodeControl['backup'] = async (_, report) =>
    report({ type: 'output', stream: 'stdout', chunk: await this.init.backup() })
  readonly overview: NodeControl['overview'] = () => this.init.overview.look(this)
  readonly cancelAt: NodeControl['cancelAt'] = (request) => this.init.overview.cancel(request)
  readonly artifacts: NodeControl['artifacts'] = (id, request) => this.init.artifacts.of(taskId(id), request)
  readonly pageLink: NodeControl['pageLink'] = (request) => this.init.dashboard.link(request)
  readonly browsers: NodeControl['browsers'] = (request) => this.init.dashboard.signedIn(request)
  readonly expulsionPlan: NodeControl['expulsionPlan'] = (request) => this.init.expelling.plan(request)
  readonly expel: NodeControl['expel'] = (request) => this.init.expelling.expel(request)
  readonly forward: NodeControl['forward'] = (request, ...reader) =>
    this.init.forwards.run({ ...request, to: this.existing(request.to) }, ...reader)
  readonly models: NodeControl['models'] = (request) => this.init.models.control(request)
  readonly schedules: NodeControl['schedules'] = (request) => this.init.node.schedules.requests.ask(request)
  readonly scheduleLogs: NodeControl['scheduleLogs'] = (...all) =>
    this.init.node.schedules.output.read(...all)
  readonly copy: NodeControl['copy'] = (...asked) => this.init.node.files.copies.run(...asked)
  readonly kept: NodeControl['kept'] = (request) => this.init.node.files.kept.ask(request)

  async results(id: TaskId, { does, attempt }: ResultsRequest): Promise<TaskView> {
    const { homecoming, task } = this.init.node.submitter.find(taskId(id))
    const home = await (does === 'get' ? homecoming.get(attempt) : homecoming.drop(attempt))
    const view = taskView(task.record)
    return home && view.folder ? { ...view, folder: { ...view.folder, home } } : view
  }

  explain(id: TaskId): ExplanationView {
    const { record } = this.init.node.submitter.find(taskId(id)).task
    const { plan, ahead } = this.init.node.queue.explain(record)
    return explanationView(plan, stateText(record), ahead)
  }

  async plan(asked: RunRequest): Promise<ExplanationView> {
    const request = await this.init.folders.measure(this.accepted(asked))
    const { on, demand = {} } = request
    const about = { taskId: unpredictableTaskIds.newTaskId(), on, demand, work: workOf(request) }
    return explanationView(
      this.init.node.queue.explain({ ...about, ...groupFields(request) }).plan,
      undefined,
      undefined,
    )
  }

  async gpus(): Promise<readonly NodeGpusView[]> {
    const { node, devices, gpus } = this.init
    await devices.renew(GPU_PATIENCE_MS)
    return gpusOfMesh(node.membership.members(), gpus.facts)
  }

  async run(
    request: RunRequest,
    report: (event: RunEvent) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const { request: accepted, sent } = await this.init.folders.look(this.accepted(request))
    if (sent !== undefined) await report({ type: 'folder', ...sent })
    // A laptop that sleeps must not end a task whose files have travelled.
    const attached = request.terminal === undefined && sent === undefined
    const submission = this.init.node.submitter.submit({ ...accepted, attached }, report)
    const cancel = (): void => this.windows.readerGone(submission, signal.reason)
    if (signal.aborted) cancel()
    signal.addEventListener('abort', cancel, { once: true })
    await submission.done
    signal.removeEventListener('abort', cancel)
  }

  readonly stop = (): void => this.init.stop()

  async submit(request: RunRequest): Promise<TaskView> {
    const { request: work, sent } = await this.init.folders.look(this.accepted(request))
    const { node, config, self, scheduler } = this.init
    const submission = node.submitter.submit({ ...work, attached: false, input: false })
    await submission.accepted
    if (request.awaitsStart === true) await untilStarted(submission, scheduler)
    const { record } = submission.task
    const { voters: all } = node.core.status.committedConfiguration
    const voters = { all, there: all.filter((peer) => peer === self.peerId || node.membership.isThere(peer)) }
    const willBeBound =
      node.binder.judge(record, record.attempt?.peer ?? self.peerId, true)?.cause !== undefined
    const view = taskView(record)
    const folder = view.folder && { ...view.folder, sent }
    return {
      ...view,
      folder,
      ...dependenceOf(record, self.peerId, { voters, willBeBound }, config.leaseTtlMs),
    }
  }

  readonly retry: NodeControl['retry'] = async (id, request) => {
    const { task, homecoming } = this.init.node.submitter.find(taskId(id))
    const repeated = repeatedTask(task.record, request)
    await homecoming.checkpoints(true)
    return this.submit(repeated)
  }

  /** @returns the request as this node executes it: a task for an old worker runs here and is handed over. */
  private accepted(asked: RunRequest): RunRequest {
    const request = { ...asked, on: asked.on === undefined ? undefined : this.existing(asked.on) }
    const { config, book, self } = this.init
    if (config.witness) throw new CodedError('node.witness')
    const { on, env, demand = {} } = request
    const known = book.list().map((entry) => nodeId(entry.nodeId))
    if (asked.machines !== undefined) {
      if (!config.hasGroups) throw new CodedError('task.groups_off')
      return acceptedGroup(asked, known, (typed) => this.existing(typed))
    }
    const old = on === undefined || known.some((name) => name === on) ? undefined : this.oldWorker(on)
    const policy = fallbackOf({ ...request, demand }, self.nodeId)
    const { fallback } = policy
    if (old !== undefined && this.init.node.queue.isOutsideCanary({ demand }))
      throw new CodedError('rollout.outside', { node: old.nodeId })
    const [name] = demand.resources?.paths ?? []
    if (old !== undefined && name !== undefined)
      throw new CodedError('path.missing', { node: old.nodeId, name })
    if (old !== undefined)
      return { ...request, fallback, on: self.nodeId, env: { ...env, ...variablesFor(old, fallback) } }
    checkRequestedNode(on, known)
    return { ...request, ...policy }
  }

  /** The name of the requested node, or the given text when there is no such node. */
  private existing(typed: string): string {
    const { node, book } = this.init
    const machines = book.list().map(({ nodeId }) => nodeId)
    const clients = [...node.authority.machine.legacy.nodes.values()].map(({ nodeId }) => nodeId)
    return nameAmong(typed, [...machines, ...clients]) ?? typed
  }

  private aboutExisting(query: EventQuery): EventQuery {
    return query.node === undefined ? query : { ...query, node: this.existing(query.node) }
  }

  /** A worker qualifies only if it names the agent whose inbox it reads, and is addressed by its name. */
  private oldWorker(name: string): OldWorker | undefined {
    const { config, node } = this.init
    const found = node.authority.machine.legacy.nodes.get(name)
    return found && oldWorkerOf(config, name, found.record)
  }
}
