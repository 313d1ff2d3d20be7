import { expect, test } from 'vitest'
import type { NodeId } from '../../../src/base/index.ts'
import { describeSubmitterDependence } from '../../../src/node/submitter/task-dependence.ts'
import { newAttempt } from '../../../src/task/task-record.ts'
import { HOME, newRecord, OTHER, WORKER } from '../../task/support.ts'

const at = (peer: typeof HOME) => newRecord({ state: 'running', attempt: newAttempt(peer, 'x' as NodeId, 0) })

test.each([
  ['it runs here', at(HOME), [HOME, WORKER, OTHER], 'runs_here'],
  ['it waits for room', newRecord({ state: 'queued' }), [HOME, WORKER, OTHER], 'waits_here'],
  ['it runs elsewhere, and only this node votes', at(WORKER), [HOME], 'only_voter'],
  ['it runs elsewhere, and others vote', at(WORKER), [HOME, WORKER, OTHER], undefined],
  ['it runs elsewhere, and only that one votes', at(WORKER), [WORKER], undefined],
  ['it has ended', newRecord({ state: 'completed' }), [HOME], undefined],
] as const)('a detached task needs the node that it was given to: %s', (_, record, voters, expected) => {
  const facts = { voters: { all: voters, there: voters }, willBeBound: false }
  expect(describeSubmitterDependence(record, HOME, facts, 1).needsThisNode).toBe(expected)
})

test('3 voters of which one is off: a task under a lease needs the vote of its submitter, and a bound one does not', () => {
  const facts = { voters: { all: [HOME, WORKER, OTHER], there: [HOME, WORKER] }, willBeBound: false }
  const attempt = { ...newAttempt(WORKER, 'x' as NodeId, 0), bound: 'named_node' } as const
  expect(describeSubmitterDependence(at(WORKER), HOME, facts, 1).needsThisNode).toBe('only_voter')
  expect(describeSubmitterDependence(newRecord({ state: 'running', attempt }), HOME, facts, 1)).toEqual({})
})
