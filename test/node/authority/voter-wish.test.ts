import { expect, test } from 'vitest'
import type { AdminState, NodeRecord } from '../../../src/membership/index.ts'
import { classifyVoterCandidate } from '../../../src/node/authority/voter-wish.ts'

const IN_SERVICE = { isQuarantined: false, isRetired: false, maintenance: undefined } as AdminState
const record = (fields: Partial<NodeRecord>) => fields as NodeRecord

test.for<[string, Partial<NodeRecord>, string]>([
  ['a machine without a battery', {}, 'desktop'],
  ['a machine without a battery, set to `auto`', { voter_policy_set: true }, 'desktop'],
  ['a machine with a battery', { laptop: true, voter_policy: 'auto' }, 'laptop'],
  ['a laptop that is set to `auto`', { laptop: true, voter_policy: 'auto', voter_policy_set: true }, 'other'],
  ['a laptop with the fleet role `production`', { laptop: true, voter_policy: 'always' }, 'other'],
  ['a wakeable machine', { wake_cards: [] }, 'laptop'],
  ['a wakeable machine that is set to `auto`', { wake_cards: [], voter_policy_set: true }, 'other'],
  ['a rented machine', { provider: 'runpod' }, 'other'],
  ['a witness', { witness: true }, 'other'],
])('the kind of %s', ([, fields, kind]) => {
  expect(classifyVoterCandidate(record(fields), IN_SERVICE, false)).toBe(kind)
})

test('a machine that is unknown, quarantined or a member for some time takes no votes from laptops', () => {
  expect(classifyVoterCandidate(undefined, IN_SERVICE, false)).toBe('other')
  expect(classifyVoterCandidate(record({}), { ...IN_SERVICE, isQuarantined: true }, false)).toBe('other')
  expect(classifyVoterCandidate(record({}), IN_SERVICE, true)).toBe('other')
})
