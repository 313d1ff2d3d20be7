import { expect, test } from 'vitest'
import { explainBlockingSettings } from '../../src/placement/index.ts'
import { candidate, OPEN } from './support.ts'

const HERE = candidate('desk', { self: true })
const ATTIC = candidate('attic')
const CLOSED = candidate('attic', { remoteExecute: false })
const BOTH_OFF = { ...OPEN, remoteExecuteEnabled: false, leaseGatingEnabled: false }
const on = (name?: string) => ({ on: name as typeof HERE.nodeId | undefined })

test.each([
  [
    'both are off here',
    on(),
    [HERE, ATTIC],
    BOTH_OFF,
    '`remote.execute` and `remote.leaseGating` are off on desk; `populi lend` there',
  ],
  [
    'one is off here',
    on(),
    [HERE, ATTIC],
    { ...OPEN, leaseGatingEnabled: false },
    '`remote.leaseGating` is off on desk; `populi lend` there',
  ],
  [
    'the only other node takes nothing',
    on(),
    [HERE, CLOSED],
    OPEN,
    'attic runs no tasks of other machines; to change this, use `populi lend on`',
  ],
  [
    'the named node takes nothing',
    on('attic'),
    [HERE, CLOSED, candidate('nas')],
    OPEN,
    'attic runs no tasks',
  ],
] as const)('%s: the switches, the machine and the command are named', (_, task, nodes, policy, words) => {
  expect(explainBlockingSettings(task, nodes, policy)).toContain(words)
})

test.each([
  ['there is no other node', [HERE], BOTH_OFF],
  ['the other node is away', [HERE, candidate('attic', { status: 'dead' })], BOTH_OFF],
  [
    'the other node is a submitter',
    [HERE, candidate('attic', { remoteExecute: false, isSubmitter: true })],
    OPEN,
  ],
  ['another node takes tasks', [HERE, CLOSED, candidate('nas')], OPEN],
] as const)('%s: switches are not what is missing', (_, nodes, policy) => {
  expect(explainBlockingSettings(on(), nodes, policy)).toBeUndefined()
})
