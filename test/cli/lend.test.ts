import { expect, test } from 'vitest'
import { CodedError } from '../../src/base/index.ts'
import { FakeControl } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

test('lend on, and off: the node follows, and the answer says how to change it back', async () => {
  const control = new FakeControl()
  const on = await cli(['lend', 'on'], { control })
  expect(on).toMatchObject({ code: 0, err: expect.stringContaining('`gpu.yieldAfterMs = ') })
  expect(on.out).toBe(
    'This machine runs tasks of your other machines, with all that the account of its node may do. Tasks of submitters run in a sandbox, unless `populi guests` shows them as trusted.\nTo change this, use `populi lend off`.\n',
  )
  expect(control.lending.lends).toBe(true)
  expect((await cli(['lend', 'no'], { control })).out).toContain('runs no tasks of your other machines')
  expect(control.lending.lends).toBe(false)
})

test('lend alone changes nothing', async () => {
  const control = new FakeControl()
  control.lending = { lends: true, because: [] }
  const { code, out } = await cli(['lend', '--json'], { control })
  expect(code).toBe(0)
  expect(JSON.parse(out)).toStrictEqual({ lends: true, because: [], nodeRuns: true })
})

test('a switch that wins is named, and the exit code tells that nothing has changed', async () => {
  const control = new FakeControl()
  control.lending = { lends: false, because: ['`remote.execute` is off (environment X)', '`b` is not set'] }
  const { code, out } = await cli(['lend', 'on'], { control })
  expect(code).toBe(1)
  expect(out).toContain('because `remote.execute` is off (environment X) and `b` is not set.\n')
  expect((await cli(['lend', 'off'], { control })).code).toBe(0)
})

test('without a running node, the file alone changes', async () => {
  const control = new FakeControl()
  control.lend = () => {
    throw new CodedError('node.not_running', { path: '/d' })
  }
  const asked: unknown[] = []
  const deps = {
    lendAtRest: async (options: { dataDir: string; on: boolean | undefined }) => {
      asked.push(options)
      return { lends: true, because: [] }
    },
  }
  const { code, out } = await cli(['lend', 'on', '--data-dir', '/d'], { control, deps })
  expect(code).toBe(0)
  expect(asked).toEqual([{ dataDir: '/d', on: true }])
  expect(out).toContain('Its node is not running, so this counts from the next start.')
})

test('a word that is neither on nor off is refused', async () => {
  const { code, err } = await cli(['lend', 'maybe'])
  expect(code).toBe(2)
  expect(err).toContain('invalid argument "maybe": expected on or off')
})

test('lend on passes on the advice of features about missing permissions, and lend off does not', async () => {
  const features = [{ adviseOwner: async () => ['Warning: add a rule'] }]
  expect((await cli(['lend', 'on'], { features })).err).toMatch(
    /^Warning: add a rule\n`populi doctor --test` proves/,
  )
  expect((await cli(['lend', 'off'], { features })).err).toBe('')
})
