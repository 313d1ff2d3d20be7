/**
 * The overview of the whole mesh. A node knows only its own tasks and GPU load, so it asks every connected machine on
 * demand (ADR 0054). Nothing runs while nobody is watching.
 */

import { z } from 'zod'
import { CodedError, LIMITS, type NodeId, type PeerId, taskId, unixMs } from '../../../base/index.ts'
import type { MemberView } from '../../../membership/index.ts'
import { type CoreClient, type ForecastView, optional } from '../../../node/control/index.ts'
import { buildMeshGpuViews, type Host } from '../../../node/index.ts'
import { EMPTY_BODY, jsonBodyCodec, peerRequest } from '../../../node/peers/index.ts'
import { ADMIN, SUBMITTING_ROLES } from '../../../node/roles/index.ts'
import { describeOutlook, explainWaitingTasks, forecastQueue, outlookSchema } from '../../../queue/index.ts'
import { traitsOfTask } from '../../../task/index.ts'
import { type CancelRequest, type GpuHistory, nodeOverviewReportSchema, type OverviewView } from '../spec.ts'
import { assembleOverview, type MachineReport } from './assemble.ts'
import { buildGpuHistory } from './gpu-history.ts'
import { buildNodeOverviewReport, type ReportWithOutlook } from './own-part.ts'
import { UsageMeter } from './usage-meter.ts'

/** How long a machine's report is cached, so that concurrent viewers share one request. */
const FRESH_MS = 1000
/** The overview waits this long for a machine. A later response is used by the next poll. */
const WAIT_MS = 1000
const REQUEST_TIMEOUT_MS = 10_000
/** The newest starts, stops and sleeps, among which a report finds the crashes. */
const NODE_EVENTS_MAX = 200

type OverviewInit = Pick<Host, 'dataDir' | 'clock' | 'scheduler' | 'identity' | 'gpus' | 'node' | 'events'>

interface Asked {
  readonly at: number
  isOpen: boolean
  response: { readonly part: ReportWithOutlook; readonly at: number } | undefined
}

/** Fetches a machine's report for the overview. Only submitting roles may ask, because a rented worker must not learn task names. */
const READ_PART = peerRequest('overview.part', {
  roles: SUBMITTING_ROLES,
  input: EMPTY_BODY,
  output: jsonBodyCodec(
    z.lazy(() => nodeOverviewReportSchema.unwrap().extend({ outlook: optional(outlookSchema) })),
    LIMITS.overviewBytesMax,
  ),
})
const CANCEL_TASK = peerRequest('tasks.cancel', {
  roles: ADMIN,
  input: z.object({ task: z.string().max(LIMITS.idBytesMax) }),
  output: EMPTY_BODY,
  audit: ({ task }) => ({ action: 'task.cancel', subject: taskId(task) }),
})

export class MeshOverview {
  private readonly init: OverviewInit
  private readonly asked = new Map<PeerId, Asked>()
  private readonly usage: UsageMeter

  constructor(init: OverviewInit) {
    this.init = init
    this.usage = new UsageMeter(init.dataDir)
    const { rpc, submitter } = init.node
    rpc.handle(READ_PART, () => this.own())
    rpc.handle(CANCEL_TASK, ({ task }, from) => {
      const submission = submitter.find(taskId(task))
      if (submission.isEnded) throw new CodedError('task.ended', { taskId: submission.task.taskId })
      const by = rpc.nameOf(from) as NodeId
      submission.cancel(by === (submission.task.record.typedOn ?? init.identity.nodeId) ? undefined : by)
    })
  }

  async view(control: Pick<CoreClient, 'status' | 'nodes'>): Promise<OverviewView> {
    const { node, gpus, clock, identity } = this.init
    const [status, nodes] = await Promise.all([control.status(), control.nodes(), this.ask()])
    const members = node.membership.members()
    const reports = this.listReports()
    return assembleOverview({
      now: clock.wall(),
      self: identity.nodeId,
      status,
      nodes,
      reports,
      forecast: this.forecastFrom(reports),
      gpus: buildMeshGpuViews(members, gpus.facts),
    })
  }

  async forecast(): Promise<ForecastView> {
    await this.ask()
    return this.forecastFrom(this.listReports())
  }

  private listReports(): ReadonlyMap<NodeId, MachineReport> {
    return new Map(
      this.init.node.membership.members().map((member) => [member.nodeId, this.reportOf(member)]),
    )
  }

  private forecastFrom(reports: ReadonlyMap<NodeId, MachineReport>): ForecastView {
    // The tasks of a machine that is away stand in no queue.
    const hidesNothing = ({ part, silence }: MachineReport): boolean =>
      silence === undefined ? part?.outlook !== undefined : silence === 'away'
    return forecastQueue({
      now: this.init.clock.wall(),
      members: this.init.node.queue.members(),
      outlooks: [...reports].flatMap(([node, { part, ageMs }]) =>
        part?.outlook ? { node, outlook: part.outlook, ageMs } : [],
      ),
      isComplete: [...reports.values()].every(hidesNothing),
    })
  }

  /**
   * Asks the machine where the task was submitted to cancel it. Resolves when that machine has taken the request.
   * @throws CodedError `task.unknown`, `task.ended`, `task.no_such_node`, `role.not_allowed`, `net.*`
   */
  async cancel({ taskId: task, node: name }: CancelRequest): Promise<void> {
    const { node } = this.init
    const member = node.membership.members().find(({ nodeId }) => nodeId === name)
    if (member === undefined) throw new CodedError('task.no_such_node', { node: name })
    await node.rpc.request(member.peer, CANCEL_TASK, { task }, REQUEST_TIMEOUT_MS)
  }

  private own(): ReportWithOutlook {
    const { node, gpus, clock, identity } = this.init
    const members = node.membership.members().filter((member) => member.self)
    const queue = node.queue.view()
    return buildNodeOverviewReport({
      gpus: buildMeshGpuViews(members, gpus.facts)[0],
      usage: this.usage.read(clock.now()),
      events: this.init.events.query({
        kinds: ['node'],
        node: undefined,
        sinceUnixMs: undefined,
        limit: NODE_EVENTS_MAX,
      }),
      gpuHistory: gpus.facts.gpus.length === 0 ? undefined : this.readGpuHistory(),
      hourOf: (uuid) => gpus.hours.of(uuid, clock.now()),
      tasks: node.submitter.records().filter((record) => traitsOfTask(record).listed !== 'on request'),
      outlook: describeOutlook(queue, identity.nodeId),
      waiting: explainWaitingTasks(queue, LIMITS.overviewExplainedMax),
      guests: [...node.worker.attemptTable.live].flatMap(({ task }) =>
        task.submitter === identity.peerId || traitsOfTask(task.record).listed === 'on request'
          ? []
          : [task.record],
      ),
      nameOf: (peer) => node.orders.nameOf(peer) ?? peer,
      now: clock.wall(),
    })
  }

  private readGpuHistory(): GpuHistory {
    const { events, clock } = this.init
    const now = clock.wall()
    const sinceUnixMs = unixMs(now - LIMITS.gpuHistoryMsMax)
    return buildGpuHistory(
      events.query({ kinds: [], node: undefined, sinceUnixMs, limit: LIMITS.eventsKept }),
      now,
    )
  }

  /** Refreshes the machines' stale reports. Resolves when all have answered, or after `WAIT_MS`. */
  private async ask(): Promise<void> {
    const { node, clock, scheduler } = this.init
    const able = node.membership
      .members()
      .filter((member) => !member.self && this.silenceOf(member) === undefined)
      .slice(0, LIMITS.overviewMachinesMax)
    for (const peer of this.asked.keys())
      if (!able.some((member) => member.peer === peer)) this.asked.delete(peer)
    const due = able.filter(({ peer }) => {
      const { isOpen = false, at = Number.NEGATIVE_INFINITY } = this.asked.get(peer) ?? {}
      return !isOpen && clock.now() - at >= FRESH_MS
    })
    if (due.length === 0) return
    const answers = Promise.all(due.map(({ peer }) => this.askOne(peer)))
    await new Promise<void>((resolve) => {
      const cancel = scheduler.after(WAIT_MS, resolve)
      void answers.then(() => {
        cancel()
        resolve()
      })
    })
  }

  /** Never rejects. A failed request or an invalid response is shown as `no_answer`. */
  private async askOne(peer: PeerId): Promise<void> {
    const { node, clock } = this.init
    const asked: Asked = { at: clock.now(), isOpen: true, response: this.asked.get(peer)?.response }
    this.asked.set(peer, asked)
    try {
      asked.response = {
        part: await node.rpc.request(peer, READ_PART, undefined, REQUEST_TIMEOUT_MS),
        at: clock.now(),
      }
    } catch (thrown) {
      if (!(thrown instanceof CodedError)) throw thrown
    } finally {
      asked.isOpen = false
    }
  }

  private reportOf(member: MemberView): MachineReport {
    if (member.self) return { part: this.own(), ageMs: 0, silence: undefined }
    const silence = this.silenceOf(member)
    const asked = this.asked.get(member.peer)
    if (silence !== undefined || asked === undefined)
      return { part: undefined, ageMs: 0, silence: silence ?? 'too_many' }
    const { response, at, isOpen } = asked
    const hasAnswered = response !== undefined && response.at >= at
    const now = this.init.clock.now()
    // Give a pending request a grace period before calling it late: another viewer may have only just triggered it.
    const isLate = !hasAnswered && (!isOpen || now - at >= WAIT_MS / 2)
    return {
      part: response?.part,
      ageMs: now - (response?.at ?? now),
      silence: isLate ? 'no_answer' : undefined,
    }
  }

  /** Returns why a machine cannot be asked for its report, or `undefined` if it can. */
  private silenceOf({ peer, status }: MemberView): MachineReport['silence'] {
    const { node } = this.init
    if ((status !== 'alive' && status !== 'suspect') || !node.canReach(peer)) return 'away'
    return node.rights.refusalHere(READ_PART.roles) === undefined ? undefined : 'not_allowed'
  }
}
