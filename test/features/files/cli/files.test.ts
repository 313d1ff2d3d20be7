import { expect, it } from 'vitest'
import type { TaskView } from '../../../../src/node/control/index.ts'
import { cli } from '../../../cli/support.ts'
import { ATTIC, DETAIL, DONE, FakeControl } from '../../../node/control/fake-control.ts'

type Home = NonNullable<NonNullable<TaskView['folder']>['home']>

const NOTHING = { files: 0, bytes: 0, names: [], beside: [], stayed: [] }
const KEPT: Home = { ...NOTHING, state: 'kept', files: 4, bytes: 1_900_000_000 }

const withHome = (home: Home | undefined): TaskView => ({ ...DONE, folder: { path: '/home/anna/dir', home } })

it('lists what a machine keeps', async () => {
  const control = new FakeControl()
  const { code, out } = await cli(['files', '--on', 'attic'], { control })
  expect(control.keptRequests).toEqual([{ on: 'attic', deletes: false }])
  expect([code, out]).toEqual([
    0,
    [
      'WHAT                        SIZE  FILES  USED     KEPT',
      'folder thesis of desk     3.1 MB    214  2 h ago  until space is needed',
      'folder sim             900 bytes      2  now      in use',
      'results of task 81        1.9 GB      4  3 d ago  until fetched, or until 2026-11-22',
      'There is space for 6.0 GB more.',
      '',
    ].join('\n'),
  ])
})

it('says how the files of a cancelled task come home', async () => {
  const control = new FakeControl()
  control.detail = { ...DETAIL, ...withHome(KEPT), state: 'cancelled' }
  const { code, err } = await cli(['files', '81'], { control })
  expect([code, err]).toEqual([
    0,
    `populi: attic keeps 4 files (1.9 GB) until 2026-11-25; \`populi files 81 --get\` downloads the results\n`,
  ])
})

it('claims no outage while a download has not failed', async () => {
  const control = new FakeControl()
  control.detail = { ...DETAIL, ...withHome({ ...KEPT, state: 'waiting' }) }
  expect((await cli(['files', '81'], { control })).err).toBe(
    'populi: attic keeps 4 files (1.9 GB); `populi files 81 --get` downloads the results\n',
  )
})

it('offers `cp` while only the worker answers', async () => {
  const control = new FakeControl()
  control.detail = {
    ...DETAIL,
    ...withHome({ ...KEPT, state: 'waiting' }),
    source: 'worker',
    submitter: 'nas' as never,
  }
  expect((await cli(['files', '81'], { control })).err).toContain(
    'until nas is back, and `populi cp 81:PATH .`',
  )
})

it('brings them, and returns 5 when they still wait', async () => {
  const control = new FakeControl()
  const home: Home = { ...NOTHING, state: 'home', files: 1, bytes: 5, names: ['a.txt'] }
  control.onResults = async () => withHome(home)
  expect(await cli(['files', '81', '--get'], { control })).toEqual({
    code: 0,
    err: '',
    out: '1 file (5 bytes) downloaded: a.txt\n',
  })
  const error = { code: 'net.peer_unreachable', message: 'node attic cannot be reached', hint: 'try again' }
  control.onResults = async () => withHome({ ...KEPT, state: 'waiting', error })
  const { code, err } = await cli(['files', '81', '--get'], { control })
  expect(code).toBe(5)
  expect(err).toContain(`still wait on ${ATTIC}: node attic cannot be reached`)
})

it.each([[['--get', '--delete']], [['81', '--on', 'attic', '--get']], [['81', '--get', '--delete']]])(
  '%j is wrong use',
  async (args) => {
    expect((await cli(['files', ...args])).code).toBe(2)
  },
)

it.each([
  ['y\n', 0, [false, true]],
  ['\n', 1, [false]],
])('on a terminal, --delete lists what it deletes and asks: %j', async (answer, exitCode, deletes) => {
  const control = new FakeControl()
  const terminal = { control, isStdinTerminal: true, columns: 100, stdin: [answer] }
  const { code, err } = await cli(['files', '--on', 'attic', '--delete'], terminal)
  expect(err).toMatch(/will delete:\n.*WHAT.*\nfolder thesis of desk .*\nDelete them\?/)
  expect([code, control.keptRequests.map((one) => one.deletes)]).toEqual([exitCode, deletes])
})

it('in a script, --delete asks nothing', async () => {
  const control = new FakeControl()
  const { code, err } = await cli(['files', '--on', 'attic', '--delete'], { control })
  expect([code, err, control.keptRequests]).toEqual([0, '', [{ on: 'attic', deletes: true }]])
})
