/**
 * Distributes the root key, which admits machines while any node runs version 0.1 (ADR 0048). All voters hold it, so that each can admit
 * machines when the founder is offline. A new voter requests the key from the other voters and learners. They send it only to a peer that
 * is a voter in their own applied configuration, over a connection that the gate has admitted.
 *
 * Once each machine admits others with its own key, every holder deletes the root key. Only open format 1 invites delay the deletion,
 * because they pin the root key.
 */

import { z } from 'zod'
import type { AuthorityStateMachine } from '../../authority/index.ts'
import {
  bytesSchema,
  CodedError,
  type Logger,
  type PeerId,
  type ProtocolFeature,
  type UnixMs,
} from '../../base/index.ts'
import type { RaftCore } from '../../raft/index.ts'
import { type Identity, RootKeyRequest, type SigningKey, sealRootKey } from '../identity/index.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import { peerRequest } from '../peers/request.ts'
import type { Rpc } from '../peers/rpc.ts'
import { ADMIN } from '../roles/role-table.ts'
import type { Scheduler, StopTimer, Transport } from '../transport/ports.ts'

/** Slow polling is enough: key transfers are rare, and nothing waits for them. */
const POLL_MS = 2000
const TIMEOUT_MS = 5000

const ROOT_KEY = peerRequest('identity.root-key', {
  roles: ADMIN,
  input: z.object({ recipient: bytesSchema }),
  output: z.object({ sender: bytesSchema, box: bytesSchema }),
})

interface RootKeySharingInit {
  readonly identity: Identity
  readonly transport: Transport
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly registry: Pick<MemberRegistry, 'endRootKey'>
  /** Writes the root key to disk, or deletes the key file if given `undefined`. */
  readonly keepRootKey: (rootKey: SigningKey | undefined) => Promise<void>
}

interface Mesh {
  readonly core: RaftCore
  readonly rpc: Rpc
  readonly authority: { readonly machine: AuthorityStateMachine }
  /** The authority's clock, which decides when invites expire. */
  readonly authorityNow: UnixMs
}

export class RootKeySharing {
  private readonly init: RootKeySharingInit
  private readonly mesh: Mesh
  private held: SigningKey | undefined
  private isBusy = false
  private cancel: StopTimer | undefined
  private readonly receivers = new Set<PeerId>()

  constructor(init: RootKeySharingInit, mesh: Mesh) {
    this.init = init
    this.mesh = mesh
    this.held = init.identity.rootKey
    mesh.rpc.handle(ROOT_KEY, ({ recipient }, from) => this.give(from, recipient))
  }

  /** The root key, if this node holds it. */
  get rootKey(): SigningKey | undefined {
    return this.held
  }

  /** Whether the root key is obsolete, because each machine admits others with its own key. */
  get isOver(): boolean {
    const feature: ProtocolFeature = 'own_keys'
    return this.mesh.authority.machine.features().includes(feature)
  }

  /** Whether a newly promoted voter can admit other machines. */
  canAdmit(peer: PeerId): boolean {
    return this.isOver || this.receivers.has(peer)
  }

  start(): void {
    this.poll()
    this.cancel = this.init.scheduler.every(POLL_MS, () => this.poll())
  }

  stop(): void {
    this.cancel?.()
  }

  private poll(): void {
    if (this.isOver) this.init.registry.endRootKey()
    if (this.isBusy) return
    this.isBusy = true
    const work = this.isOver ? this.forget() : this.ask()
    void work.finally(() => {
      this.isBusy = false
    })
  }

  private async forget(): Promise<void> {
    const { keepRootKey, logger } = this.init
    const { authority, authorityNow } = this.mesh
    const isAwaited = authority.machine
      .invites()
      .some(({ admits, usedBy, expiresUnixMs }) => !admits && !usedBy && expiresUnixMs > authorityNow)
    if (this.held === undefined || isAwaited) return
    try {
      await keepRootKey(undefined)
      this.held = undefined
      logger.info({}, 'the root key was deleted, because each machine admits others with its own key')
    } catch (thrown) {
      logger.warn({ err: thrown }, 'the root key could not be deleted; the next attempt follows')
    }
  }

  private give(from: PeerId, recipient: Uint8Array): ReturnType<typeof sealRootKey> {
    const { logger } = this.init
    if (this.held === undefined || this.isOver) throw new CodedError('enrol.no_root_key')
    const { configuration, configurationIndex, commitIndex } = this.mesh.core.status
    // Send the key only to a voter in a committed Raft configuration. An uncommitted one is already in effect but can be rolled back.
    if (configurationIndex > commitIndex || !configuration.voters.includes(from)) {
      logger.warn({ peer: from }, 'a node without a vote asked for the root key and was refused')
      throw new CodedError('enrol.no_root_key')
    }
    logger.info({ peer: from }, 'the root key was sent to a voter')
    this.receivers.add(from)
    return sealRootKey(this.held, recipient)
  }

  private async ask(): Promise<void> {
    const { transport, identity, logger, keepRootKey } = this.init
    const { core, rpc } = this.mesh
    const { voters, learners } = core.status.configuration
    if (this.held !== undefined || !voters.includes(transport.self)) return
    // Ask learners too: a sole voter that was just demoted still holds the key.
    for (const peer of new Set([...voters, ...learners].filter((one) => transport.isConnected(one)))) {
      const request = new RootKeyRequest()
      const body = { recipient: request.publicKey }
      try {
        const answer = await rpc.request(peer, ROOT_KEY, body, TIMEOUT_MS)
        const rootKey = request.open(answer, identity.rootPublicKey, peer)
        await keepRootKey(rootKey)
        this.held = rootKey
        logger.info({ peer }, 'this node has received the root key, so it can admit machines')
        return
      } catch (error) {
        logger.debug({ peer, err: error }, 'no root key from this voter')
      }
    }
  }
}
