import { expect, it, vi } from 'vitest'
import { DONE, FakeControl } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

it('submit reads lists and ranges as people write them', async () => {
  const control = new FakeControl()
  const submit = vi.spyOn(control, 'submit')
  await cli(['submit', '--array', '7–9, 0,8..10', '--after', '5\n6:any', '--after', '5:any', '--', 'x'], {
    control,
  })
  expect(submit.mock.lastCall?.[0]).toMatchObject({
    array: {
      indices: [
        [0, 0],
        [7, 10],
      ],
      atOnce: undefined,
    },
    after: [
      { taskId: '5', anyEnd: false },
      { taskId: '6', anyEnd: true },
    ],
  })
})

it.each([
  ['--array 1-5:2', { array: { indices: [1, 3, 5].map((index) => [index, index]) } }],
  ['--array 1-10%2', { array: { indices: [[1, 10]], atOnce: 2 } }],
  ['--after afterok:5:6,afterany:7', { after: [{ anyEnd: false }, { taskId: '6' }, { anyEnd: true }] }],
  ['--timeout 1-01:00:30', { timeoutMs: 90_030_000 }],
])('submit reads %s as Slurm does', async (options, request) => {
  const control = new FakeControl()
  const submit = vi.spyOn(control, 'submit')
  await cli(['submit', ...options.split(' '), '--', 'x'], { control })
  expect(submit.mock.lastCall?.[0]).toMatchObject(request)
})

it.each([
  ['--array', '9-1', 'write 1-9'],
  ['--array', '1-99999999999', 'at most 10000'],
  ['--array', '1-9%0', '--at-once'],
  ['--after', '', '4711:any'],
  ['--retries', '10', '9'],
  ['--at-once', '2', '--array'],
])('submit refuses %s %j', async (flag, value, text) => {
  expect(await cli(['submit', flag, value, '--', 'x'])).toMatchObject({
    code: 2,
    err: expect.stringContaining(text),
  })
})

it('D6: submit says that its task has failed at once', async () => {
  const control = new FakeControl()
  control.submit = async () => ({ ...DONE, state: 'failed', exitCode: 127 })
  expect(await cli(['submit', 'x'], { control })).toMatchObject({
    code: 0,
    err: expect.stringMatching(/failed.*127/),
  })
})
