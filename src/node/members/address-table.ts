/**
 * The addresses at which peers can be dialled: those they announce, else those in the roster. The table is persisted because a node that
 * was offline must find its peers again, and libp2p's peer store forgets addresses after hours. It also keeps hints for finding a peer
 * whose addresses changed while it was disconnected.
 */

import { z } from 'zod'
import { decode, encode, LIMITS, type Logger, type PeerId } from '../../base/index.ts'
import type { NodeRecord } from '../../membership/index.ts'
import { parseTcpEndpoint } from '../../net/index.ts'
import { SerialQueue } from '../../os/index.ts'
import type { MetaStore } from '../../store/index.ts'
import type { MemberRegistry } from './member-registry.ts'

const KEY = 'addresses'
const HINTS_KEY = 'address-hints'
const addressesSchema = z.array(z.string().max(LIMITS.addressBytesMax)).max(LIMITS.addressesMax).readonly()

const hintsSchema = z.object({
  /** Addresses that the peer announced earlier, newest first. Kept because a network outage may be temporary. */
  former: addressesSchema,
  /** Addresses on which the peer will listen once its owner allows its overlay networks. */
  unused: addressesSchema,
  hostname: z.string(),
})
type AddressHints = z.output<typeof hintsSchema>

const NO_HINTS: AddressHints = { former: [], unused: [], hostname: '' }

export const saveAddresses = (
  meta: MetaStore,
  known: ReadonlyMap<PeerId, readonly string[]>,
): Promise<void> => meta.put(KEY, encode(Object.fromEntries(known)))

export class AddressTable {
  private readonly meta: MetaStore
  private readonly roster: MemberRegistry
  private readonly logger: Logger
  private readonly known: Map<PeerId, readonly string[]>
  private readonly hints: Map<PeerId, AddressHints>
  private readonly listeners: (() => void)[] = []
  private readonly writes = new SerialQueue()

  constructor(init: { meta: MetaStore; roster: MemberRegistry; logger: Logger }) {
    this.meta = init.meta
    this.roster = init.roster
    this.logger = init.logger
    this.known = new Map(this.load(KEY, addressesSchema))
    this.hints = new Map(this.load(HINTS_KEY, hintsSchema))
    init.roster.onAdded(() => this.changed())
    init.roster.onGone(() => this.changed())
  }

  onChanged(listener: () => void): void {
    this.listeners.push(listener)
  }

  addressesOf(peer: PeerId): readonly string[] {
    const announced = this.known.get(peer) ?? []
    const enrolled = this.roster.list().find((entry) => entry.peer === peer)?.addresses ?? []
    return [...new Set([...announced, ...enrolled])].slice(0, LIMITS.addressesMax)
  }

  /** The peer's announced addresses. Falls back to those from its enrolment, which may be years old. */
  newestOf(peer: PeerId): readonly string[] {
    const announced = this.known.get(peer) ?? []
    return announced.length > 0 ? announced : this.addressesOf(peer)
  }

  hintsOf(peer: PeerId): AddressHints {
    return this.hints.get(peer) ?? NO_HINTS
  }

  /** Updates a peer's addresses and hints from its latest node record, and saves the table if anything changed. */
  learn(peer: PeerId, record: NodeRecord): void {
    const before = { addresses: this.known.get(peer) ?? [], hints: this.hintsOf(peer) }
    const addresses = record.addresses?.length ? [...record.addresses] : before.addresses
    const hosts = new Set(addresses.map((address) => parseTcpEndpoint(address)?.host))
    const former = [...new Set([...before.addresses, ...before.hints.former])]
      .filter((address) => !hosts.has(parseTcpEndpoint(address)?.host))
      .slice(0, LIMITS.formerAddressesMax)
    const hints = {
      former,
      unused: record.unused_addresses ?? [],
      hostname: record.capabilities.hostname ?? '',
    }
    if (JSON.stringify({ addresses, hints }) === JSON.stringify(before)) return
    this.known.set(peer, addresses)
    this.hints.set(peer, hints)
    this.changed()
    void this.writes
      .run(async () => {
        const saved = this.meta.put(HINTS_KEY, encode(Object.fromEntries(this.hints)))
        await Promise.all([saved, saveAddresses(this.meta, this.known)])
      })
      .catch((error: unknown) => this.logger.error({ err: error }, 'the address table could not be saved'))
  }

  /** Resolves when all pending writes of the address table have finished. */
  saved(): Promise<void> {
    return this.writes.settled
  }

  /** Loads a saved table. An unreadable table counts as empty, so peers are then dialled at their roster addresses. */
  private load<Row>(key: string, row: z.ZodType<Row>): [PeerId, Row][] {
    const saved = this.meta.get(key)
    if (saved === undefined) return []
    try {
      const registry = decode(z.record(z.string(), row), saved, 'address table')
      return Object.entries(registry).map(([peer, value]) => [peer as PeerId, value])
    } catch (error) {
      this.logger.error({ err: error }, 'the address table cannot be read and is replaced by an empty one')
      return []
    }
  }

  private changed(): void {
    for (const listener of this.listeners) listener()
  }
}
