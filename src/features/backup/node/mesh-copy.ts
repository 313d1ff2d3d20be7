/** The part of a backup that the running node gives. */

import { type Clock, encode } from '../../../base/index.ts'
import type { Credential, Identity } from '../../../node/identity/index.ts'
import {
  type AddressBook,
  type AuthorityClient,
  type AuthorityDriver,
  credentialOf,
  type OrdersDriver,
  type RosterBook,
} from '../../../node/index.ts'
import type { RaftCore } from '../../../raft/index.ts'
import type { Machine, MeshCopy } from '../file/contents.ts'

/** Longer than an election. */
const READ_TIMEOUT_MS = 10_000

interface CopyInit {
  readonly identity: Identity
  readonly clock: Clock
  readonly book: RosterBook
  readonly config: { readonly leaseTtlMs: number }
}

interface Parts {
  readonly core: RaftCore
  readonly client: AuthorityClient
  readonly authority: AuthorityDriver
  readonly addresses: AddressBook
  readonly orders: OrdersDriver
}

/** Answers the control call `backup`. */
export async function copyOfMesh(
  { identity, clock, book, config }: CopyInit,
  { core, client, authority, addresses, orders }: Parts,
  ownAddresses: readonly string[],
): Promise<Uint8Array> {
  await authority.applied(await client.readIndex(READ_TIMEOUT_MS), READ_TIMEOUT_MS)
  const { machine } = authority
  const { term, configuration } = core.status
  const { peerId, scopeId, rootPublicKey } = identity
  const machineOf = ({ peerId: peer, nodeId }: Credential): Machine => ({
    peer,
    node: nodeId,
    addresses: peer === peerId ? ownAddresses : addresses.addressesOf(peer),
    isAdmin: book.isAdmin(peer),
    isVoter: configuration.voters.includes(peer) || configuration.votersOutgoing.includes(peer),
  })
  return encode({
    ...{ scopeId, rootPublicKey, madeUnixMs: clock.wall(), term, index: machine.appliedIndex },
    self: machineOf(identity.credential),
    others: book
      .list()
      .flatMap((entry) => (entry.peer === peerId ? [] : machineOf(credentialOf(identity, entry)))),
    ttlMs: Math.max(config.leaseTtlMs, ...machine.leases().map(({ ttlMs }) => ttlMs)),
    records: machine.records(),
    orders: orders.list().map(({ signed }) => signed),
  } satisfies MeshCopy)
}
