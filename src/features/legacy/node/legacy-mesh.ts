import type { PeerId } from '../../../base/index.ts'
import type { LegacyMesh } from '../../../http/index.ts'
import { LegacyAuthority, type LegacyAuthorityInit } from './legacy-authority.ts'
import { LegacyLeases } from './legacy-leases.ts'
import { LegacyMailbox } from './legacy-mailbox.ts'
import { LegacyRegistry } from './legacy-registry.ts'

interface LegacyMeshInit extends LegacyAuthorityInit {
  readonly nameOf: (peer: PeerId) => string | undefined
}

/** Implements the mesh operations that the HTTP façade offers to legacy clients. Every node gives the same answers. */
export function createLegacyMesh(init: LegacyMeshInit): LegacyMesh {
  const authority = new LegacyAuthority(init)
  const registry = new LegacyRegistry(authority, init)
  const mailbox = new LegacyMailbox(authority, init)
  const leases = new LegacyLeases({ ...init, authority })
  return {
    nodes: () => registry.nodes(),
    queueStats: () => mailbox.queueStats(),
    join: (record) => registry.join(record),
    heartbeat: (record) => registry.heartbeat(record),
    leave: (id) => registry.leave(id),
    degrade: (id) => registry.degrade(id),
    deliver: (message) => mailbox.deliver(message),
    messages: (query) => mailbox.messages(query),
    claim: (receiver, claimer) => mailbox.claim(receiver, claimer),
    acknowledge: (receiver, id) => mailbox.acknowledge(receiver, id),
    renewClaim: (receiver, id, claimer) => mailbox.renewClaim(receiver, id, claimer),
    grant: (scopeKey, claimer) => leases.grant(scopeKey, claimer),
    renew: (leaseId, claimer) => leases.renew(leaseId, claimer),
    release: (leaseId, claimer) => leases.release(leaseId, claimer),
    leases: () => leases.leases(),
    revoke: (leaseId) => leases.revoke(leaseId),
    quarantine: (nodeId, on) => registry.quarantine(nodeId, on),
    maintenance: (nodeId, on, untilUnixMs) => registry.maintenance(nodeId, on, untilUnixMs),
    useOnce: async (key, untilUnixMs) =>
      (await authority.execute({ type: 'once.use', key, untilUnixMs })).id === 1,
    isUsed: async (key) => {
      await authority.confirmed()
      return (authority.machine.legacy.usedOnce.get(key) ?? -1) >= authority.now
    },
  }
}
