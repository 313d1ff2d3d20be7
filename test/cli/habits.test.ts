/** What users of ssh, Docker and git type first. */

import { expect, test, vi } from 'vitest'
import { CodedError } from '../../src/base/index.ts'
import { FakeControl, result } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

test.each([
  ['restart', '`populi service restart`'],
  ['shell desk uptime', '`populi run --on NODE -- COMMAND`'],
  ['shell desk ls -l', '`populi run --on NODE -- COMMAND`'],
  ['run -d train', '`populi submit -- COMMAND`'],
  ['run -e A=1 train', '`--env NAME=VALUE`'],
  ['run --cwd ~/x ls', "`sh -c 'cd ~/x && COMMAND'`"],
  ['logs', '`populi logs last`'],
  ['logs -n 5 last', '`--tail 20`'],
  ['status desk', '`populi nodes`'],
  ['schedule edit photos', '`populi schedule add NAME --replace'],
])('populi %s is refused with %s', async (typed, form) => {
  expect(await cli(typed.split(' '))).toStrictEqual({ code: 2, out: '', err: expect.stringContaining(form) })
})

test.each(['restart desk', 'unexpel desk', 'schedule unpause photos', 'run --no-files ls'])(
  'populi %s is not taken for a typo',
  async (typed) => expect((await cli(typed.split(' '))).err).not.toContain('Did you mean'),
)

test('of several --on the last counts, with a warning if they differ', async () => {
  const control = new FakeControl()
  const submit = vi.spyOn(control, 'submit')
  const { code, err } = await cli(['submit', '--on', 'desk', '--on', 'attic', 'ls'], { control })
  expect([code, submit.mock.lastCall?.[0].on]).toEqual([0, 'attic'])
  expect(err).toMatch(/only the last --on counts.*--everywhere/)
  expect((await cli(['submit', '--on', 'desk', '--on', 'desk', 'ls'])).err).not.toContain('--on counts')
})

test('a node that refuses --on desk,attic names --everywhere', () => {
  expect(new CodedError('task.groups_off').hint).toContain('`populi run --everywhere -- COMMAND`')
})

test('a machine in place of the program is answered with --on', async () => {
  const control = new FakeControl()
  control.onRun = async (_, report) =>
    report(
      result({ state: 'failed', exitCode: undefined, reason: 'cannot_start', errorCode: 'exec.not_found' }),
    )
  const { code, err } = await cli(['run', 'attic', 'ls'], { control })
  expect([code, err]).toEqual([127, expect.stringContaining('`populi run --on attic -- COMMAND`')])
})
