import { expect, test } from 'vitest'
import { CodedError, taskId } from '../../../src/base/index.ts'
import { findTask } from '../../../src/features/anywhere/node/task-names.ts'
import { cli, type Setup } from '../../cli/support.ts'
import { FakeControl, QUEUED } from '../../node/control/fake-control.ts'
import { createNameSources } from './name-sources.ts'

const ARRAY = '123456789012345'
const MEMBER = '123456789012346'
const TWINS = ['222222220000001', '222222229999999'] as const

const control = new FakeControl()
control.tasks = () => [
  ...[ARRAY, ...TWINS].map((id) => ({ ...QUEUED, taskId: taskId(id) })),
  { ...QUEUED, taskId: taskId(MEMBER), partOf: taskId(ARRAY) },
]

async function printed(hint: string, setup: Setup = { columns: 80 }, ...flags: string[]): Promise<string> {
  control.status = () => {
    throw CodedError.fromShape({ code: 'task.unknown', message: 'failed', hint })
  }
  const { err } = await cli(['status', ...flags], { control, ...setup })
  return err.replace(/^.*hint:\S* |\n$/gs, '')
}

test('a terminal gets short ids in commands, and only there', async () => {
  expect(await printed(`task ${ARRAY}: \`populi logs -f ${ARRAY}\`, \`populi cp ${ARRAY}:a .\``)).toBe(
    `task ${ARRAY}: \`populi logs -f 12345678\`, \`populi cp 12345678:a .\``,
  )
})

test.each([
  ['a member, whose beginning selects its array', `\`populi cancel ${MEMBER}\``],
  ['an id that begins like another', `\`populi cancel ${TWINS[0]}\``],
  ['a lease', '`populi revoke 999999999999999`'],
  ['an argument of a program', `\`populi run -- echo ${ARRAY}\``],
])('%s stays whole', async (_, hint) => expect(await printed(hint)).toBe(hint))

test('pipes and --json keep the whole id', async () => {
  const hint = `\`populi logs ${ARRAY}\``
  expect([await printed(hint, {}), await printed(hint, { columns: 80 }, '--json')]).toEqual([hint, hint])
})

test('the short id is accepted, and an ambiguous one is refused with the candidates', async () => {
  const find = (typed: string) => findTask(createNameSources(control.tasks()), { typed, use: 'end' })
  expect((await find('12345678')).task.taskId).toBe(ARRAY)
  await expect(find('22222222')).rejects.toThrow(new RegExp(`(?=.*${TWINS[0]})(?=.*${TWINS[1]})`))
})
