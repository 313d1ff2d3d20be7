/** An array, a schedule and models, for the tests of `populi top` and the page. */
import { nodeId, taskId, unixMs } from '../../../src/base/index.ts'
import type { ModelsView, ModelView } from '../../../src/features/models/spec.ts'
import type { ScheduleView } from '../../../src/features/schedules/spec.ts'
import type { TaskView } from '../../../src/node/control/index.ts'
import { NOW, QUEUED } from '../../node/control/sample-views.ts'

const HOUR_MS = 3_600_000

export const SWEEP: TaskView = {
  ...QUEUED,
  taskId: taskId('90'),
  name: 'sweep',
  submitter: nodeId('laptop'),
  array: { size: 12, completed: 7, failed: 1, unfinished: 4 },
}

export const NIGHTLY: ScheduleView = {
  name: 'nightly',
  version: 1,
  author: 'desk',
  atUnixMs: unixMs(NOW),
  paused: false,
  settings: {
    cron: '30 2 * * *',
    zone: 'UTC',
    lateMs: 0,
    argv: ['backup', '--password=hunter2'],
    variables: [],
    cwd: undefined,
    on: 'attic',
    demand: {},
    timeoutMs: undefined,
  },
  nextUnixMs: unixMs(NOW + 5 * HOUR_MS),
  dueSinceUnixMs: undefined,
  machines: ['attic'],
  obstacle: undefined,
  olderVersions: [],
  runs: [
    {
      run: 7,
      version: 1,
      state: 'failed',
      dueUnixMs: undefined,
      times: undefined,
      attempts: 1,
      beganUnixMs: unixMs(NOW - 19 * HOUR_MS),
      tookMs: 2000,
      node: 'attic',
      taskId: taskId('70'),
      exitCode: 3,
      signal: undefined,
      reason: undefined,
      errorCode: undefined,
      error: 'hunter2 is wrong',
    },
  ],
}

const model = (node: string, more: Partial<ModelView>): ModelView => ({
  name: 'qwen3:14b',
  node: nodeId(node),
  server: 'ollama',
  state: 'on_disk',
  sizeBytes: 9.3e9,
  fitsGpu: true,
  openRequests: 0,
  hasFailed: false,
  reasons: [],
  why: undefined,
  mayWait: false,
  ...more,
})

export const MODELS: ModelsView = {
  enabled: true,
  share: true,
  urls: ['http://127.0.0.1:11435'],
  waiting: 0,
  warnings: [],
  models: [
    model('desk', { state: 'loaded', openRequests: 2 }),
    model('attic', {}),
    model('nas', { name: 'nomic-embed-text', sizeBytes: 274e6, why: 'the machine is away' }),
  ],
}
