import { type LeaseId, nodeId, type PeerId, taskId, unixMs } from '../../../src/base/index.ts'
import type { MeshMachineView, MeshTaskView, OverviewView } from '../../../src/features/overview/spec.ts'

const NOW = 1_795_000_000_000
const MINUTES = 60

const peer = (letter: string) => `12D3KooW${letter.repeat(44)}` as PeerId

/** An alive machine without GPUs that told this a second ago. */
export const machine = (name: string, more: Partial<MeshMachineView> = {}): MeshMachineView => ({
  nodeId: nodeId(name),
  peerId: peer(name.slice(0, 1).toUpperCase()),
  self: false,
  status: 'alive',
  incarnation: 1,
  lastSeenAgoMs: 400,
  authority: 'voter',
  remoteExecute: true,
  runningTasks: 0,
  addresses: [],
  labels: [],
  version: '0.2.0',
  gpusWithheld: [],
  moreTasks: 0,
  link: {
    path: 'lan',
    remoteAddress: '192.168.1.5',
    downgradedFrom: undefined,
    rttMs: 0.4,
    rttVariationMs: 0.1,
    fault: undefined,
  },
  orders: {
    quarantined: false,
    retired: false,
    maintenance: false,
    isFollowed: true,
    maintenanceUntilUnixMs: undefined,
    drainDeadlineUnixMs: undefined,
  },
  driver: undefined,
  cuda: undefined,
  trouble: undefined,
  gpus: [],
  others: [],
  figures: { from: 'told', ageMs: 1000 },
  usage: {
    cores: 16,
    cpuPercent: 35,
    memory: { bytes: 64 * 2 ** 30, freeBytes: 52 * 2 ** 30 },
    disk: { bytes: 1e12, freeBytes: 412e9 },
  },
  ...more,
})

const hourOf = (percents: readonly number[]) => {
  const row = (value: (percent: number) => number): number[] =>
    Array.from({ length: MINUTES }, (_, at) =>
      value(percents[Math.floor((at * percents.length) / MINUTES)] ?? 0),
    )
  return { gpuPercent: row((one) => one), temperatureC: row((one) => 40 + one / 3), usedMib: row(() => 900) }
}

export const busyGpu = (
  uuid: string,
  name: string,
  memoryGib: number,
  percents: readonly number[],
  more: Partial<MeshMachineView['gpus'][number]> = {},
): MeshMachineView['gpus'][number] => ({
  uuid,
  name,
  memoryMib: memoryGib * 1024,
  freeMib: 0,
  state: 'free',
  reason: undefined,
  heldBy: undefined,
  nvlinkGroup: undefined,
  computeCapability: '8.9',
  isSystemMemory: false,
  hour: hourOf(percents),
  now: {
    usedMib: 300,
    gpuPercent: percents.at(-1),
    temperatureC: 71,
    powerW: 310,
    slowdowns: [],
    programs: [],
    evidence: [],
  },
  ...more,
})

export const meshTask = (id: string, name: string, more: Partial<MeshTaskView> = {}): MeshTaskView => ({
  taskId: taskId(id),
  name,
  state: 'running',
  submitter: nodeId('desk'),
  node: nodeId('desk'),
  leaseId: 4711 as LeaseId,
  reason: 'populi_remote_lease_hold',
  waits: undefined,
  now: 'runs on desk: the node is the best one for the task and runs it under a lease',
  createdUnixMs: unixMs(NOW - 7_900_000),
  sinceUnixMs: unixMs(NOW - 7_800_000),
  ...more,
})

/** Four machines: one at work, one with a faulty GPU, one far away, one that is off. */
export const OVERVIEW: OverviewView = {
  node: nodeId('desk'),
  atUnixMs: unixMs(NOW),
  forecast: { atUnixMs: unixMs(NOW), tasks: [], spans: [] },
  authority: {
    role: 'leader',
    leader: nodeId('desk'),
    term: 3,
    commitIndex: 12,
    appliedIndex: 12,
    voters: [nodeId('desk')],
    learners: [],
    advice: undefined,
  },
  machines: [
    machine('desk', {
      self: true,
      link: undefined,
      runningTasks: 1,
      figures: { from: 'told', ageMs: 0 },
      gpus: [
        busyGpu('GPU-1f2e3d4c-aaaa', 'NVIDIA GeForce RTX 4090', 24, [10, 60, 90, 95, 98], {
          state: 'leased',
          reason: 'gpu_leased',
          heldBy: '81',
        }),
      ],
    }),
    machine('attic', {
      gpus: [
        busyGpu('GPU-5a6b7c8d-bbbb', 'NVIDIA GeForce RTX 3060', 12, [95, 90, 30, 5, 3], {
          state: 'quarantined',
          reason: 'gpu_slowed_down',
        }),
      ],
    }),
    machine('laptop', {
      runningTasks: 1,
      link: {
        path: 'internet',
        remoteAddress: '203.0.113.7',
        downgradedFrom: 'lan',
        rttMs: 48,
        rttVariationMs: 4,
        fault: undefined,
      },
    }),
    machine('nas', {
      status: 'dead',
      lastSeenAgoMs: 10_900_000,
      link: undefined,
      figures: { from: 'record', ageMs: 10_900_000, silence: 'away' },
    }),
  ],
  tasks: [
    meshTask('81', 'train llama'),
    meshTask('83', 'tests', {
      submitter: nodeId('laptop'),
      node: nodeId('laptop'),
      leaseId: 4712 as LeaseId,
      createdUnixMs: unixMs(NOW - 13_000),
      sinceUnixMs: unixMs(NOW - 12_000),
      now: 'runs on laptop',
    }),
    meshTask('84', 'render scene 7', {
      state: 'queued',
      node: undefined,
      leaseId: undefined,
      reason: undefined,
      now: 'waits until a node can take it (attic: a GPU of the node is in quarantine because of errors)',
      waits: {
        ahead: 0,
        places: [
          { node: nodeId('desk'), conditions: ['GPU-1f2e3d4c must be given back by task 81'] },
          { node: nodeId('attic'), conditions: ['the quarantine of GPU-5a6b7c8d must end'] },
        ],
      },
      createdUnixMs: unixMs(NOW - 60_000),
      sinceUnixMs: unixMs(NOW - 60_000),
    }),
  ],
  ended: [
    meshTask('82', 'render scene 6', {
      state: 'failed',
      node: nodeId('desk'),
      now: 'has failed on desk with exit code 1',
      createdUnixMs: unixMs(NOW - 400_000),
      sinceUnixMs: unixMs(NOW - 120_000),
    }),
  ],
  banners: [
    {
      code: 'gpu_slowed_down',
      node: nodeId('attic'),
      subject: 'NVIDIA GeForce RTX 3060',
      fault: 'a GPU of the node has slowed itself down because of heat or too little power',
      remedy: 'check its cooling and its power supply; `populi gpus` shows the evidence',
    },
    {
      code: 'link_downgraded',
      node: nodeId('laptop'),
      subject: 'internet instead of lan',
      fault: 'the node is connected over a slower path than before',
      remedy: 'check whether a VPN is on, or whether one of the two machines has left the local network',
    },
  ],
}
