/**
 * Synchronises the roster between nodes. On every new connection a node requests the entries that it lacks, and a node that learns of a
 * new machine notifies its peers at once. A node that was offline therefore catches up from any peer that it knows. Only entries from the
 * local replicated state or from enrolment are forwarded, so that unconfirmed entries do not spread (ADR 0047).
 */

import { z } from 'zod'
import { type RosterEntry, rosterEntrySchema } from '../../authority/index.ts'
import { LIMITS, type Logger, type PeerId } from '../../base/index.ts'
import { EMPTY_BODY, peerRequest } from '../peers/request.ts'
import type { Rpc } from '../peers/rpc.ts'
import { ADMIN, ALL } from '../roles/role-table.ts'
import type { Transport } from '../transport/ports.ts'
import type { MemberRegistry } from './member-registry.ts'

const TIMEOUT_MS = 5000
/** The maximum number of roster entries per message. At about 1 KiB each, this is far below the frame limit. */
const ENTRIES_MAX = 200

const idsSchema = z.array(z.string().max(LIMITS.idBytesMax)).max(LIMITS.rosterMax)
const requestSchema = z.object({
  known: idsSchema,
  /** The node id of each peer in `known`, for detecting renames. A restore needs none. */
  nodeIds: idsSchema.optional(),
  /** Also return unconfirmed entries (see `toldBy`). Used by a restore, which looks for those machines without admitting them. */
  withTold: z.boolean().optional(),
})
const entriesSchema = z.object({
  entries: z.array(rosterEntrySchema).max(ENTRIES_MAX),
  /** The responder has further entries that the requester lacks. */
  more: z.boolean(),
})

/** Returns the roster entries that the requester lacks. */
export const LIST_ROSTER_REQUEST = peerRequest('roster.list', {
  roles: ALL,
  input: requestSchema,
  output: entriesSchema,
})
const TELL_ROSTER = peerRequest('roster.tell', { roles: ADMIN, input: entriesSchema, output: EMPTY_BODY })

export class RosterExchange {
  private readonly rpc: Rpc
  private readonly transport: Transport
  private readonly registry: MemberRegistry
  private readonly logger: Logger

  constructor(init: { rpc: Rpc; transport: Transport; registry: MemberRegistry; logger: Logger }) {
    this.rpc = init.rpc
    this.transport = init.transport
    this.registry = init.registry
    this.logger = init.logger
    init.rpc.handle(LIST_ROSTER_REQUEST, ({ known, nodeIds, withTold }) => {
      const nodeIdOf = new Map(known.map((peer, at) => [peer, nodeIds?.[at]]))
      const isKnown = ({ peer }: RosterEntry): boolean => nodeIdOf.has(peer)
      const isRenamed = ({ peer, nodeId }: RosterEntry): boolean => (nodeIdOf.get(peer) ?? nodeId) !== nodeId
      const all = this.registry.list().filter(({ peer }) => withTold || this.registry.isConfirmed(peer))
      // Renamed machines come first, so that a node id is released before its new holder is added.
      const missing = [...all.filter(isRenamed), ...all.filter((entry) => !isKnown(entry))]
      return { entries: missing.slice(0, ENTRIES_MAX), more: missing.length > ENTRIES_MAX }
    })
    init.rpc.handle(TELL_ROSTER, ({ entries }, from) => void this.registry.add(entries, from))
    init.transport.onPeer(({ type, peer }) => {
      if (type === 'connected') void this.pull(peer)
    })
    init.registry.onAdded((added) => this.tell(added.filter(({ peer }) => this.registry.isConfirmed(peer))))
    // Fetch again: legitimate entries may have been dropped because an expelled machine had reported them.
    init.registry.onGone(() => {
      for (const peer of init.transport.connectedPeers()) void this.pull(peer)
    })
  }

  private async pull(peer: PeerId): Promise<void> {
    try {
      for (let more = true; more;) {
        const list = this.registry.list()
        const request = { known: list.map(({ peer }) => peer), nodeIds: list.map(({ nodeId }) => nodeId) }
        const answer = await this.rpc.request(peer, LIST_ROSTER_REQUEST, request, TIMEOUT_MS)
        this.registry.add(answer.entries, peer)
        more = answer.more && this.registry.list().length > list.length
      }
    } catch (error) {
      this.logger.debug({ peer, err: error }, 'roster not exchanged; the next connection tries again')
    }
  }

  private tell(added: readonly RosterEntry[]): void {
    if (added.length === 0) return
    const body = { entries: added.slice(0, ENTRIES_MAX), more: false }
    for (const peer of this.transport.connectedPeers()) {
      // A peer that misses the message asks for the entries at its next connection.
      this.rpc.request(peer, TELL_ROSTER, body, TIMEOUT_MS).catch((error: unknown) => {
        this.logger.debug({ peer, err: error }, 'roster update not delivered')
      })
    }
  }
}
