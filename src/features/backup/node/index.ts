import { encode } from '../../../base/index.ts'
import type { Credential } from '../../../node/identity/index.ts'
import type { FeatureParts, Host } from '../../../node/index.ts'
import { readMeshCredential } from '../../../node/index.ts'
import type { BackupMachine, BackupMeshState } from '../file/contents.ts'
import type { BACKUP_CALLS } from '../spec.ts'

/** The timeout for reading the replicated state. It is long enough to wait out a leader election. */
const READ_TIMEOUT_MS = 10_000

export const create = (host: Host): FeatureParts<typeof BACKUP_CALLS> => ({
  handlers: {
    backup: async (_, report) => report({ type: 'output', stream: 'stdout', chunk: await copyOfMesh(host) }),
  },
})

/** Encodes the part of a backup that only the running node knows. */
async function copyOfMesh({ identity, clock, registry, config, node, network }: Host): Promise<Uint8Array> {
  const { core, client, authority, addresses, orders } = node
  const ownAddresses = network.addresses()
  await authority.applied(await client.readIndex(READ_TIMEOUT_MS), READ_TIMEOUT_MS)
  const { machine } = authority
  const { term, configuration } = core.status
  const { peerId, scopeId, rootPublicKey } = identity
  const machineOf = ({ peerId: peer, nodeId }: Credential): BackupMachine => ({
    peer,
    node: nodeId,
    addresses: peer === peerId ? ownAddresses : addresses.addressesOf(peer),
    isAdmin: registry.isAdmin(peer),
    isVoter: configuration.voters.includes(peer) || configuration.votersOutgoing.includes(peer),
  })
  return encode({
    scopeId,
    rootPublicKey,
    madeUnixMs: clock.wall(),
    term,
    index: machine.appliedIndex,
    self: machineOf(identity.credential),
    others: registry
      .list()
      .flatMap((entry) => (entry.peer === peerId ? [] : machineOf(readMeshCredential(identity, entry)))),
    ttlMs: Math.max(config.leaseTtlMs, ...machine.leases().map(({ ttlMs }) => ttlMs)),
    records: machine.records(),
    orders: orders.list().map(({ signed }) => signed),
  } satisfies BackupMeshState)
}
