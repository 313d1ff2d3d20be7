import { expect, test, vi } from 'vitest'
import { FakeControl, STATUS } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

function olderNode() {
  const control = new FakeControl()
  control.currentStatus = { ...STATUS, role: undefined }
  return control
}

test.each([
  'run --files x',
  'run --path photos x',
  'run --machines 2 x',
  'submit --queue interrupt --session chat x',
  'submit --retries 2 x',
  'submit --after 17 x',
  'submit --array 1-3 x',
])('`%s` does not reach a node of version 0.1, which would ignore the option', async (line) => {
  const control = olderNode()
  const invite = vi.spyOn(control, 'invite')
  const words = line.split(' ')
  expect(await cli(words, { control })).toMatchObject({
    code: 4,
    err: expect.stringContaining(`would ignore ${words[1]}`),
  })
  expect([...control.runs, ...control.submitted, ...invite.mock.calls]).toEqual([])
})

test.each(['run --gpus 1 x', 'submit --session chat x', 'invite --role admin'])(
  '`%s` works with a node of version 0.1',
  async (line) => expect(await cli(line.split(' '), { control: olderNode() })).toMatchObject({ code: 0 }),
)

test('`--ray` does not reach a node of version 0.2, which would run the command on every machine', async () => {
  const control = new FakeControl()
  control.currentStatus = { ...STATUS, version: '0.2.0' }
  expect(await cli(['run', '--machines', '2', '--ray', 'x'], { control })).toMatchObject({
    code: 4,
    err: expect.stringContaining('would ignore --ray'),
  })
})
