import { expect, it } from 'vitest'
import { FeatureGate } from '../../src/node/authority/feature-gate.ts'

function inviteAtUnknownLeader(inUse: string[]) {
  const mesh = {
    core: { status: { configuration: { voters: ['desk', 'nas'], learners: [] } } },
    authority: { machine: { features: () => inUse, roster: () => [] } },
    membership: { member: () => undefined },
    orders: { adminState: () => ({ isRetired: false }) },
  }
  const gate = new FeatureGate(
    { identity: { peerId: 'desk' }, registry: { nameOf: String } } as never,
    mesh as never,
  )
  gate.refuseForOldLeader('nas' as never, { type: 'invite.create', admits: { role: 'admin' } } as never)
}

it('a leader that has not reported its version yet gets only commands whose feature the log uses', () => {
  expect(() => inviteAtUnknownLeader(['own_keys'])).not.toThrow()
  expect(() => inviteAtUnknownLeader([])).toThrow(/version unknown/)
})
