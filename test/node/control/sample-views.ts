/** The views with which the fake control answers. */

import {
  type LeaseId,
  nodeId,
  type PeerId,
  type ScopeId,
  type ScopeKey,
  taskId,
  unixMs,
} from '../../../src/base/index.ts'
import type {
  GpuView,
  InviteView,
  LeaseView,
  NodeEvent,
  NodeGpusView,
  NodeView,
  OrderView,
  PlacementExplanationView,
  RunEvent,
  StatusView,
  TaskDetailView,
  TaskView,
} from '../../../src/node/control/index.ts'
import type { NodeOrdersView } from '../../../src/node/control/views/node-view.ts'

export const NOW = 1_795_000_000_000

export const DESK = nodeId('desk')
export const ATTIC = nodeId('attic')

const peer = (letter: string) => `12D3KooW${letter.repeat(44)}` as PeerId

export const STATUS: StatusView = {
  nodeId: DESK,
  peerId: peer('A'),
  scopeId: 'abcdefghijklmnop' as ScopeId,
  version: '0.1.0',
  role: 'admin',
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
  warnings: [],
  problems: [],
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

export const EXPLANATION: PlacementExplanationView = {
  now: 'waits until a node can take it (attic: a GPU of the node has too little free memory)',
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
  uuid,
  name: 'NVIDIA GeForce RTX 4090',
  memoryMib: 24_576,
  freeMib: 24_064,
  state: 'free',
  reason: undefined,
  heldBy: undefined,
  nvlinkGroup: undefined,
  computeCapability: '8.9',
  isSystemMemory: false,
  now: undefined,
  ...more,
})

export const GPUS: readonly NodeGpusView[] = [
  {
    nodeId: DESK,
    self: true,
    isThere: true,
    driver: '550.54.14',
    cuda: '12.4',
    trouble: undefined,
    gpus: [
      gpu('GPU-1f2e3d4c-aaaa', {
        state: 'foreign',
        reason: 'gpu_foreign_use',
        heldBy: '4242 blender',
        freeMib: 12_288,
        now: {
          usedMib: 12_100,
          gpuPercent: 97,
          temperatureC: 71,
          powerW: 320,
          slowdowns: ['power_cap'],
          programs: [{ pid: 4242, name: 'blender', usedMib: 11_264 }],
          evidence: [],
        },
      }),
      gpu('GPU-5a6b7c8d-bbbb', {
        state: 'quarantined',
        reason: 'gpu_critical_error',
        now: {
          usedMib: 0,
          gpuPercent: 0,
          temperatureC: undefined,
          powerW: undefined,
          slowdowns: [],
          programs: [],
          evidence: [{ reason: 'gpu_critical_error', detail: 'Xid 79', atUnixMs: unixMs(NOW - 180_000) }],
        },
      }),
    ],
    others: [{ layer: 'drm', name: 'AMD 1002:744c (amdgpu)', memoryMib: 16_384 }],
  },
  {
    nodeId: ATTIC,
    self: false,
    isThere: true,
    driver: '550.54.14',
    cuda: '12.4',
    trouble: undefined,
    gpus: [gpu('GPU-9e8d7c6b-cccc', { state: 'leased', reason: 'gpu_leased', heldBy: '81', freeMib: 0 })],
    others: [],
  },
]
