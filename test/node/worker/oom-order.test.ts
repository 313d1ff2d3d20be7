import { expect, it } from 'vitest'
import { type CommandMemory, describeMemoryUse, planOomScores } from '../../../src/node/worker/oom-order.ts'

/** systemd gives the services of an ordinary account this score. */
const MACHINE = { totalMib: 4000, nodeScore: 200 }

const task = (taskId: string, reservedMib: number, usedMib: number, largestMib = usedMib): CommandMemory => ({
  taskId,
  reservedMib,
  usedMib,
  largestMib,
})

/** The order of `oom_badness` in the kernel's mm/oom_kill.c, with a node and a program of the owner. */
function killOrder(tasks: readonly CommandMemory[], programMib = 0): string {
  const scoreOf = planOomScores(tasks, MACHINE)
  const points = (mib: number, score: number): number => mib + (score * MACHINE.totalMib) / 1000
  return [
    { name: 'node', points: points(250, MACHINE.nodeScore) },
    ...(programMib > 0 ? [{ name: 'program', points: points(programMib, 0) }] : []),
    ...tasks.map((one) => ({ name: one.taskId, points: points(one.largestMib, scoreOf(one)) })),
  ]
    .sort((one, other) => other.points - one.points)
    .map(({ name }) => name)
    .join(' ')
}

it.each([
  ['outgrows a small reservation', task('A', 2800, 2600), task('B', 200, 1000)],
  ['has reserved nothing', task('A', 2800, 2600), task('B', 0, 1000)],
  ['outgrows the larger reservation', task('A', 0, 300), task('B', 2800, 3400)],
  ['has many small processes', task('A', 2000, 1990), task('B', 1000, 1700, 20)],
  ['runs beside a task that fills the machine', task('A', 3400, 3300), task('B', 50, 400)],
  ['is smaller than the node', task('A', 100, 5), task('B', 0, 10)],
])('a task that %s goes first, and the node last', (_, modest, greedy) => {
  expect(killOrder([modest, greedy])).toBe('B A node')
})

it('a runaway program of the owner goes before modest tasks', () => {
  expect(killOrder([task('A', 500, 400), task('B', 0, 10)], 3300)).toMatch(/^program/)
})

it('the error names another task only if that was further above its reservation', () => {
  const [modest, greedy] = [task('1', 700, 650), task('2', 50, 400)]
  expect(describeMemoryUse(greedy, [modest])).toEqual(['it used 400 MiB and had reserved 50 MiB'])
  expect(describeMemoryUse(modest, [greedy])[1]).toBe('task 2 used 400 MiB and had reserved 50 MiB')
})
