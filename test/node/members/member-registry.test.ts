import { expect, test } from 'vitest'
import type { RosterEntry } from '../../../src/authority/index.ts'
import { CodedError, type NodeId, type PeerId, type Role, silentLogger } from '../../../src/base/index.ts'
import { MemberRegistry } from '../../../src/node/members/member-registry.ts'

const entry = (peer: string, nodeId: string): RosterEntry => ({
  peer: peer as PeerId,
  nodeId: nodeId as NodeId,
  statement: new Uint8Array(1),
  signature: new Uint8Array(1),
  addresses: [],
})

function registry(
  verify: (entry: RosterEntry) => { role: Role; notBeforeUnixMs?: number } = () => ({ role: 'admin' }),
) {
  const roster = new MemberRegistry({ verify, save: () => Promise.resolve(), logger: silentLogger })
  const conflicts: [string, string][] = []
  roster.onConflict(({ peer }, holder) => conflicts.push([peer, holder]))
  return { roster, conflicts }
}

test('a node id with another key is refused, whatever its credential says, and named once', () => {
  const { roster, conflicts } = registry()
  roster.add([entry('first', 'desk'), entry('other', 'attic')])
  for (let time = 0; time < 3; time++) roster.add([entry('second', 'desk')])
  expect(conflicts).toEqual([['second', 'first']])
  expect([roster.isAdmitted('first' as PeerId), roster.isAdmitted('second' as PeerId)]).toEqual([true, false])
  expect([roster.peerOf('desk'), roster.isAdmin('second' as PeerId)]).toEqual(['first', false])
  expect(roster.list()).toHaveLength(2)
})

test('of two in one message, too, the first holds the id', () => {
  const { roster, conflicts } = registry()
  roster.add([entry('first', 'desk'), entry('second', 'desk')])
  expect(conflicts).toEqual([['second', 'first']])
})

test('a later credential gives a peer another node id, an earlier one does not, and its former one is free', () => {
  const began = new Map([
    ['attic', 1],
    ['attic-old', 2],
  ])
  const { roster, conflicts } = registry(({ nodeId }) => ({
    role: 'admin',
    notBeforeUnixMs: began.get(nodeId) ?? 0,
  }))
  const told: string[] = []
  roster.onAdded((added) => told.push(...added.map(({ nodeId }) => nodeId)))
  roster.add([entry('first', 'attic'), entry('first', 'attic-old'), entry('second', 'attic')])
  roster.add([entry('first', 'attic')])
  expect([roster.peerOf('attic'), roster.peerOf('attic-old')]).toEqual(['second', 'first'])
  expect(told).toEqual(['attic', 'attic-old', 'attic'])
  expect(conflicts).toEqual([])
})

test('whose credential is no good takes no id from anybody, and is no conflict', () => {
  const { roster, conflicts } = registry(({ peer }) => {
    if (peer === 'forger') throw new CodedError('credential.invalid', { peer, reason: 'test' })
    return { role: 'worker' }
  })
  roster.add([entry('forger', 'desk'), entry('first', 'desk'), entry('forger', 'desk')])
  expect(roster.peerOf('desk')).toBe('first')
  expect(conflicts).toEqual([])
})

test('an entry that one member told of counts until that member is expelled, and the replicated state confirms it', () => {
  const { roster } = registry()
  const gone: string[][] = []
  roster.onGone((peers) => gone.push([...peers]))
  const [desk, thief, ghost, friend, late] = ['desk', 'thief', 'ghost', 'friend', 'late'] as PeerId[]
  roster.add([entry('desk', 'desk'), entry('thief', 'attic')])
  roster.add([entry('ghost', 'ghost'), entry('late', 'late')], thief)
  roster.add([entry('friend', 'friend')], ghost)
  roster.add([entry('late', 'late')])
  const admitted = () => [desk, thief, ghost, friend, late].filter((peer) => peer && roster.isAdmitted(peer))
  expect(admitted()).toHaveLength(5)
  expect([ghost, late].map((peer) => peer && roster.isConfirmed(peer))).toEqual([false, true])
  roster.expel(new Set(thief && [thief]))
  expect(admitted()).toEqual(['desk', 'late'])
  expect(gone).toEqual([['thief', 'ghost', 'friend']])
  // What was under way comes to nothing, and the name is free.
  roster.add([entry('ghost', 'ghost')], thief)
  roster.add([entry('successor', 'attic')])
  expect([roster.isKnown('ghost' as PeerId), roster.peerOf('attic')]).toEqual([false, 'successor'])
})

test('a machine has the role that its newest credential gives it', () => {
  const roles: Record<string, Role> = { desk: 'admin', box: 'worker', laptop: 'submitter' }
  const { roster } = registry(({ nodeId }) => ({
    role: roles[nodeId] ?? 'admin',
    notBeforeUnixMs: nodeId.length,
  }))
  roster.add([entry('1', 'desk'), entry('2', 'box'), entry('3', 'laptop')])
  const roleOf = (peer: string) => roster.roleOf(peer as PeerId)
  expect(['1', '2', '3', '4'].map(roleOf)).toEqual(['admin', 'worker', 'submitter', undefined])
  roster.add([entry('2', 'box-promoted')])
  expect(roleOf('2')).toBe('admin')
  roster.expel(new Set(['3' as PeerId]))
  expect(roleOf('3')).toBe('submitter')
})
