/** Handles the core (non-feature) calls of the node's local control API. */

import {
  CodedError,
  checkLimit,
  encodeOutputGapNotice,
  isErrorWithCode,
  LIMITS,
  type NodeId,
  namesCutOffNode,
  type PeerId,
  serverKeyOf,
  type TaskId,
  taskId,
} from '../../base/index.ts'
import type { GuardianClient } from '../../exec/index.ts'
import { isStoppingField } from '../../membership/index.ts'
import { explainTask, withGpuDefaults } from '../../queue/index.ts'
import type { TaskRecord } from '../../task/index.ts'
import {
  disableSettingAfterError,
  type FullNodeConfig,
  SETTINGS,
  updateLendSetting,
} from '../config/index.ts'
import type { ControlCallHandlers, EventCallback } from '../control/call.ts'
import type { CORE_CALLS } from '../control/core-calls.ts'
import { buildProblemViews, type Problem } from '../control/problem.ts'
import type { EventQuery } from '../control/views/event-view.ts'
import type { PlacementExplanationView } from '../control/views/explanation-view.ts'
import type { AuthorityView, NodeView, StatusView } from '../control/views/node-view.ts'
import type { OrderRequest, OrderView } from '../control/views/order-view.ts'
import type {
  CancelOptions,
  LogEvent,
  RetryRequest,
  RunEvent,
  RunRequest,
  TaskView,
} from '../control/views/task-view.ts'
import type { CombinedGpuMonitor } from '../devices/gpu-driver-monitor.ts'
import type { GpuManager } from '../devices/gpu-manager.ts'
import { buildMeshGpuViews, buildReleasedGpuView } from '../devices/gpu-views.ts'
import { buildWithheldGpuView } from '../devices/withheld-devices.ts'
import type { EventLog } from '../events/event-log.ts'
import { defaultTaskNameOf } from '../events/task-facts.ts'
import type { EnrolmentService } from '../joining/enrolment.ts'
import type { WordInviteServer } from '../joining/shown-invite.ts'
import { createNoSuchNodeError } from '../members/member-registry.ts'
import { buildOrderFromRequest, buildOrderView } from '../members/order-views.ts'
import type { ExpulsionCommands } from '../mesh/expulsion-commands.ts'
import type { AllowedNetworks } from '../policy/networks.ts'
import type { SwitchControl } from '../policy/switch-control.ts'
import type { KillSwitches } from '../policy/switches.ts'
import { addRunningMembers, findActiveMembers } from '../submitter/array-members.ts'
import { cancelAndWait } from '../submitter/cancelling.ts'
import { listDependents } from '../submitter/dependencies.ts'
import { buildExplanationView, describeTaskState } from '../submitter/explaining.ts'
import { buildGroupTaskFields } from '../submitter/group-request.ts'
import { changeLimits } from '../submitter/limit-changes.ts'
import { buildBatchTaskFields } from '../submitter/new-task.ts'
import { buildRetryRequest, findRetriedDependencies, followSuccessors } from '../submitter/repeated-task.ts'
import { chooseRetriedDatasets } from '../submitter/retried-datasets.ts'
import { applyRetryChanges } from '../submitter/retry-changes.ts'
import { steerTask } from '../submitter/steering.ts'
import type { Submission } from '../submitter/submission.ts'
import { describeSubmitterDependence, waitForTaskStart } from '../submitter/task-dependence.ts'
import { unpredictableTaskIds } from '../submitter/task-ids.ts'
import { readTaskLog } from '../submitter/task-log-reader.ts'
import { buildTaskDetailView, buildTaskView } from '../submitter/task-views.ts'
import { buildTaskWork } from '../submitter/task-work.ts'
import type { TaskOption } from '../task-options/index.ts'
import { executionIdOf } from '../worker/execution-spec.ts'
import { SecretRestorer } from '../worker/secret-placeholders.ts'
import { TaskAdmission } from './admission.ts'
import { listProblems, type ProblemSources } from './problems.ts'
import {
  buildAuthorityView,
  buildLeaseViews,
  buildLocalAuthorityView,
  buildNodeView,
  buildRemoteExecuteView,
  countMembers,
  countUnlistedTasks,
  legacyNodeViews,
  listClockSkews,
} from './views.ts'

/** Cancels a task when its client disconnects. A task with a terminal, a connection or files survives after `leaveOpen` or while this node restarts. */
class TaskReaders {
  private readonly leftOpen = new Set<TaskId>()

  leaveOpen({ task }: Submission): void {
    if (!task.record.attached) this.leftOpen.add(task.taskId)
  }

  /** @param signal aborts when the task's reader disconnects. @returns a function that stops watching. */
  watchReader(submission: Submission, signal: AbortSignal): () => void {
    const onAbort = (): void => this.readerGone(submission, signal.reason)
    if (signal.aborted) onAbort()
    signal.addEventListener('abort', onAbort, { once: true })
    return () => signal.removeEventListener('abort', onAbort)
  }

  private readerGone(submission: Submission, reason: unknown): void {
    const { record, taskId } = submission.task
    const isRestart = isErrorWithCode(reason, 'node.stopping')
    const isLeft = this.leftOpen.delete(taskId) || isRestart
    if (!record.attached && isLeft) submission.leave()
    else submission.abandon()
  }
}

function restoreStdout(restorer: SecretRestorer, reader: EventCallback<RunEvent>): EventCallback<RunEvent> {
  const pass = async (chunk: Uint8Array): Promise<void> => {
    if (chunk.length > 0) await reader({ type: 'output', stream: 'stdout', chunk })
  }
  return async (event) => {
    if (event.type === 'output' && event.stream === 'stdout') return await pass(restorer.take(event.chunk))
    if (event.type === 'result') await pass(restorer.end())
    await reader(event)
  }
}

/** The timeout for requests to the leader: longer than an election, and short enough for an interactive command. */
const VIEW_DEADLINE_MS = 2000

/** If the GPU driver takes longer than this, the last probe result is shown. */
const GPU_TIMEOUT_MS = 1000

type CoreHandlers = ControlCallHandlers<typeof CORE_CALLS>

interface LocalControlInit extends ProblemSources {
  readonly devices: Pick<CombinedGpuMonitor, 'withheld' | 'renew'>
  readonly gpus: Pick<GpuManager, 'facts' | 'release'>
  /** Returns when `node` was last seen (Unix ms), according to data from before this process started. */
  readonly seenBefore: (node: NodeId) => number | undefined
  readonly taskOptions: readonly TaskOption[]
  readonly version: string
  readonly facadeUrls: () => readonly string[]
  readonly peerAddresses: () => readonly string[]
  readonly enrolment: EnrolmentService
  readonly words: WordInviteServer
  readonly expelling: ExpulsionCommands
  readonly networks: AllowedNetworks
  readonly switches: KillSwitches
  readonly switchControl: SwitchControl
  readonly events: EventLog
  /** Reloads the configuration. Only its `remote` section takes effect while the node runs. */
  readonly readConfig: () => FullNodeConfig
  readonly guardian?: Pick<GuardianClient, 'hasScope' | 'outlivesNode'>
  readonly stop: (isRestart: boolean) => void
}

export class CoreControlHandlers implements CoreHandlers {
  private readonly init: LocalControlInit
  private readonly admission: TaskAdmission
  private readonly readers = new TaskReaders()
  private logReaders = 0
  private readonly startedAt: number

  constructor(init: LocalControlInit) {
    this.init = init
    this.admission = new TaskAdmission(init)
    this.startedAt = init.clock.now()
  }

  async status(deadlineMs = VIEW_DEADLINE_MS): Promise<StatusView> {
    const { node, config, clock, identity, version, dataDir, guardian } = this.init
    const { nodeId, peerId, scopeId } = identity
    const authority = await this.authority(deadlineMs)
    const asleep = node.membership.members().filter(({ peer }) => this.isAsleep(peer))
    const problems = buildProblemViews(this.problemsUnder(authority, false))
    return {
      nodeId,
      peerId,
      scopeId,
      version,
      pid: process.pid,
      dataDir,
      role: node.rights.role,
      upMs: Math.round(clock.now() - this.startedAt),
      facadeUrls: this.init.facadeUrls(),
      peerAddresses: this.init.peerAddresses(),
      labels: this.init.config.labels,
      authority,
      members: countMembers(node.membership.members()),
      ...(asleep.length > 0 && { asleep: asleep.map((one) => ({ node: one.nodeId, status: one.status })) }),
      unfinishedTasks:
        node.submitter.unfinishedCount +
        this.handedTasks().filter(({ endedUnixMs }) => endedUnixMs === undefined).length,
      runningHere: node.worker.running,
      ...countUnlistedTasks(node.submitter.unfinished(), [...node.worker.attemptTable.live]),
      // Under systemd, a restart ends all that is left in the service.
      ...(guardian &&
        (guardian.hasScope || process.env['INVOCATION_ID'] === undefined) && {
          endedByRestart: [...node.worker.attemptTable.live].flatMap(({ task: { record } }) =>
            guardian.outlivesNode(executionIdOf(record)) ? [] : record.taskId,
          ),
        }),
      remoteExecute: buildRemoteExecuteView(config),
      gpusWithheld: this.init.devices.withheld().map(buildWithheldGpuView),
      ...listClockSkews(node),
      warnings: problems.flatMap(({ code, fault }) => (code === 'warning' ? fault : [])),
      problems,
    }
  }

  async nodes(): Promise<readonly NodeView[]> {
    return this.nodesUnder(await this.authority(VIEW_DEADLINE_MS))
  }

  orders(): readonly OrderView[] {
    const { orders } = this.init.node
    return orders
      .list()
      .map(({ says }) => buildOrderView({ says: orders.says(says.subject, says.field) ?? says }, this.nameOf))
  }

  /** The list from which `status` derives its fields, with the cautions. */
  async problems(): Promise<readonly Problem[]> {
    return this.problemsUnder(await this.authority(0), true)
  }

  private problemsUnder(authority: AuthorityView, withCautions: boolean): readonly Problem[] {
    const { node, gpus, clock } = this.init
    const gpusOf = new Map(
      buildMeshGpuViews(node.membership.members(), gpus.facts).map((one) => [one.nodeId, one.gpus]),
    )
    const machines = this.nodesUnder(authority).map((one) => ({
      ...one,
      gpus: gpusOf.get(one.nodeId) ?? [],
    }))
    return listProblems(
      this.init,
      { now: clock.wall(), authority, orders: this.orders(), machines },
      withCautions,
    )
  }

  private nodesUnder(authority: AuthorityView): readonly NodeView[] {
    const { node, clock } = this.init
    const machines = node.membership.members().map((member) => {
      const asleep = this.isAsleep(member.peer) && { isAsleep: true }
      const view = { ...buildNodeView(member, this.init, authority), ...asleep }
      const seenUnixMs = view.lastSeenAgoMs === undefined ? this.init.seenBefore(view.nodeId) : undefined
      return seenUnixMs === undefined
        ? view
        : { ...view, lastSeenAgoMs: Math.max(0, clock.wall() - seenUnixMs) }
    })
    return [...machines, ...legacyNodeViews(node, machines)]
  }

  private isAsleep(peer: PeerId): boolean {
    const { state = 'not_woken' } = this.init.node.hooks.one('sleepers')?.of(peer)?.sleep ?? {}
    return state !== 'not_woken'
  }

  readonly leases: CoreHandlers['leases'] = async () =>
    buildLeaseViews(await this.init.node.client.view(VIEW_DEADLINE_MS), this.nameOf)

  /** Returns the state of the Raft group, omitting voters that are waiting to rejoin. The configuration lists them, but they cannot vote. */
  private async authority(deadlineMs: number): Promise<AuthorityView> {
    const view = await this.configuredAuthority(deadlineMs)
    const barred = new Set(this.init.node.disks.barred().map((peer) => this.nameOf(peer)))
    return { ...view, voters: view.voters.filter((name) => !barred.has(name)) }
  }

  private async configuredAuthority(deadlineMs: number): Promise<AuthorityView> {
    const { core, authority, autopilot, client } = this.init.node
    const { status } = core
    const { voters, learners } = status.configuration
    const isMember = [...voters, ...learners].includes(status.self)
    const localView = (advice?: string): AuthorityView =>
      buildLocalAuthorityView(status, authority.machine.appliedIndex, advice, this.nameOf)
    if (status.role === 'leader') return localView(autopilot.advice)
    if (isMember && status.leader === undefined) return localView()
    const view = await client.view(deadlineMs).catch(() => undefined)
    return isMember ? localView(view?.advice) : buildAuthorityView(view, this.nameOf)
  }

  private readonly nameOf = (peer: PeerId): NodeId | undefined => this.init.node.orders.nameOf(peer)

  tasks(): readonly TaskView[] {
    const { submitter } = this.init.node
    const own = submitter.records().map((record) => addRunningMembers(buildTaskView(record), submitter))
    return [...own, ...this.handedTasks()]
  }

  private handedTasks(): readonly TaskView[] {
    return this.init.node.hooks.all('handedTasks').flatMap((more) => more())
  }

  readonly task: CoreHandlers['task'] = async (id) => {
    const { submitter, queue } = this.init.node
    const { task, output, moved, pull } = this.submission(id)
    const worker = queue.members().find(({ peer }) => peer === task.record.attempt?.peer)
    const view = buildTaskDetailView(task.record, await output.open(), worker?.surface)
    const missingPath = this.describeMissingPath(task.record)
    return {
      ...addRunningMembers(view, submitter),
      ...(missingPath && { missingPath }),
      ...(view.folder && { folder: { ...view.folder, moved } }),
      ...(pull && { pull }),
    }
  }

  async cancel(id: TaskId, options: CancelOptions = {}): Promise<TaskView> {
    const { node, config, scheduler } = this.init
    const submission = this.submission(id)
    if (submission.isEnded) throw new CodedError('task.ended', { taskId: id })
    const dependents = listDependents(
      id,
      node.submitter.unfinished().map(({ task }) => task.record),
    )
    const { nodeId: self } = this.init.identity
    const { by = self } = options
    const isOwn = by === (submission.task.record.typedOn ?? self)
    await cancelAndWait({ ...config, scheduler, tasks: node.submitter }, submission, {
      ...options,
      by: isOwn ? undefined : by,
    })
    const view = buildTaskView(submission.task.record)
    if (dependents.length === 0 || view.state === 'completed') return view
    return {
      ...view,
      dependents: dependents.map(({ taskId, name, work }) => ({
        taskId,
        name: name ?? defaultTaskNameOf(work),
      })),
    }
  }

  readonly steer: CoreHandlers['steer'] = async (id, request) => {
    const { node } = this.init
    await steerTask(node, taskId(id), request)
    node.queue.changed()
    return addRunningMembers(buildTaskView(this.submission(id).task.record), node.submitter)
  }

  readonly changeLimits: CoreHandlers['changeLimits'] = async (id, request) => {
    const { node, scheduler } = this.init
    await changeLimits(node, scheduler, taskId(id), request).finally(() => node.queue.changed())
    return addRunningMembers(buildTaskView(this.submission(id).task.record), node.submitter)
  }

  async input(id: TaskId, pieces: AsyncIterable<Uint8Array>): Promise<void> {
    await this.submission(id).input?.take(pieces)
  }

  async keys(id: TaskId, pieces: AsyncIterable<Uint8Array>): Promise<void> {
    await this.submission(id).type(pieces)
  }

  leave(id: TaskId): void {
    this.readers.leaveOpen(this.submission(id))
  }

  async wait(id: TaskId, signal: AbortSignal): Promise<TaskView> {
    const submission = this.submission(id)
    const aborted = new Promise<never>((_, reject) => {
      const stop = (): void => reject(new CodedError('node.stopping'))
      if (signal.aborted) stop()
      signal.addEventListener('abort', stop, { once: true })
    })
    await Promise.race([submission.awaitResults(), aborted])
    return buildTaskView(submission.task.record)
  }

  readonly logs: CoreHandlers['logs'] = async (id, request, report, signal) => {
    const submission = this.submission(id)
    checkLimit('the number of simultaneous readers of output', this.logReaders + 1, LIMITS.logReadersMax)
    this.logReaders += 1
    try {
      if (request.members === true && submission.task.record.array !== undefined)
        return await this.init.node.submitter.memberOutput.read(submission, request, report, signal)
      const log = await submission.log(request.attempt)
      await readTaskLog(log, submission, request, report, signal)
    } finally {
      this.logReaders -= 1
    }
  }

  readonly revoke: CoreHandlers['revoke'] = async ({ leaseId, force }) => {
    await this.init.node.client.execute({ type: 'lease.revoke', leaseId, force }, VIEW_DEADLINE_MS)
  }

  async order(asked: OrderRequest): Promise<OrderView> {
    const request = { ...asked, node: this.existing(asked.node) }
    const { node, registry, clock } = this.init
    const subject =
      registry.peerOf(request.node) ??
      registry.list().find(({ peer }) => peer === request.node)?.peer ??
      node.authority.machine.peerOf(request.node) ??
      (isStoppingField(request.field) ? node.orders.findGoneClient(request.node) : undefined)
    if (subject === undefined) throw createNoSuchNodeError(request.node, registry.names())
    if (request.field === 'freeze' && !registry.isKnown(subject))
      throw new CodedError('fleet.no_machine', { node: request.node })
    const { order, having } = await node.orders.giveToAll(
      buildOrderFromRequest(subject, request, clock.wall()),
      VIEW_DEADLINE_MS,
    )
    const others = node.membership
      .members()
      .filter(({ self, peer }) => !self && (peer === subject || !node.orders.adminState(peer).isRetired))
    const names = (hasIt: boolean): readonly NodeId[] =>
      others.filter(({ peer }) => having.includes(peer) === hasIt).map(({ nodeId }) => nodeId)
    const canLift =
      request.on &&
      isStoppingField(request.field) &&
      subject !== this.init.identity.peerId &&
      registry.isAdmin(subject)
    return {
      ...buildOrderView(order, this.nameOf),
      ...(canLift && { canLift }),
      confirmed: names(true),
      unconfirmed: names(false),
    }
  }

  readonly lend: CoreHandlers['lend'] = ({ on }) => {
    const { node, config, dataDir, readConfig, switches } = this.init
    const { remote } = config
    try {
      switches.useRemote(updateLendSetting(dataDir, on, readConfig))
    } catch (thrown) {
      if (on !== false || remote.because.length > 0) throw thrown
      switches.useRemote({ lends: false })
      throw disableSettingAfterError(thrown, dataDir, SETTINGS.lend.key)
    } finally {
      node.membership.refreshRecord()
      node.queue.changed()
      if (!remote.lends) node.worker.lendingEnded()
    }
    return { lends: remote.lends, because: remote.because }
  }

  readonly allow: CoreHandlers['allow'] = (request) => this.init.networks.allow(request)
  readonly invite: CoreHandlers['invite'] = (request) => this.init.enrolment.invite(request)
  readonly words: CoreHandlers['words'] = (request) => this.init.words.show(request)
  readonly events: CoreHandlers['events'] = (query) => this.init.events.query(this.aboutExisting(query))
  readonly followEvents: CoreHandlers['followEvents'] = (query, report, signal) =>
    this.init.events.follow(this.aboutExisting(query), report, signal)
  readonly releaseGpu: CoreHandlers['releaseGpu'] = ({ uuid }) =>
    buildReleasedGpuView(this.init.gpus.release(uuid))
  readonly window: CoreHandlers['window'] = (id, size) => this.submission(id).resize(size)
  readonly switches: CoreHandlers['switches'] = (request) => this.init.switchControl.ask(request)
  readonly expulsionPlan: CoreHandlers['expulsionPlan'] = (request) => this.init.expelling.plan(request)
  readonly expel: CoreHandlers['expel'] = (request) => this.init.expelling.expel(request)

  explain(id: TaskId): PlacementExplanationView {
    const { task, pull } = this.submission(id)
    const { record } = task
    const { plan, place, prepared } = explainTask(this.init.node.queue.view(), record)
    const fetches =
      pull &&
      `waits for ${pull.node ?? record.attempt?.nodeId}, which is fetching ${pull.image}${pull.line && `: ${pull.line}`}`
    const away = record.array
      ? findActiveMembers(record.taskId, this.init.node.submitter.unfinished()).awayText
      : ''
    const clauses = prepared.map(({ text }) => text)
    const missingPath = this.describeMissingPath(record)
    return buildExplanationView(
      plan,
      fetches ?? describeTaskState(record, [...clauses, ...(missingPath ? [missingPath] : [])]) + away,
      place,
    )
  }

  private describeMissingPath({ state, attempt, history, endedUnixMs }: TaskRecord): string | undefined {
    const { detail } = history.at(-1) ?? {}
    const { node } = this.init
    if (namesCutOffNode(detail)) return detail
    return state !== 'queued' && endedUnixMs === undefined && attempt
      ? (node.otherProtocols.describe(attempt.peer) ?? node.describeMissingPath(attempt.peer))
      : undefined
  }

  async plan(given: RunRequest): Promise<PlacementExplanationView> {
    // The packages of an environment decide which workers may get the task.
    const asked =
      given.environment?.packages === undefined ? await this.admission.completeRequest(given, true) : given
    const { request, sent } = await this.admission.scanFolder(this.accepted(asked), true)
    const { on, demand = {} } = request
    if (request.secretValues !== undefined) this.admission.secrets.valuesOf(request)
    const about = { taskId: unpredictableTaskIds.newTaskId(), on, demand, work: buildTaskWork(request) }
    const queue = this.init.node.queue.view()
    const whole = {
      ...about,
      ...buildGroupTaskFields(request),
      fallback: request.fallback ?? 'local',
      mayBind: request.mayBind,
      folder: request.folderSeen,
      array: request.array && buildBatchTaskFields(request).array,
    }
    const { plan } = explainTask(queue, withGpuDefaults(queue, whole))
    const view = buildExplanationView(plan, undefined, undefined)
    return sent ? { ...view, folder: sent } : view
  }

  readonly gpus: CoreHandlers['gpus'] = async () => {
    const { node, devices, gpus } = this.init
    await devices.renew(GPU_TIMEOUT_MS)
    return buildMeshGpuViews(node.membership.members(), gpus.facts)
  }

  async run(given: RunRequest, reader: EventCallback<RunEvent>, signal: AbortSignal): Promise<void> {
    const request = await this.admission.completeRequest(given)
    const isSpooled = (request.folder ?? request.array ?? request.machines) !== undefined
    const restorer = request.unmaskedStdout ? new SecretRestorer(isSpooled) : undefined
    const report = restorer ? restoreStdout(restorer, reader) : reader
    if (request.array !== undefined) return await this.runArray(request, report, signal, restorer)
    const submission = await this.admission.admit(request, async (accepted, sent) => {
      if (sent !== undefined) await report({ type: 'folder', ...sent })
      // A task with uploaded files is detached, so that it survives when the submitting laptop sleeps.
      const attached = request.terminal === undefined && !request.isConnection && sent === undefined
      const { submitter } = this.init.node
      const created = submitter.submit({ ...accepted, attached }, (event) =>
        report(event.type === 'result' && submitter.isStopping ? { ...event, isNodeStopping: true } : event),
      )
      return Object.assign(created, { restorer })
    })
    const stopWatching = this.readers.watchReader(submission, signal)
    await submission.done
    stopWatching()
  }

  /** Runs a task array and streams its members' output. The members are detached, but end with the array when the client disconnects. */
  private async runArray(
    request: RunRequest,
    report: EventCallback<RunEvent>,
    signal: AbortSignal,
    restorer: SecretRestorer | undefined,
  ): Promise<void> {
    const { submitter } = this.init.node
    const submission = await this.admission.admit(request, async (accepted, sent) => {
      if (sent !== undefined) await report({ type: 'folder', ...sent })
      const created = submitter.submit({ ...accepted, attached: false, input: false }, async (event) => {
        if (event.type === 'state') await report(event)
      })
      return Object.assign(created, { restorer })
    })
    const pass = (event: LogEvent): Promise<void> =>
      report(
        event.type === 'output'
          ? event
          : { type: 'output', stream: 'stderr', chunk: encodeOutputGapNotice(event.bytes) },
      )
    const stopWatching = this.readers.watchReader(submission, signal)
    await submission.accepted
    await submitter.memberOutput.read(submission, { follow: true }, pass, signal)
    await submission.done
    stopWatching()
    await report({ type: 'result', task: buildTaskView(submission.task.record) })
  }

  readonly stop = (): void => this.init.stop(false)
  readonly stopForRestart = (): void => this.init.stop(true)

  async submit(given: RunRequest): Promise<TaskView> {
    const { hooks, submitter } = this.init.node
    const { takesAnew, keepsDataOf } = this.chooseDatasets(given)
    const asked = await this.admission.completeRequest(takesAnew ? { ...given, datasets: undefined } : given)
    const key = serverKeyOf(asked.demand?.resources)
    const replaced =
      submitter.listServersWithKey(key).at(-1)?.task.taskId ??
      (key && this.handedTasks().findLast((one) => one.server === key && !one.endedUnixMs)?.taskId)
    const tasks = (asked.retryOf ?? asked.after) ? [...submitter.records(), ...this.handedTasks()] : []
    const { after = asked.after ?? [], awaited = [] } = asked.after
      ? {}
      : findRetriedDependencies(asked, tasks)
    const all = followSuccessors(after, tasks)
    const request = { ...asked, after: all.length === 0 ? undefined : all }
    const handed = await hooks.one('handOver')?.(request)
    const task =
      typeof handed === 'object'
        ? handed
        : { ...(await this.submitHere(request)), ...(handed && { noKeeper: handed }) }
    return {
      ...task,
      ...(replaced && { replaced }),
      ...(awaited.length > 0 && { afterRetries: awaited }),
      ...(keepsDataOf && { keepsDataOf }),
    }
  }

  private chooseDatasets(request: RunRequest): ReturnType<typeof chooseRetriedDatasets> {
    if (!request.datasets?.length || !request.submittedAfter?.length) return {}
    const tasks = [...[...this.init.node.submitter.records()].map(buildTaskView), ...this.handedTasks()]
    const awaited =
      request.after?.map(({ taskId }) => taskId) ?? findRetriedDependencies(request, tasks).awaited
    return chooseRetriedDatasets(request, awaited, tasks)
  }

  async submitHere(request: RunRequest): Promise<TaskView> {
    const { node, config, identity, scheduler } = this.init
    // A full queue refuses the task before its folder is scanned and stored.
    node.submitter.pools.checkLimit('background')
    const { submission, sent } = await this.admission.admit(
      { ...request, attached: false },
      async (accepted, sent) => ({
        submission: node.submitter.submit({ ...accepted, attached: false, input: false }),
        sent,
      }),
    )
    await submission.accepted
    if (request.awaitsStart === true) await waitForTaskStart(submission, scheduler)
    const { record } = submission.task
    const { voters: all } = node.core.status.committedConfiguration
    const voters = {
      all,
      there: all.filter((peer) => peer === identity.peerId || node.membership.isReachable(peer)),
    }
    const plan = record.reason === 'preparing' ? explainTask(node.queue.view(), record).plan : undefined
    const worker = plan && plan.surface !== 'none' ? plan.peer : record.attempt?.peer
    const willBeBound = node.binder.judge(record, worker ?? identity.peerId, true)?.cause !== undefined
    const view = buildTaskView(record)
    const folder = view.folder && { ...view.folder, sent }
    return {
      ...view,
      folder,
      ...describeSubmitterDependence(
        record,
        identity.peerId,
        { voters, willBeBound, worker },
        config.leaseTtlMs,
      ),
    }
  }

  readonly retry = async (id: TaskId, request: RetryRequest): Promise<TaskView> => {
    const submission = this.submission(id)
    const { node, taskOptions } = this.init
    const repeated = applyRetryChanges(
      taskOptions,
      buildRetryRequest(submission.task.record, request, node.submitter),
      request.changes,
    )
    if (!repeated.replaces) await submission.awaitResultsFor({ type: 'retry' })
    return this.submit(repeated)
  }

  private submission(id: TaskId): Submission {
    return this.init.node.submitter.find(taskId(id))
  }

  readonly accepted = (request: RunRequest): RunRequest => this.admission.accepted(request)

  readonly existing = (typed: string): string => this.admission.existing(typed)

  private aboutExisting(query: EventQuery): EventQuery {
    return query.node === undefined ? query : { ...query, node: this.existing(query.node) }
  }
}
