/** What `run`, `submit` and `wait` say of a folder that is uploaded. */
import { expect, it } from 'vitest'
import { type LeaseId, unixMs } from '../../src/base/index.ts'
import type {
  ExcludedPathView,
  FileTransferProgress,
  RunEvent,
  TaskView,
} from '../../src/node/control/index.ts'
import {
  ATTIC,
  DETAIL,
  DONE,
  FakeControl,
  NOW,
  output,
  QUEUED,
  result,
  stateEvent,
} from '../node/control/fake-control.ts'
import { cli } from './support.ts'

const LEFT_OUT: readonly ExcludedPathView[] = [
  { path: '.git', bytes: 412_000_000, because: 'machine' },
  { path: '.venv', bytes: 2_800_000_000, because: 'machine' },
  { path: 'data', bytes: 9_400_000_000, because: 'ignored', by: '.gitignore' },
]
const FOLDER = { files: 214, bytes: 3_100_000, leftOut: [...LEFT_OUT] }
const HOME: NonNullable<NonNullable<TaskView['folder']>['home']> = {
  state: 'home',
  files: 2,
  bytes: 1_200_000_000,
  names: ['runs/7/model.pt', 'runs/7/loss.csv'],
  beside: [],
  stayed: [],
}
const RUNNING = stateEvent({ state: 'running', node: ATTIC, leaseId: 97 as LeaseId })
const moved = (bytes: number): FileTransferProgress => ({
  way: 'out',
  files: 31,
  filesTotal: 240,
  bytes,
  bytesTotal: 9_400_000_000,
})

function running(...events: readonly RunEvent[]): FakeControl {
  const control = new FakeControl()
  control.onRun = async (_, report) => {
    for (const event of events) await report(event)
  }
  return control
}

it('run tells where the command runs, and what was downloaded', async () => {
  const steps = [
    stateEvent({ state: 'queued' }),
    stateEvent({ state: 'placing' }),
    stateEvent({ state: 'leasing', node: ATTIC, reason: 'requested_node' }),
    stateEvent({ state: 'offered', node: ATTIC, reason: 'populi_remote_lease_hold' }),
  ]
  const end = result({ folder: { path: '/home/anna/dir', home: HOME } })
  const control = running(
    { type: 'folder', ...FOLDER },
    ...steps,
    RUNNING,
    output('stdout', 'epoch 1\n'),
    end,
  )
  expect(await cli(['run', '--files', '--', 'train'], { control })).toEqual({
    code: 0,
    out: 'epoch 1\n',
    err: [
      'populi: running on attic',
      'populi: 2 files (1.2 GB) downloaded: runs/7/model.pt, runs/7/loss.csv',
      '',
    ].join('\n'),
  })
})

it('--verbose names all that is left out, quoted as a shell needs it', async () => {
  const leftOut: ExcludedPathView[] = ['*.log', "anna's runs", 'data'].map((path) => ({
    path,
    because: 'ignored',
  }))
  const { err } = await cli(['run', '--verbose', '--files', 'x'], {
    control: running({ type: 'folder', ...FOLDER, leftOut }),
  })
  expect(err.match(/`.*?`/g)).toEqual(["`--with '*.log'`", "`--with 'anna'\\''s runs'`", '`--with data`'])
})

it('on a terminal, a line renews itself while files travel', async () => {
  const control = new FakeControl()
  control.onRun = async (_, report) => {
    await report(stateEvent({ state: 'offered', node: ATTIC }))
    await report({ type: 'files', ...moved(0) })
    control.pausedMs += 50_000
    await report({ type: 'files', ...moved(5_700_000_000) })
    await report(RUNNING)
  }
  const { err } = await cli(['run', '--files', 'x'], { control, columns: 100 })
  expect(err).toContain(
    '\r\x1b[Kpopuli: to attic: 5.7 of 9.4 GB, 31 of 240 files, 114 MB/s, 33 s left\r\x1b[K',
  )
})

it('submit stays on a terminal until this machine may sleep', async () => {
  const control = new FakeControl()
  control.submit = async () => ({
    ...QUEUED,
    state: 'placing',
    folder: { path: '/home/anna/dir', sent: FOLDER },
  })
  const states = ['leasing', 'offered', 'running'] as const
  control.task = async () => {
    const state = states[Math.min(control.pausedMs / 250, 2)] ?? 'running'
    return { ...DETAIL, state, node: ATTIC, endedUnixMs: undefined }
  }
  const { err } = await cli(['submit', '--files', 'x'], { control, columns: 100 })
  expect(err).toMatch(/populi: attic has everything that task 82 needs: this machine may sleep now\n$/)
  const script = await cli(['submit', '--files', 'x'], { control })
  expect(script.err).not.toContain('may sleep now')
})

it('submit names what was left out also if the command has failed already', async () => {
  const control = new FakeControl()
  const leftOut = LEFT_OUT.map((one) => ({ ...one, isNew: one.path === 'data' }))
  const folder = { path: '/home/anna/dir', sent: { ...FOLDER, leftOut } }
  control.submit = async () => ({ ...DONE, state: 'failed', exitCode: 1, folder })
  expect((await cli(['submit', '--files', 'x'], { control })).err).toMatch(
    /not uploaded: data; `--with data` uploads it.*failed/s,
  )
})

it('submit warns of a laptop that alone decides about leases', async () => {
  const control = new FakeControl()
  control.submit = async () => ({
    ...QUEUED,
    node: ATTIC,
    needsThisNode: 'only_voter',
    endsWithinMs: 120_000,
  })
  expect((await cli(['submit', '--on', 'attic', 'x'], { control })).err).toBe(
    'populi: the task needs a lease, and the voters have no majority without this machine: when it sleeps, attic has to end the task within 2 min\n',
  )
})

it('wait says when files were downloaded, if that was long ago, and what was changed here as well', async () => {
  const control = new FakeControl()
  const beside = [{ path: 'notes.md', as: 'notes.from-attic-98.md' }]
  const home = { ...HOME, beside, atUnixMs: unixMs(NOW - 3 * 3_600_000) }
  control.wait = async () => ({
    ...DONE,
    exitCode: 0,
    state: 'completed',
    folder: { path: '/home/anna/dir', home },
  })
  const { out, err } = await cli(['wait', '81'], { control })
  expect(out).toContain('2 files (1.2 GB) downloaded 3 h ago: runs/7/model.pt, runs/7/loss.csv.\n')
  expect(err).toBe(
    'populi: notes.md was changed here as well, so the result was saved as notes.from-attic-98.md\n',
  )
})

it.each([
  [undefined, 'it was interrupted, so nothing is deleted here'],
  [1, 'without `--delete` nothing is deleted here'],
])('a deletion by a failed task with the exit code %s: %s', async (exitCode, text) => {
  const control = new FakeControl()
  const folder = { path: '/home/anna/dir', home: { ...HOME, stayed: ['old'] } }
  control.wait = async () => ({ ...DONE, state: 'failed', exitCode, folder })
  expect((await cli(['wait', '81'], { control })).err).toContain(text)
})

it('submit does not stay while the task waits on its worker for a database', async () => {
  const control = new FakeControl()
  control.submit = async () => ({
    ...QUEUED,
    state: 'offered',
    node: ATTIC,
    folder: { path: '/home/anna/dir' },
  })
  control.task = async () => ({
    ...DETAIL,
    state: 'offered',
    reason: 'database_in_use',
    endedUnixMs: undefined,
  })
  expect((await cli(['submit', '--files', 'x'], { control, columns: 100 })).err).toMatch(
    /stay on until attic has started the task\n$/,
  )
})
