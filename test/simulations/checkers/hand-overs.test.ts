/** The checker of hand-overs finds each violation, and none in a correct history. `ada` is the laptop, and `bob` its keeper. */
import { expect, test } from 'vitest'
import { HandedOnce } from '../../../simulations/checkers/handed-once.ts'
import type { Observed, ObservedFact } from '../../../simulations/observation.ts'
import type { PeerId } from '../../../src/base/index.ts'
import { ada, bob, Told, task } from './told.ts'

const OF_TASK = { node: ada, task: task(1) }
const stored = (state: Observed<'hand-over-noted'>['state']): ObservedFact => ({
  type: 'hand-over-noted',
  ...OF_TASK,
  state,
})
const recorded = (node: PeerId, state: string): ObservedFact => ({
  type: 'task-recorded',
  ...OF_TASK,
  node,
  state,
  attached: false,
  worker: undefined,
  leaseId: 0,
})
const RESTART = new Told().begins(ada).observations

function violations(facts: readonly ObservedFact[], isKeeperRequired = false): readonly string[] {
  const found: string[] = []
  const checker = new HandedOnce({
    violation: ({ message }) => found.push(message),
    undecided: () => undefined,
  })
  const begun: ObservedFact = { type: 'hand-over-begun', ...OF_TASK, isKeeperRequired }
  const told = new Told().tell(stored('offered'), begun, ...facts, { type: 'phase', phase: 'end' })
  for (const observation of told.observations) checker.observe(observation)
  return found
}

test.each([
  ['taken', [recorded(bob, 'queued'), stored('kept'), recorded(bob, 'completed'), stored('over')]],
  ['refused', [recorded(ada, 'queued'), stored('removed'), recorded(ada, 'completed')]],
  ['withdrawn', [stored('withdrawn'), stored('over')]],
])('a task that is %s breaks no rule', (_, facts) => {
  expect(violations(facts)).toEqual([])
})

test('a task whose user has named the keeper may end without a journal', () => {
  expect(violations([stored('over')], true)).toEqual([])
})

test.each([
  ['enters a second journal', [recorded(bob, 'completed'), recorded(ada, 'completed'), stored('removed')]],
  [
    'begins again',
    [recorded(bob, 'completed'), recorded(bob, 'queued'), recorded(bob, 'completed'), stored('over')],
  ],
  ['counts as kept', [stored('kept'), recorded(bob, 'completed'), stored('over')]],
  ['was withdrawn, but is still running', [stored('withdrawn'), recorded(bob, 'running'), stored('over')]],
  ['has a note that is still kept', [recorded(bob, 'completed'), stored('kept')]],
  ['is not known any more', [recorded(bob, 'completed'), ...RESTART]],
  ['was in no journal', [stored('over')]],
])('it reports a task that %s', (text, facts) => {
  expect(violations(facts)).toEqual([expect.stringContaining(text)])
})
