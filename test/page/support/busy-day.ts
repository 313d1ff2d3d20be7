/** A made-up day: a sweep of desk with a hung member, and two tasks of laptop that wait behind it. */
import { MINUTE_MS, nodeId, taskId, unixMs } from '../../../src/base/index.ts'
import type { GpuHistory, MeshTaskView, OverviewView } from '../../../src/features/overview/spec.ts'
import { busyGpu, machine, meshTask, OVERVIEW } from '../../node/control/fake-overview.ts'

const [DESK, ATTIC, LAPTOP] = [nodeId('desk'), nodeId('attic'), nodeId('laptop')]
const at = (minutes: number) => unixMs(OVERVIEW.atUnixMs + minutes * MINUTE_MS)
const about = (minutes: number) => ({ unixMs: at(minutes), kind: 'about' as const })
const latest = (minutes: number) => ({ unixMs: at(minutes), kind: 'latest' as const })

const run = (
  name: string,
  gpu: string,
  from: number,
  to: number,
  state: GpuHistory['runs'][number]['state'] = 'completed',
) => ({
  taskId: `5${from}`,
  name,
  partOf: undefined,
  gpus: [gpu],
  state,
  count: 1,
  startedAgoMs: from * MINUTE_MS,
  endedAgoMs: to * MINUTE_MS,
})
const leased = (uuid: string, name: string, heldBy: string, load: number) =>
  busyGpu(uuid, name, 24, [95, load], { state: 'leased', heldBy })

const WAITING: Partial<MeshTaskView> = {
  state: 'queued',
  node: undefined,
  now: 'waits until a node can take it',
  sinceUnixMs: at(-9),
  waits: {
    ahead: 0,
    places: [
      {
        node: DESK,
        isBusy: true,
        conditions: ['GPU-1 must be given back by task 21', 'GPU-2 must be given back by task 22'],
      },
      { node: ATTIC, isBusy: true, conditions: ['GPU-3 must be given back by task 30'] },
    ],
  },
}
const behind = (ahead: number) => ({ ...WAITING, waits: { ahead, places: WAITING.waits?.places ?? [] } })
const span = (node: typeof DESK, uuid: string, id: string, from: number) => ({
  node,
  uuid,
  taskId: taskId(id),
  isRunning: from < 0,
  fromUnixMs: at(from),
})

export const BUSY_DAY: Partial<OverviewView> = {
  machines: [
    machine('desk', {
      self: true,
      gpus: [
        leased('GPU-1', 'NVIDIA GeForce RTX 4090', '21', 97),
        leased('GPU-2', 'NVIDIA GeForce RTX 3090', '22', 0),
      ],
      gpuHistory: {
        completeMs: 720 * MINUTE_MS,
        runs: [
          run('finetune', 'GPU-1', 300, 110),
          run('lr[1]', 'GPU-1', 85, 60),
          run('lr[2]', 'GPU-2', 85, 82, 'failed'),
          run('lr[3]', 'GPU-2', 82, 55),
          run('lr[5]', 'GPU-1', 60, 35),
          run('lr[7]', 'GPU-1', 35, 10),
        ],
      },
    }),
    machine('attic', {
      gpus: [leased('GPU-3', 'NVIDIA GeForce RTX 3060', '30', 90)],
      gpuHistory: { completeMs: 80 * MINUTE_MS, runs: [run('lr[4]', 'GPU-3', 70, 30, 'stopped')] },
    }),
    machine('laptop', { gpus: [busyGpu('GPU-4', 'NVIDIA GeForce RTX 4070', 12, [0], { heldFor: '32' })] }),
  ],
  tasks: [
    meshTask('20', 'lr', {
      ...WAITING,
      waits: undefined,
      now: 'runs its members',
      reason: 'array_at_work',
      sinceUnixMs: at(-85),
    }),
    meshTask('22', 'lr[6]', { partOf: taskId('20'), sinceUnixMs: at(-55) }),
    meshTask('21', 'lr[8]', { partOf: taskId('20'), sinceUnixMs: at(-10) }),
    meshTask('23', 'lr[9]', { ...behind(1), partOf: taskId('20') }),
    meshTask('24', 'lr[10]', { ...behind(3), partOf: taskId('20') }),
    meshTask('30', 'eval', { submitter: LAPTOP, node: ATTIC, sinceUnixMs: at(-30) }),
    meshTask('31', 'ablation', { ...behind(0), submitter: LAPTOP }),
    meshTask('32', 'render', { ...behind(2), submitter: LAPTOP }),
  ],
  ended: [],
  banners: [
    {
      code: 'task.gpu_idle',
      node: DESK,
      subject: undefined,
      taskId: taskId('22'),
      fault: 'task lr[6] has not used its GPU for over 30 minutes',
      remedy: '`populi cancel 22` ends it',
    },
  ],
  forecast: {
    atUnixMs: at(0),
    tasks: [
      { taskId: taskId('20'), end: about(80), progress: { size: 12, completed: 4, failed: 1, running: 2 } },
      { taskId: taskId('22'), partOf: taskId('20') },
      { taskId: taskId('21'), partOf: taskId('20'), end: about(15) },
      { taskId: taskId('30'), end: latest(30) },
      { taskId: taskId('31'), start: about(15), end: about(35), ahead: 0 },
      { taskId: taskId('23'), partOf: taskId('20'), ahead: 1 },
      { taskId: taskId('32'), start: about(35), ahead: 2 },
      { taskId: taskId('24'), partOf: taskId('20'), ahead: 3 },
    ],
    spans: [
      { ...span(DESK, 'GPU-1', '21', -10), end: about(15) },
      { ...span(DESK, 'GPU-1', '31', 15), end: about(35) },
      span(DESK, 'GPU-1', '32', 35),
      span(DESK, 'GPU-2', '22', -55),
      { ...span(ATTIC, 'GPU-3', '30', -30), end: latest(30) },
      { ...span(ATTIC, 'GPU-3', '20', 30), end: about(80) },
    ],
  },
}
