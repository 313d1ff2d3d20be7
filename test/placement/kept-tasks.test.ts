import { expect, it } from 'vitest'
import { nodeId } from '../../src/base/index.ts'
import { type Candidate, planPlacement } from '../../src/placement/index.ts'
import { candidate, HERE, OPEN, task } from './support.ts'

const KEPT = { ...task('1'), typedOn: nodeId('laptop') }
const keeper = (more: Partial<Candidate> = {}): Candidate => ({ ...HERE, remoteExecute: true, ...more })
const reasonsOf = (plan: ReturnType<typeof planPlacement>) =>
  Object.fromEntries(plan.verdicts.map((one) => [one.nodeId, one.reasons]))

it('an idle keeper is chosen before a busy machine, and never the laptop', () => {
  const plan = planPlacement(
    KEPT,
    [keeper(), candidate('attic', { runningTasks: 3 }), candidate('laptop')],
    OPEN,
  )
  expect(plan).toMatchObject({ nodeId: HERE.nodeId })
  expect(reasonsOf(plan)['laptop']).toEqual(['typed_there'])
})

it('the laptop runs a kept task that names it', () => {
  const plan = planPlacement({ ...KEPT, on: KEPT.typedOn }, [keeper(), candidate('laptop')], OPEN)
  expect(plan).toMatchObject({ nodeId: 'laptop' })
})

it.each<[Partial<Candidate>, string]>([
  [{ remoteExecute: false }, 'worker_refuses_remote'],
  [{ onlyByName: 'frozen' }, 'frozen'],
])('a keeper with %j runs its own tasks, and no kept ones', (more, reason) => {
  expect(planPlacement(task('1'), [keeper(more)], OPEN)).toMatchObject({ nodeId: HERE.nodeId })
  expect(reasonsOf(planPlacement(KEPT, [keeper(more)], OPEN))[HERE.nodeId]).toEqual([reason])
})
