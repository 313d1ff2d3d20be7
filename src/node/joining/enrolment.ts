/**
 * The admin side of invites and enrolment. Each admin admits machines with its own key (ADR 0048). Proofs and signatures are handled here.
 * An entry in the authority's log decides whether the invite is unused and valid, and whether the name is free. See
 * docs/decisions/0005-enrolment.md.
 */

import { decodeRosterEntry, type RosterEntry } from '../../authority/index.ts'
import {
  type Clock,
  CodedError,
  type Logger,
  type PeerId,
  PROTOCOL_NUMBER,
  present,
  type UnixMs,
  unixMs,
} from '../../base/index.ts'
import type { EnrolAnswer, EnrolRequest } from '../../contract/index.ts'
import type { MemberView } from '../../membership/index.ts'
import type { AuthorityClient } from '../authority/authority-client.ts'
import type { AuthorityDriver } from '../authority/authority-driver.ts'
import type { InviteRequest, InviteView } from '../control/views/invite-view.ts'
import {
  createEnrolAnswer,
  createInvite,
  type Identity,
  type InviteRecord,
  issueCredential,
  type MachineTraits,
  type SignedCredential,
  verifyEnrolRequest,
} from '../identity/index.ts'
import type { AddressTable } from '../members/address-table.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import type { MachineTraitStore } from '../members/trait-table.ts'
import type { ExpulsionEnforcer } from './expulsion-duties.ts'
import { releaseNodeId } from './node-id-release.ts'

const COMMIT_DEADLINE_MS = 5000

interface EnrolmentInit {
  readonly identity: Identity
  readonly version: string
  readonly authority: AuthorityClient
  readonly driver: AuthorityDriver
  readonly registry: MemberRegistry
  readonly traits: MachineTraitStore
  readonly members: () => readonly MemberView[]
  readonly isRetired: (peer: PeerId) => boolean
  readonly isOut: (peer: PeerId) => boolean
  readonly expulsions: Pick<ExpulsionEnforcer, 'hasEnded' | 'inviting'>
  readonly addresses: AddressTable
  readonly ownAddresses: () => readonly string[]
  readonly urls: () => readonly string[]
  readonly clock: Clock
  /** The leader's wall clock, which decides when invites expire. */
  readonly authorityNow: () => UnixMs
  readonly logger: Logger
}

export class EnrolmentService {
  private readonly init: EnrolmentInit
  /** Unexpired invites that this node created. Cached here because the Raft log may deliver them late, or never in a very large mesh. */
  private readonly made = new Map<string, InviteRecord>()

  constructor(init: EnrolmentInit) {
    this.init = init
  }

  /** @throws CodedError `authority.no_leader`, `limit.exceeded`, `input.invalid` */
  async invite(request: InviteRequest): Promise<InviteView> {
    const { ttlMs, role, forMs, like } = request
    if (like !== undefined) return this.inviteLike(like, request)
    return this.create(ttlMs, { role: role ?? 'admin', ...(forMs && { forMs }) })
  }

  private async inviteLike(name: string, { ttlMs, role, forMs }: InviteRequest): Promise<InviteView> {
    const { traits, members } = this.init
    // The trait table only receives other machines' records, so add this node's own.
    for (const { self, peer, record } of members()) if (self && record) traits.learn(peer, record)
    const model = traits.of(name)
    const admits = { role: role ?? model.role, ...(forMs && { forMs }) }
    return {
      ...(await this.create(ttlMs, admits, model.traits)),
      like: { ...model.traits, role: admits.role },
    }
  }

  private async create(
    ttlMs: number,
    admits: NonNullable<InviteRecord['admits']>,
    traits?: MachineTraits,
  ): Promise<InviteView> {
    const { identity, clock, authority, authorityNow, expulsions, logger } = this.init
    const nowUnixMs = clock.wall()
    const { text, urls, record } = createInvite({
      rootPublicKey: identity.rootPublicKey,
      hostKey: identity.key.publicKey,
      traits,
      urls: this.init.urls(),
      ttlMs,
      nowUnixMs,
    })
    const { inviteId, derivedKey } = record
    const expiresUnixMs = unixMs(record.expiresUnixMs)
    expulsions.inviting(inviteId)
    await authority.execute(
      { type: 'invite.create', inviteId, derivedKey, expiresUnixMs, admits },
      COMMIT_DEADLINE_MS,
    )
    // A concurrent expulsion has invalidated the invite.
    if (expulsions.hasEnded(inviteId)) throw new CodedError('enrol.invite_used')
    for (const [id, { expiresUnixMs: end }] of this.made) if (end <= authorityNow()) this.made.delete(id)
    const atAuthority = expiresUnixMs + authorityNow() - nowUnixMs
    this.made.set(inviteId, { ...record, admits, by: identity.peerId, expiresUnixMs: atAuthority })
    logger.info({ inviteId, expiresUnixMs, ...admits }, 'an invite was created')
    return { invite: text, urls, expiresUnixMs }
  }

  /** Answers one enrolment request. @throws CodedError `enrol.*`, `authority.no_leader`. */
  async enrol(request: EnrolRequest, remoteAddress: string): Promise<EnrolAnswer> {
    const { identity, logger } = this.init
    const audit = { inviteId: request.inviteId, peer: request.peerId, name: request.nodeId, remoteAddress }
    try {
      const record = this.verifiedInvite(request)
      const nowUnixMs = this.init.clock.wall()
      const credential = await this.admit(request, record, nowUnixMs)
      logger.info(audit, 'a machine was admitted to the mesh')
      const { rootPublicKey } = identity
      const roster = this.roster()
      return createEnrolAnswer({ record, request, rootPublicKey, signer: identity.key, credential, roster })
    } catch (thrown) {
      if (thrown instanceof CodedError) logger.warn({ ...audit, code: thrown.code }, 'enrolment refused')
      throw thrown
    }
  }

  private verifiedInvite(request: EnrolRequest): InviteRecord {
    const { identity, driver, authorityNow, isOut, expulsions } = this.init
    if (isOut(request.peerId)) throw new CodedError('enrol.expelled')
    const found = driver.machine.invite(request.inviteId) ?? this.made.get(request.inviteId)
    // Accept only invites that this node created. Otherwise a machine without the right to invite could get an admin to honour its invite.
    const record = found?.admits !== undefined && found.by === identity.peerId ? found : undefined
    verifyEnrolRequest(record, request, { scopeId: identity.scopeId, nowUnixMs: authorityNow() })
    if (expulsions.hasEnded(request.inviteId)) throw new CodedError('enrol.invite_used')
    // Checked after the proof, so that a stranger does not learn the version.
    if (request.version < PROTOCOL_NUMBER)
      throw new CodedError('enrol.outdated', { version: this.init.version })
    if (request.version > PROTOCOL_NUMBER) throw new CodedError('enrol.mesh_outdated')
    return present(record, 'a verified invite')
  }

  /** @returns the credential. A repeated request gets the credential that was issued first. */
  private async admit(
    { peerId, nodeId, inviteId, addresses }: EnrolRequest,
    { admits }: InviteRecord,
    nowUnixMs: UnixMs,
  ): Promise<SignedCredential> {
    const { identity, authority, registry } = this.init
    await releaseNodeId(nodeId, peerId, this.init)
    const { role, forMs } = present(admits, 'the role of a verified invite')
    const signed = issueCredential(identity, { peerId, nodeId, roles: [role], nowUnixMs, forMs })
    const entry: RosterEntry = { peer: peerId, nodeId, ...signed, addresses: [...addresses] }
    const { answer } = await authority.execute({ type: 'roster.admit', inviteId, entry }, COMMIT_DEADLINE_MS)
    const admitted = decodeRosterEntry(present(answer.data, 'the admitted roster entry'))
    registry.add([admitted])
    return admitted
  }

  /** The roster to send to a new machine, with each node's last known addresses so that the new machine can dial them. */
  private roster() {
    const { identity, registry, addresses } = this.init
    return registry.list().map(({ peer, statement, signature }) => ({
      statement,
      signature,
      addresses: [...(peer === identity.peerId ? this.init.ownAddresses() : addresses.addressesOf(peer))],
    }))
  }
}
