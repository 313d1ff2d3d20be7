/**
 * Frees the node id of a retired or expelled machine for a new one (ADR 0029): the old machine gets a new credential and roster entry, under
 * another node id.
 */
import type { RosterEntry } from '../../authority/index.ts'
import {
  type Clock,
  LIMITS,
  type Logger,
  type NodeId,
  nodeId,
  type PeerId,
  type UnixMs,
  unixMs,
} from '../../base/index.ts'
import type { AuthorityClient } from '../authority/authority-client.ts'
import { readMeshCredential } from '../data-dir/folder.ts'
import { createInvite, credentialExpiryOf, type Identity, issueCredential } from '../identity/index.ts'
import type { MemberRegistry } from '../members/member-registry.ts'

const COMMIT_DEADLINE_MS = 5000
const INVITE_TTL_MS = 60_000
/** How many characters of a name to keep before adding the `-old` suffix. A node id has at most 63. */
const KEPT_CHARS = 55

interface NodeIdReleaseInit {
  readonly identity: Identity
  readonly authority: Pick<AuthorityClient, 'execute'>
  readonly registry: MemberRegistry
  readonly isRetired: (peer: PeerId) => boolean
  readonly clock: Clock
  /** The authority's clock, which decides when invites expire. */
  readonly authorityNow: () => UnixMs
  readonly logger: Logger
}

/**
 * Frees the node id `wanted` by renaming the retired or expelled peer that holds it. Does nothing if there is no such peer.
 * @throws CodedError as `AuthorityClient.execute`
 */
export async function releaseNodeId(
  wanted: NodeId,
  newcomer: PeerId,
  init: NodeIdReleaseInit,
): Promise<void> {
  const { identity, registry, clock, isRetired, logger } = init
  const holder = registry.everyone().find((entry) => entry.nodeId === wanted)
  if (holder === undefined || holder.peer === newcomer || !isRetired(holder.peer)) return
  const credential = readMeshCredential(identity, holder)
  const { peerId, roles, notBeforeUnixMs } = credential
  const other = unusedNodeId(wanted, registry)
  // The later of a peer's credentials wins, so date the new credential after the old one even if the issuers' clocks differ.
  const nowUnixMs = Math.max(clock.wall(), notBeforeUnixMs + LIMITS.credentialClockSkewMs + 1)
  const end = credentialExpiryOf(credential)
  const forMs = end && end - nowUnixMs
  const signed = issueCredential(identity, { peerId, nodeId: other, roles, nowUnixMs, forMs })
  await admitAgain({ ...holder, ...signed, nodeId: other }, init)
  logger.info(
    { peer: peerId, from: wanted, to: other },
    'the node id of a retired machine was given to another machine',
  )
}

/** Finds a free name for the retired machine: `attic-old`, then `attic-old-2`, and so on. */
function unusedNodeId(wanted: NodeId, registry: MemberRegistry): NodeId {
  const stem = `${wanted.slice(0, KEPT_CHARS)}-old`
  for (let count = 1; ; count++) {
    const candidate = nodeId(count === 1 ? stem : `${stem}-${count}`)
    if (!registry.everyone().some((entry) => entry.nodeId === candidate)) return candidate
  }
}

async function admitAgain(
  entry: RosterEntry,
  { identity, authority, registry, authorityNow }: NodeIdReleaseInit,
): Promise<void> {
  // `roster.admit` requires an invite, so create one for internal use only.
  const { record } = createInvite({
    rootPublicKey: identity.rootPublicKey,
    hostKey: identity.key.publicKey,
    urls: ['http://127.0.0.1'],
    ttlMs: INVITE_TTL_MS,
    nowUnixMs: authorityNow(),
  })
  const { inviteId, derivedKey } = record
  const expiresUnixMs = unixMs(record.expiresUnixMs)
  await authority.execute({ type: 'invite.create', inviteId, derivedKey, expiresUnixMs }, COMMIT_DEADLINE_MS)
  await authority.execute({ type: 'roster.admit', inviteId, entry }, COMMIT_DEADLINE_MS)
  registry.add([entry])
}
