import { expect, it } from 'vitest'
import { cli } from '../../../cli/support.ts'
import { ATTIC, DESK, FakeControl } from '../../../node/control/fake-control.ts'

const COPIED = {
  type: 'copied',
  files: 1,
  bytes: 4_100_000_000,
  from: ATTIC,
  to: DESK,
  path: '/home/a',
} as const

const here = (path: string) => ({ node: undefined, path })

it.each([
  [['attic:models/llama.gguf', '.'], { node: 'attic', path: 'models/llama.gguf' }, here('/home/anna/dir/')],
  [['data', 'nas:'], here('/home/anna/dir/data'), { node: 'nas', path: '' }],
  [['attic:~/a b', 'x/'], { node: 'attic', path: '~/a b' }, here('/home/anna/dir/x/')],
  [['attic:/srv', 'nas:backup/'], { node: 'attic', path: '/srv' }, { node: 'nas', path: 'backup/' }],
  [['./a:b', '../x'], here('/home/anna/dir/a:b'), here('/home/anna/x')],
  [['C:\\notes', 'c:notes'], here('/home/anna/dir/C:\\notes'), { node: 'c', path: 'notes' }],
  [['data/.', 'nas:x'], here('/home/anna/dir/data/.'), { node: 'nas', path: 'x' }],
  [['-r', 'data', 'nas:..'], here('/home/anna/dir/data'), { node: 'nas', path: '..' }],
])('%j is understood', async (args, from, to) => {
  const control = new FakeControl()
  expect((await cli(['cp', ...args], { control })).code).toBe(0)
  expect(control.copied).toEqual([{ from, to }])
})

it.each([[['', '.']], [['attic:', '.']], [['a', '']], [['a']], [['a/x', 'b/x', 'nas:']]])(
  '%j is wrong use',
  async (args) => {
    const control = new FakeControl()
    expect((await cli(['cp', ...args], { control })).code).toBe(2)
    expect(control.copied).toEqual([])
  },
)

it('says at the end what has transferred, on standard error', async () => {
  const control = new FakeControl()
  control.copyNotices = [{ type: 'waiting', node: ATTIC }, COPIED]
  expect(await cli(['cp', 'attic:a', '.'], { control })).toEqual({
    code: 0,
    out: '',
    err: [
      'populi: attic cannot be reached; the copy continues when it is back',
      'populi: 1 file (4.1 GB) came from attic in 0.00 ms',
      '',
    ].join('\n'),
  })
  control.copyNotices = [{ ...COPIED, from: DESK, to: ATTIC, files: 0, bytes: 0 }]
  expect((await cli(['cp', 'a', 'attic:'], { control })).err).toBe(
    'populi: 0 files (0 bytes) went to attic in 0.00 ms\n',
  )
})

it('prints each notice for programs', async () => {
  const control = new FakeControl()
  control.copyNotices = [COPIED]
  const { out, err } = await cli(['cp', 'attic:a', '.', '--json'], { control })
  expect([JSON.parse(out), err]).toEqual([COPIED, ''])
})
