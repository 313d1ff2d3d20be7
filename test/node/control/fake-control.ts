import { CodedError, nodeId, present, type TaskId, taskId, unixMs } from '../../../src/base/index.ts'
import { selectTaskPage } from '../../../src/features/anywhere/listing.ts'
import type {
  BrowserSessionView,
  BrowsersRequest,
  SignInLinkRequest,
} from '../../../src/features/dashboard/spec.ts'
import type {
  CopyNotice,
  CopyRequestView,
  StoredFilesRequest,
  StoredFilesView,
} from '../../../src/features/files/spec.ts'
import type { ForwardRequest } from '../../../src/features/forward/spec.ts'
import type { ALL_CALLS } from '../../../src/features/index.ts'
import type { HubImportOutcome, HubImportRequest } from '../../../src/features/legacy/spec.ts'
import type { CancelRequest, OverviewView } from '../../../src/features/overview/spec.ts'
import type { ControlCallHandlers, EventCallback } from '../../../src/node/control/call.ts'
import type {
  EventQuery,
  EventStreamItem,
  ForecastView,
  InviteRequest,
  InviteView,
  LogRequest,
  NodeEvent,
  NodeView,
  OrderRequest,
  OrderView,
  PlacementExplanationView,
  RunRequest,
  StatusView,
  TaskDetailView,
  TaskView,
  WindowSize,
} from '../../../src/node/control/index.ts'
import type { RevokeRequest } from '../../../src/node/control/views/lease-view.ts'
import type { LendingStatusView, LendRequest } from '../../../src/node/control/views/lend-view.ts'
import type { LogEvent } from '../../../src/node/control/views/task-view.ts'
import { NO_REACTIONS } from '../../features/reactions/support.ts'
import { SOUND_EXAMINATION } from './fake-examination.ts'
import { FakeExpulsion } from './fake-expulsion.ts'
import { KEPT } from './fake-kept.ts'
import { OVERVIEW } from './fake-overview.ts'
import { FakeWords } from './fake-words.ts'
import {
  ATTIC,
  DESK,
  DETAIL,
  DONE,
  EVENTS,
  EXPLANATION,
  GPUS,
  INVITE,
  LEASES,
  NODES,
  NOW,
  ORDERS,
  QUEUED,
  result,
  STATUS,
} from './sample-views.ts'

export * from './sample-views.ts'

/** The handlers of all calls. */
export type NodeControl = ControlCallHandlers<typeof ALL_CALLS>
type Run = NodeControl['run']

/** A node that answers with the sample views and remembers its requests. */
export class FakeControl implements NodeControl {
  stops = 0
  readonly runs: RunRequest[] = []
  readonly submitted: RunRequest[] = []
  readonly logRequests: (LogRequest & { taskId: TaskId })[] = []
  readonly cancelled: TaskId[] = []
  readonly invites: InviteRequest[] = []
  readonly imported: HubImportRequest[] = []
  readonly revoked: RevokeRequest[] = []
  readonly ordered: OrderRequest[] = []
  /** The total pause of all callers. Time passes in nothing else. */
  pausedMs = 0
  readonly eventQueries: EventQuery[] = []
  readonly expulsion = new FakeExpulsion()
  readonly shownWords = new FakeWords()
  lending: LendingStatusView = { lends: false, because: [] }
  currentStatus: StatusView = STATUS
  currentNodes: readonly NodeView[] = NODES
  examination = SOUND_EXAMINATION
  onFollow: NodeControl['followEvents'] = async (_, report) => {
    for (const event of EVENTS) await report({ type: 'event', event })
  }
  readonly forwards: ForwardRequest[] = []
  onForward: NodeControl['forward'] = async ({ localPort = 8888, port, socket }, report) => {
    await report({ type: 'open', node: ATTIC, port, taskId: undefined, localPort, socket })
    await report({ type: 'task_ended', taskId: taskId('81') })
  }
  readonly copied: CopyRequestView[] = []
  /** What `copy` reports. */
  copyNotices: readonly CopyNotice[] = []
  onRun: Run = async (_, report) => report(result())
  onLogs = async (_: LogRequest, report: EventCallback<LogEvent>, _signal: AbortSignal): Promise<void> => {
    await report({ type: 'output', stream: 'stdout', chunk: Buffer.from('step 1\n') })
  }
  onWait: NodeControl['wait'] = async (id) => ({ ...DONE, taskId: id })

  survey: NodeControl['survey'] = async () => ({ paths: [], terms: {}, ownPaths: [], untrusted: [] })
  status: NodeControl['status'] = async () => this.currentStatus
  nodes: NodeControl['nodes'] = async () => this.currentNodes
  doctor: NodeControl['doctor'] = async () => this.examination
  orders: NodeControl['orders'] = () => ORDERS
  models: NodeControl['models'] = () => Promise.reject(new CodedError('models.off'))
  modelCopies: NodeControl['modelCopies'] = async () => ({ copies: [], warnings: [] })
  copyModel: NodeControl['copyModel'] = () => Promise.reject(new CodedError('models.off'))
  wake: NodeControl['wake'] = ({ node }) => Promise.reject(new CodedError('wake.not_allowed', { node }))
  wakeSettings: NodeControl['wakeSettings'] = () => ({ wakeable: false, sleepWhenIdleMs: 0, cards: [] })
  guests: NodeControl['guests'] = () => ({
    lends: false,
    obstacle: undefined,
    noOwnNetwork: undefined,
    submitters: [],
    workers: [],
  })
  shareWithGuest: NodeControl['shareWithGuest'] = () => ({})
  allow: NodeControl['allow'] = async ({ on }) => ({ on: [on], addresses: [], isChanged: true, isKept: true })
  gpus: NodeControl['gpus'] = async () => GPUS
  reactions: NodeControl['reactions'] = async () => NO_REACTIONS
  replayRules: NodeControl['replayRules'] = () => ({ rules: 0, events: 0, matches: [] })
  releaseGpu: NodeControl['releaseGpu'] = ({ uuid }) => ({
    ...present(GPUS[0]?.gpus[1], 'a GPU'),
    uuid,
    state: 'free',
  })
  leases = async () => LEASES
  tasks = () => [QUEUED, DONE]

  forward: NodeControl['forward'] = (request, report, signal) => {
    this.forwards.push(request)
    return this.onForward(request, report, signal)
  }

  copy: NodeControl['copy'] = async (request, report) => {
    this.copied.push(request)
    for (const notice of this.copyNotices) await report(notice)
  }

  readonly keptRequests: StoredFilesRequest[] = []
  kept = async (request: StoredFilesRequest): Promise<StoredFilesView> => {
    this.keptRequests.push(request)
    return KEPT
  }

  steer: NodeControl['steer'] = async () => DONE
  changeLimits: NodeControl['changeLimits'] = async () => DONE
  retry: NodeControl['retry'] = async () => DONE

  onResults: NodeControl['results'] = async (id) => ({ ...DONE, taskId: id })
  results: NodeControl['results'] = (id, request) => this.onResults(id, request)

  stop(): void {
    this.stops += 1
  }

  explain(_: TaskId): PlacementExplanationView {
    return EXPLANATION
  }

  async plan(request: RunRequest): Promise<PlacementExplanationView> {
    this.runs.push(request)
    return { ...EXPLANATION, now: undefined, ahead: undefined }
  }

  detail: TaskDetailView = DETAIL
  async task(id: TaskId): Promise<TaskDetailView> {
    if (id !== this.detail.taskId) throw new CodedError('task.unknown', { taskId: id })
    return this.detail
  }

  /** What was sent as standard input. */
  readonly inputs: string[] = []

  async input(_: TaskId, pieces: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const piece of pieces) this.inputs.push(Buffer.from(piece).toString())
  }

  /** What was typed in the window. */
  readonly typed: string[] = []

  async keys(_: TaskId, pieces: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const piece of pieces) this.typed.push(Buffer.from(piece).toString())
  }

  readonly windows: WindowSize[] = []
  readonly left: TaskId[] = []

  leave(id: TaskId): void {
    this.left.push(id)
  }

  window(_: TaskId, size: WindowSize): void {
    this.windows.push(size)
  }

  async cancel(id: TaskId): Promise<TaskView> {
    this.cancelled.push(id)
    return {
      ...QUEUED,
      taskId: id,
      state: 'cancelled',
      endedUnixMs: unixMs(NOW),
      reason: 'cancelled_by_user',
    }
  }

  async submit(request: RunRequest): Promise<TaskView> {
    this.submitted.push(request)
    return { ...QUEUED, attached: false }
  }

  logs: NodeControl['logs'] = (taskId, request, report, signal) => {
    this.logRequests.push({ taskId, ...request })
    return this.onLogs(request, report, signal)
  }

  wait: NodeControl['wait'] = (id, signal) => this.onWait(id, signal)

  events(query: EventQuery): readonly NodeEvent[] {
    this.eventQueries.push(query)
    return EVENTS
  }

  followEvents(
    query: EventQuery,
    report: (notice: EventStreamItem) => Promise<void>,
    signal: AbortSignal,
  ): void | Promise<void> {
    this.eventQueries.push(query)
    return this.onFollow(query, report, signal)
  }

  readonly storedSecrets = new Map<string, string>()
  secrets: NodeControl['secrets'] = () =>
    Array.from(this.storedSecrets.keys(), (name) => ({ name, setUnixMs: unixMs(NOW) }))
  setSecret: NodeControl['setSecret'] = ({ name, value }) => {
    this.storedSecrets.set(name, value)
    return { name, setUnixMs: unixMs(NOW) }
  }
  removeSecret: NodeControl['removeSecret'] = ({ name }) => void this.storedSecrets.delete(name)

  backup: NodeControl['backup'] = async (_, report) =>
    report({ type: 'output', stream: 'stdout', chunk: Buffer.from('state') })
  schedules: NodeControl['schedules'] = async () => ({ schedules: [], noLeaderSinceUnixMs: undefined })
  scheduleLogs: NodeControl['scheduleLogs'] = async () => undefined
  absence: NodeControl['absence'] = ({ node }) => Promise.reject(new CodedError('absence.unknown', { node }))
  depends: NodeControl['depends'] = async ({ node }) => ({
    node: nodeId(node),
    needs: [],
    more: 0,
    unasked: [],
  })
  currentOverview: OverviewView = OVERVIEW
  readonly cancelledAt: CancelRequest[] = []
  readonly linksAsked: SignInLinkRequest[] = []

  artifacts: NodeControl['artifacts'] = async () => ({ artifacts: [], trouble: undefined })

  async pageLink(request: SignInLinkRequest) {
    const url = request.via ?? 'http://127.0.0.1:9848/'
    return { url, link: `${url}#code=${this.linksAsked.push(request)}`, port: 9848 }
  }

  async browsers({ signOut }: BrowsersRequest): Promise<readonly BrowserSessionView[]> {
    const times = { signedInUnixMs: unixMs(NOW), usedUnixMs: unixMs(NOW) }
    return signOut === undefined
      ? [{ id: 1, name: 'Firefox on Android', on: 'wg0', may: ['see'], ...times }]
      : []
  }

  async switches() {
    return { switches: [], isOffEverywhere: false, told: undefined }
  }

  async rollout() {
    return {
      verdict: 'not_yet',
      gates: [],
      canary: undefined,
      sessions: [],
      stages: [],
      offBecause: [],
    } as const
  }

  async overview(): Promise<OverviewView> {
    return this.currentOverview
  }

  async forecast(): Promise<ForecastView> {
    return this.currentOverview.forecast ?? { atUnixMs: this.currentOverview.atUnixMs, tasks: [], spans: [] }
  }

  async cancelAt(request: CancelRequest): Promise<void> {
    this.cancelledAt.push(request)
  }

  words: NodeControl['words'] = (request) => this.shownWords.show(request)
  expulsionPlan: NodeControl['expulsionPlan'] = async () => this.expulsion.plan
  expel: NodeControl['expel'] = (request) => this.expulsion.give(request)

  lend({ on = this.lending.lends }: LendRequest): LendingStatusView {
    if (this.lending.because.length === 0) this.lending = { lends: on, because: [] }
    return this.lending
  }

  async revoke(request: RevokeRequest): Promise<void> {
    this.revoked.push(request)
  }

  async pause(ms: number): Promise<void> {
    this.pausedMs += ms
  }

  async order(request: OrderRequest): Promise<OrderView> {
    this.ordered.push(request)
    const { field, on, reason, until, drainMs } = request
    const untilUnixMs = until === undefined ? undefined : 'inMs' in until ? NOW + until.inMs : until.atUnixMs
    return {
      node: nodeId(request.node),
      field,
      on,
      reason,
      untilUnixMs: untilUnixMs === undefined ? undefined : unixMs(untilUnixMs),
      drainDeadlineUnixMs: drainMs === undefined ? undefined : unixMs(NOW + drainMs),
      issuer: DESK,
      givenUnixMs: unixMs(NOW),
    }
  }

  async importHub(request: HubImportRequest): Promise<readonly HubImportOutcome[]> {
    this.imported.push(request)
    return request.items.map(({ kind }) => (kind === 'lease' ? 'lease.held' : 'taken'))
  }

  async invite(request: InviteRequest): Promise<InviteView> {
    this.invites.push(request)
    return INVITE
  }

  searchTasks: NodeControl['searchTasks'] = async (query) => ({
    ...selectTaskPage(await this.tasks(), query),
    unasked: [],
  })

  /** Its ids are short, so it answers like a node that knows only whole ids. */
  findTask: NodeControl['findTask'] = ({ typed }) => ({
    task: { ...DONE, taskId: taskId(typed) },
    unasked: [],
    self: DESK,
  })
  artifact: NodeControl['artifact'] = () => notKnown('artifact')
  snapshot: NodeControl['snapshot'] = () => notKnown('snapshot')
  taskPath: NodeControl['taskPath'] = () => notKnown('path')
  copyResults: NodeControl['copyResults'] = () => notKnown('results')
  restore: NodeControl['restore'] = () => notKnown('restore')
  values: NodeControl['values'] = () => notKnown('values')
  findMaker: NodeControl['findMaker'] = () => notKnown('findMaker')
  variables: NodeControl['variables'] = async () => ({ env: {}, secrets: {} })
  compareRuns: NodeControl['compareRuns'] = () => notKnown('compareRuns')
  listOtherVariables: NodeControl['listOtherVariables'] = () => notKnown('listOtherVariables')
  checkGpuBuilds: NodeControl['checkGpuBuilds'] = () => ({ notices: [] })
  awaitedDatasets: NodeControl['awaitedDatasets'] = () => ({ names: [], isFetching: false })
  stopForRestart = () => notKnown('stopForRestart')
  repeatRun: NodeControl['repeatRun'] = () => notKnown('repeatRun')
  receipt: NodeControl['receipt'] = () => notKnown('receipt')
  replacedResults: NodeControl['replacedResults'] = async () => ({ paths: [] })

  run: Run = (request, report, signal) => {
    this.runs.push(request)
    return this.onRun(request, report, signal)
  }
}

const notKnown = (got: string) =>
  Promise.reject(new CodedError('wire.unknown_type', { what: 'control call', got }))

/** Settles when `signal` aborts. */
export function abortOf(signal: AbortSignal): Promise<void> {
  return new Promise((settle) => {
    if (signal.aborted) settle()
    signal.addEventListener('abort', () => settle(), { once: true })
  })
}
