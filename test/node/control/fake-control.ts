import {
  CodedError,
  type LeaseId,
  nodeId,
  type PeerId,
  present,
  type ScopeId,
  type ScopeKey,
  type TaskId,
  taskId,
  unixMs,
} from '../../../src/base/index.ts'
import type {
  CopyNotice,
  CopyRequestView,
  EventNotice,
  EventQuery,
  ExplanationView,
  ForwardRequest,
  GpuView,
  InviteRequest,
  InviteView,
  KeptRequest,
  KeptView,
  LeaseView,
  LogRequest,
  NodeControl,
  NodeEvent,
  NodeGpusView,
  NodeOrdersView,
  NodeView,
  OrderRequest,
  OrderView,
  RevokeRequest,
  RunEvent,
  RunRequest,
  StatusView,
  TaskDetailView,
  TaskView,
  WindowSize,
} from '../../../src/node/control/index.ts'
import type { HubImportRequest, HubOutcome } from '../../../src/node/control/views/hub-item.ts'
import type { LendRequest, LendView } from '../../../src/node/control/views/lend-view.ts'
import { NO_REACTIONS } from '../reactions/support.ts'
import { SOUND_EXAMINATION } from './fake-examination.ts'
import { FakeExpulsion } from './fake-expulsion.ts'
import { KEPT } from './fake-kept.ts'
import { FakeOverview } from './fake-overview.ts'
import { FakeWords } from './fake-words.ts'

export const NOW = 1_795_000_000_000

export const DESK = nodeId('desk')
export const ATTIC = nodeId('attic')

const peer = (letter: string) => `12D3KooW${letter.repeat(44)}` as PeerId

export const STATUS: StatusView = {
  nodeId: DESK,
  peerId: peer('A'),
  scopeId: 'abcdefghijklmnop' as ScopeId,
  version: '0.1.0',
  pid: 4242,
  dataDir: '/home/ada/.local/share/populi',
  upMs: 185_000,
  facadeUrls: ['http://127.0.0.1:9847'],
  peerAddresses: ['/ip4/127.0.0.1/tcp/9846'],
  labels: [],
  authority: {
    role: 'follower',
    leader: ATTIC,
    term: 3,
    commitIndex: 12,
    appliedIndex: 11,
    voters: [ATTIC, DESK, nodeId('nas')],
    learners: [nodeId('laptop')],
    advice: 'there are 3 voters: 1 of them may be away',
  },
  members: { alive: 2, suspect: 1, dead: 0, left: 0 },
  unfinishedTasks: 1,
  runningHere: 0,
  remoteExecute: { enabled: false, reason: 'lease_gating_disabled' },
  gpusWithheld: [],
}

export const LONE_STATUS: StatusView = {
  ...STATUS,
  authority: { ...STATUS.authority, role: 'none', leader: undefined },
}

export const NO_ORDERS: NodeOrdersView = {
  quarantined: false,
  retired: false,
  maintenance: false,
  maintenanceUntilUnixMs: undefined,
  drainDeadlineUnixMs: undefined,
  isFollowed: true,
}

export const ORDERS: readonly OrderView[] = [
  {
    node: ATTIC,
    field: 'quarantine',
    on: true,
    reason: 'smoke',
    untilUnixMs: undefined,
    drainDeadlineUnixMs: undefined,
    issuer: DESK,
    givenUnixMs: unixMs(NOW - 65_000),
  },
  {
    node: nodeId('nas'),
    field: 'maintenance',
    on: false,
    reason: undefined,
    untilUnixMs: undefined,
    drainDeadlineUnixMs: undefined,
    issuer: ATTIC,
    givenUnixMs: unixMs(NOW - 5_000),
  },
]

export const NODES: readonly NodeView[] = [
  {
    nodeId: DESK,
    peerId: peer('A'),
    self: true,
    status: 'alive',
    incarnation: 1,
    lastSeenAgoMs: 0,
    authority: 'voter',
    remoteExecute: false,
    runningTasks: 0,
    addresses: ['/ip4/127.0.0.1/tcp/9846'],
    labels: [],
    version: '0.1.0',
    link: undefined,
    orders: NO_ORDERS,
    gpusWithheld: [],
  },
  {
    nodeId: ATTIC,
    peerId: peer('B'),
    self: false,
    status: 'suspect',
    incarnation: 4,
    lastSeenAgoMs: 6_400,
    authority: 'leader',
    remoteExecute: true,
    runningTasks: 2,
    addresses: ['/ip4/192.168.1.5/tcp/9846', '/ip4/100.64.0.2/tcp/9846'],
    labels: [],
    version: '0.1.0',
    link: {
      path: 'overlay',
      remoteAddress: '100.64.0.2',
      downgradedFrom: 'lan',
      rttMs: 7.13,
      rttVariationMs: 1.5,
      fault: 'to_peer',
    },
    orders: NO_ORDERS,
    gpusWithheld: [],
  },
  {
    nodeId: nodeId('nas'),
    peerId: peer('C'),
    self: false,
    status: 'unseen',
    incarnation: 0,
    lastSeenAgoMs: undefined,
    authority: 'voter',
    remoteExecute: false,
    runningTasks: 0,
    addresses: [],
    labels: [],
    version: undefined,
    link: undefined,
    orders: NO_ORDERS,
    gpusWithheld: [],
  },
]

export const LEASES: readonly LeaseView[] = [
  {
    leaseId: 17 as LeaseId,
    scopeKey: 'task:81' as ScopeKey,
    holder: ATTIC,
    ttlMs: 120_000,
    grantedUnixMs: unixMs(NOW - 65_000),
    renewals: 1,
    revoked: false,
  },
]

export const DONE: TaskView = {
  taskId: taskId('81'),
  argv: ['python3', 'train model.py', '--steps=5'],
  attached: true,
  state: 'completed',
  node: ATTIC,
  leaseId: 17 as LeaseId,
  reason: 'populi_remote_lease_hold',
  createdUnixMs: unixMs(NOW - 70_000),
  endedUnixMs: unixMs(NOW - 10_000),
  exitCode: 0,
  signal: undefined,
  error: undefined,
}

export const QUEUED: TaskView = {
  ...DONE,
  taskId: taskId('82'),
  argv: ['sleep', '600'],
  state: 'queued',
  node: undefined,
  leaseId: undefined,
  reason: undefined,
  createdUnixMs: unixMs(NOW - 2_000),
  endedUnixMs: undefined,
  exitCode: undefined,
}

export const DETAIL: TaskDetailView = {
  ...DONE,
  history: [
    {
      atUnixMs: unixMs(NOW - 70_000),
      state: 'queued',
      node: undefined,
      leaseId: undefined,
      reason: undefined,
      detail: undefined,
    },
    {
      atUnixMs: unixMs(NOW - 69_000),
      state: 'running',
      node: ATTIC,
      leaseId: 17 as LeaseId,
      reason: 'populi_remote_lease_hold',
      detail: undefined,
    },
    {
      atUnixMs: unixMs(NOW - 10_000),
      state: 'completed',
      node: ATTIC,
      leaseId: 17 as LeaseId,
      reason: undefined,
      detail: 'exit code 0',
    },
  ],
  runs: [
    { state: 'start', atUnixMs: unixMs(NOW - 69_000) },
    { state: 'complete', atUnixMs: unixMs(NOW - 10_000) },
  ],
  cancelLatencyMs: undefined,
  demand: {},
  fallback: 'local',
  timeoutMs: undefined,
  deadlineUnixMs: undefined,
  traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
  attempts: 1,
  starts: 1,
  finalResults: 1,
  refusedResults: 0,
  outputBytes: 2048,
  outputBytesKept: 2048,
}

export const EXPLANATION: ExplanationView = {
  now: 'waits until a node has room for it (attic: a GPU of the node has too little free memory)',
  ahead: 2,
  surface: 'none',
  node: undefined,
  reason: 'gpu_memory_taken',
  mayWait: true,
  nodes: [
    {
      node: ATTIC,
      eligible: false,
      reasons: ['gpu_memory_taken'],
      conditions: ['3.1 GiB of memory on GPU-1 must be freed by pid 4242 `blender`'],
      score: undefined,
    },
    {
      node: DESK,
      eligible: true,
      reasons: ['further_away'],
      conditions: [],
      score: { load: 1, link: 2, fit: 0, owner: 0 },
    },
  ],
}

export const EVENTS: readonly NodeEvent[] = [
  {
    sequence: 7,
    atUnixMs: unixMs(NOW - 5_000),
    kind: 'member',
    type: 'member:dead',
    node: ATTIC,
    reason: 'no_refutation',
    detail: { was: 'suspect', incarnation: 3 },
  },
  {
    sequence: 8,
    atUnixMs: unixMs(NOW - 4_000),
    kind: 'authority',
    type: 'authority:leader_lost',
    node: undefined,
    reason: undefined,
    detail: {},
  },
]

export const INVITE: InviteView = {
  invite: 'populi1-an-invite-string',
  expiresUnixMs: unixMs(NOW + 900_000),
  urls: ['http://192.168.1.4:9847'],
}

export function stateEvent(
  fields: Partial<Extract<RunEvent, { type: 'state' }>>,
): Extract<RunEvent, { type: 'state' }> {
  return {
    type: 'state',
    taskId: taskId('81'),
    state: 'queued',
    atUnixMs: unixMs(NOW),
    node: undefined,
    leaseId: undefined,
    reason: undefined,
    detail: undefined,
    ...fields,
  }
}

export const output = (stream: 'stdout' | 'stderr', text: string | Uint8Array): RunEvent => ({
  type: 'output',
  stream,
  chunk: typeof text === 'string' ? Buffer.from(text) : text,
})

export const result = (fields: Partial<TaskView> = {}): RunEvent => ({
  type: 'result',
  task: { ...DONE, ...fields },
})

const gpu = (uuid: string, more: Partial<GpuView>): GpuView => ({
  ...{ uuid, name: 'NVIDIA GeForce RTX 4090', memoryMib: 24_576, freeMib: 24_064, state: 'free' },
  ...{ reason: undefined, heldBy: undefined, nvlinkGroup: undefined, computeCapability: '8.9' },
  isSystemMemory: false,
  now: undefined,
  ...more,
})

export const GPUS: readonly NodeGpusView[] = [
  {
    ...{ nodeId: DESK, self: true, isThere: true, driver: '550.54.14', cuda: '12.4', trouble: undefined },
    gpus: [
      gpu('GPU-1f2e3d4c-aaaa', {
        ...{ state: 'foreign', reason: 'gpu_foreign_use', heldBy: '4242 blender', freeMib: 12_288 },
        now: {
          ...{ usedMib: 12_100, gpuPercent: 97, temperatureC: 71, powerW: 320, slowdowns: ['power_cap'] },
          programs: [{ pid: 4242, name: 'blender', usedMib: 11_264 }],
          evidence: [],
        },
      }),
      gpu('GPU-5a6b7c8d-bbbb', {
        ...{ state: 'quarantined', reason: 'gpu_critical_error' },
        now: {
          ...{ usedMib: 0, gpuPercent: 0, temperatureC: undefined, powerW: undefined, slowdowns: [] },
          programs: [],
          evidence: [{ reason: 'gpu_critical_error', detail: 'Xid 79', atUnixMs: unixMs(NOW - 180_000) }],
        },
      }),
    ],
    others: [{ layer: 'drm', name: 'AMD 1002:744c (amdgpu)', memoryMib: 16_384 }],
  },
  {
    ...{ nodeId: ATTIC, self: false, isThere: true, driver: '550.54.14', cuda: '12.4', trouble: undefined },
    gpus: [gpu('GPU-9e8d7c6b-cccc', { state: 'leased', reason: 'gpu_leased', heldBy: '81', freeMib: 0 })],
    others: [],
  },
]

type Run = NodeControl['run']

/** A node that answers with the views above and remembers its requests. */
export class FakeControl extends FakeOverview implements NodeControl {
  stops = 0
  readonly runs: RunRequest[] = []
  readonly submitted: RunRequest[] = []
  readonly logRequests: LogRequest[] = []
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
  lending: LendView = { lends: false, because: [] }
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
  onLogs: NodeControl['logs'] = async (_, report) => {
    await report({ type: 'output', stream: 'stdout', chunk: Buffer.from('step 1\n') })
  }
  onWait: NodeControl['wait'] = async (id) => ({ ...DONE, taskId: id })

  status: NodeControl['status'] = async () => this.currentStatus
  nodes: NodeControl['nodes'] = async () => this.currentNodes
  doctor: NodeControl['doctor'] = async () => this.examination
  orders: NodeControl['orders'] = () => ORDERS
  models: NodeControl['models'] = () => Promise.reject(new CodedError('models.off'))
  gpus: NodeControl['gpus'] = async () => GPUS
  reactions: NodeControl['reactions'] = async () => NO_REACTIONS
  replayRules: NodeControl['replayRules'] = () => ({ rules: 0, events: 0, matches: [] })
  releaseGpu: NodeControl['releaseGpu'] = (uuid) => ({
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

  readonly keptRequests: KeptRequest[] = []
  kept = async (request: KeptRequest): Promise<KeptView> => {
    this.keptRequests.push(request)
    return KEPT
  }

  onResults: NodeControl['results'] = async (id) => ({ ...DONE, taskId: id })
  results: NodeControl['results'] = (id, request) => this.onResults(id, request)

  stop(): void {
    this.stops += 1
  }

  explain(_: TaskId): ExplanationView {
    return EXPLANATION
  }

  async plan(request: RunRequest): Promise<ExplanationView> {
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

  logs: NodeControl['logs'] = (request, report, signal) => {
    this.logRequests.push(request)
    return this.onLogs(request, report, signal)
  }

  wait: NodeControl['wait'] = (id, signal) => this.onWait(id, signal)

  events(query: EventQuery): readonly NodeEvent[] {
    this.eventQueries.push(query)
    return EVENTS
  }

  followEvents(
    query: EventQuery,
    report: (notice: EventNotice) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    this.eventQueries.push(query)
    return this.onFollow(query, report, signal)
  }

  words: NodeControl['words'] = (request) => this.shownWords.show(request)
  expulsionPlan: NodeControl['expulsionPlan'] = async () => this.expulsion.plan
  expel: NodeControl['expel'] = (request) => this.expulsion.give(request)

  lend({ on = this.lending.lends }: LendRequest): LendView {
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

  async importHub(request: HubImportRequest): Promise<readonly HubOutcome[]> {
    this.imported.push(request)
    return request.items.map(({ kind }) => (kind === 'lease' ? 'lease.held' : 'taken'))
  }

  async invite(request: InviteRequest): Promise<InviteView> {
    this.invites.push(request)
    return INVITE
  }

  run: Run = (request, report, signal) => {
    this.runs.push(request)
    return this.onRun(request, report, signal)
  }
}

/** Settles when `signal` aborts. */
export function abortOf(signal: AbortSignal): Promise<void> {
  return new Promise((settle) => {
    if (signal.aborted) settle()
    signal.addEventListener('abort', () => settle(), { once: true })
  })
}
