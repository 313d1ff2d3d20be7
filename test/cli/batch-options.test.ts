import { expect, it, vi } from 'vitest'
import { FakeControl } from '../node/control/fake-control.ts'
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
      atOnce: 4,
    },
    after: [
      { taskId: '5', anyEnd: false },
      { taskId: '6', anyEnd: true },
    ],
  })
})

it.each([
  ['--array', '9-1', 'write 1-9'],
  ['--array', '1-99999999999', 'at most 10000'],
  ['--array', '1-9%2', 'such as 1-100'],
  ['--after', '', '4711:any'],
  ['--retries', '10', '9'],
  ['--at-once', '2', '--array'],
])('submit refuses %s %j', async (flag, value, text) => {
  expect(await cli(['submit', flag, value, '--', 'x'])).toMatchObject({
    code: 2,
    err: expect.stringContaining(text),
  })
})
