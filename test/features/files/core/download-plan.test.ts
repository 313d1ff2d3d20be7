import { expect, it } from 'vitest'
import { LIMITS } from '../../../../src/base/index.ts'
import {
  type DownloadPlan,
  type DownloadTrigger,
  planDownload,
} from '../../../../src/features/files/core/download-plan.ts'
import type { TaskRecord } from '../../../../src/task/index.ts'

const HUGE = LIMITS.resultDownloadBytesMax + 1
const LARGE = LIMITS.interruptedResultsBytesMax + 1

const made = (bytes = 5, more = {}) => ({ files: { files: 1, bytes, deleted: 0, ...more } })
const exited = (files: object = made()) => ({ outcome: { cause: 'exited', ...files } })
const cancelled = (files: object = made()) => ({
  state: 'cancelled',
  outcome: { cause: 'cancelled', ...files },
})
const recorded = (state: string) => ({ folder: { path: '/p', home: { state } } })
const uploads = (files: object) => ({ work: { command: { files } } })

const RUNNING = { state: 'running', outcome: undefined }
const FAILED = { state: 'failed', outcome: undefined }
const SERVER = { demand: { resources: { restart: 'always' } } }
const KEYED = { demand: { resources: { restart: 'always', server: 'a'.repeat(32) } } }
const CHECKPOINTS = uploads({ checkpoint: 'ck' })
const LOST = { earlier: [{ number: 1, nodeId: 'nas' }] }
const EARLIER = { earlier: [{ number: 1, ...exited() }] }
/** A second attempt has completed with one small file. */
const COMPLETED = {
  ...{ taskId: '7', state: 'completed', starts: 1, attempt: { number: 2, started: true } },
  ...{ folder: { path: '/p' }, demand: {}, ...uploads({}), ...exited() },
}

const END = { type: 'end' } as const
const GET = { type: 'get' } as const
const DELETE = { type: 'delete' } as const
const PLACE = { type: 'checkpoints', isAsked: false } as const

function describePlan(plan: DownloadPlan): string {
  const first = 'collects' in plan && plan.collects ? 'collect, ' : ''
  if (plan.type === 'skip') return `${first}skip: ${plan.home.state} ${plan.home.files}`
  if (plan.type === 'earlier') return `earlier ${plan.attempt}`
  if (plan.type === 'unreported') return `unreported ${plan.attempt}, else ${describePlan(plan.otherwise)}`
  if (plan.type === 'salvage') return `salvage${plan.readsCopy ? ' with copy' : ''}, else ${plan.error.code}`
  if (plan.type === 'refuse') return plan.error.code
  return plan.type === 'delete' ? `delete ${plan.earlier?.number ?? 'result'}` : first + plan.type
}

it.each<[string, object, DownloadTrigger, string]>([
  ['a completed task', {}, END, 'all'],
  ['a task without a folder', { folder: undefined }, END, 'none'],
  ['a task without a report', FAILED, END, 'none'],
  ['no changes', exited(made(0, { files: 0 })), END, 'skip: home 0'],
  ['only a deletion', exited(made(0, { files: 0, deleted: 1 })), END, 'all'],
  ['only a new folder', exited(made(0, { files: 0, folders: 1 })), END, 'all'],
  ['results at the limit', exited(made(HUGE - 1)), END, 'all'],
  ['huge results', exited(made(HUGE)), END, 'small'],
  ['huge results', exited(made(HUGE)), { type: 'need' }, 'all'],
  ['huge results in a shared copy', { ...exited(made(HUGE)), ...uploads({ shared: '6' }) }, END, 'all'],
  ['uncollected results', exited(made(5, { isUncollected: true })), END, 'collect, all'],
  ['a failed download', recorded('waiting'), END, 'all'],
  ['kept results', recorded('kept'), END, 'none'],
  ['downloaded results', recorded('home'), { type: 'need' }, 'none'],

  ['a cancel', cancelled(), END, 'skip: kept 1'],
  ['a cancel', cancelled(), GET, 'all'],
  ['Ctrl-C', { ...cancelled(), isInterrupted: true }, END, 'all'],
  ['Ctrl-C and large results', { ...cancelled(made(LARGE)), isInterrupted: true }, END, 'skip: kept 1'],
  ['a cancel of an entered task', cancelled({ ...made(), wasEntered: true }), END, 'all'],
  ['the same with large results', cancelled({ ...made(LARGE), wasEntered: true }), END, 'small'],
  [
    'a command that saved on SIGTERM',
    { ...cancelled({ ...made(LARGE), exitCode: 0 }), ...CHECKPOINTS },
    END,
    'all',
  ],

  ['a server that ended between attempts', { ...SERVER, ...FAILED }, END, 'skip: kept 0'],
  ['a server with large data', { ...SERVER, ...cancelled(made(LARGE)) }, END, 'skip: kept 1'],
  ['a server with large data', { ...SERVER, ...cancelled(made(LARGE)) }, { type: 'retry' }, 'all'],
  ['a server with a key and large data', { ...KEYED, ...cancelled(made(LARGE)) }, END, 'skip: home 0'],
  [
    'a replaced server',
    { ...KEYED, ...exited(made(5, { isUncollected: true })), replacedBy: '8' },
    END,
    'skip: home 0',
  ],
  ['a server with a key', KEYED, { type: 'retry' }, 'none'],
  ['a server with a key', KEYED, GET, 'interim'],
  ['a server with a key', KEYED, DELETE, 'delete-server-data'],
  ['a server between attempts', { ...SERVER, state: 'queued' }, GET, 'interim'],
  ['kept results', recorded('kept'), { type: 'retry' }, 'none'],

  ['kept results', recorded('kept'), { type: 'dependent', folder: '/p' }, 'all'],
  ['kept results', recorded('kept'), { type: 'dependent', folder: '/q' }, 'none'],
  ['a failed download', recorded('waiting'), { type: 'dependent', folder: '/p' }, 'none'],

  ['a running task', RUNNING, GET, 'interim'],
  ['a running task', { ...RUNNING, ...EARLIER }, { ...GET, attempt: 1 }, 'earlier 1'],
  ['a waiting task', { ...RUNNING, state: 'queued' }, GET, 'task.files_absent'],
  ['results and an earlier attempt', EARLIER, GET, 'all'],
  ['only an earlier attempt', { ...FAILED, ...EARLIER }, GET, 'earlier 1'],
  ['a completed task', {}, { ...GET, attempt: 1 }, 'task.files_absent'],
  ['a task without a report', FAILED, GET, 'salvage with copy, else task.files_absent'],
  ['a lost worker', { ...FAILED, ...LOST }, GET, 'unreported 1, else salvage, else task.files_unreported'],
  [
    'a lost worker before the result',
    LOST,
    { ...GET, attempt: 1 },
    'unreported 1, else task.files_unreported',
  ],
  ['a lost worker', { ...FAILED, ...LOST }, { type: 'get-array' }, 'unreported 1, else none'],
  ['a lost worker before the result', LOST, { type: 'get-array' }, 'none'],
  ['only an earlier attempt', { ...FAILED, ...EARLIER }, { type: 'get-array' }, 'none'],

  ['kept results', recorded('kept'), DELETE, 'delete result'],
  ['downloaded results', recorded('home'), DELETE, 'none'],
  ['results and an earlier attempt', EARLIER, { ...DELETE, attempt: 1 }, 'delete 1'],
  ['a lost worker', { ...FAILED, ...LOST }, DELETE, 'task.files_unreported'],

  ['a cancel with checkpoints', { ...cancelled(), ...CHECKPOINTS }, PLACE, 'place-checkpoints'],
  ['the same after the download', { ...cancelled(), ...CHECKPOINTS, ...recorded('home') }, PLACE, 'none'],
  ['a cancel without checkpoints', cancelled(), PLACE, 'none'],
  ['a completed task with checkpoints', CHECKPOINTS, PLACE, 'none'],
  ['a running task with checkpoints', { ...RUNNING, ...CHECKPOINTS, ...EARLIER }, PLACE, 'none'],
  ['no sign of checkpoints', { ...FAILED, ...CHECKPOINTS }, PLACE, 'none'],
  ['no sign of checkpoints', { ...FAILED, ...CHECKPOINTS }, { ...PLACE, isAsked: true }, 'place-checkpoints'],
])('%#: %s', (_, change, trigger, expected) => {
  expect(describePlan(planDownload({ ...COMPLETED, ...change } as unknown as TaskRecord, trigger))).toBe(
    expected,
  )
})
