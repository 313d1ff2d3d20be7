/**
 * Where peers can be dialled: the addresses that they announce themselves, else those of the roster. The book is on
 * disk, because a node that was away must find its peers again, and libp2p's own peer store forgets addresses after
 * hours.
 */
import { z } from 'zod'
import { decode, encode, LIMITS, type Logger, type PeerId } from '../../base/index.ts'
import type { NodeRecord } from '../../membership/index.ts'
import type { MetaStore } from '../../store/index.ts'
import type { RosterBook } from './roster-book.ts'

const KEY = 'addresses'
const bookSchema = z.record(
  z.string(),
  z.array(z.string().max(LIMITS.addressBytesMax)).max(LIMITS.addressesMax),
)

export const saveAddresses = (
  meta: MetaStore,
  known: ReadonlyMap<PeerId, readonly string[]>,
): Promise<void> => meta.put(KEY, encode(Object.fromEntries(known)))

export class AddressBook {
  private readonly meta: MetaStore
  private readonly roster: RosterBook
  private readonly logger: Logger
  private readonly known: Map<PeerId, readonly string[]>
  private readonly listeners: (() => void)[] = []
  private saving: Promise<void> = Promise.resolve()

  constructor(init: { meta: MetaStore; roster: RosterBook; logger: Logger }) {
    this.meta = init.meta
    this.roster = init.roster
    this.logger = init.logger
    this.known = new Map(this.load())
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

  /** The addresses in a member's newest record replace its earlier ones. */
  learn(peer: PeerId, record: NodeRecord): void {
    const addresses = record.addresses ?? []
    const before = this.known.get(peer) ?? []
    if (addresses.length === 0 || addresses.join() === before.join()) return
    this.known.set(peer, [...addresses])
    this.changed()
    this.saving = this.saving
      .then(() => saveAddresses(this.meta, this.known))
      .catch((error: unknown) => this.logger.error({ err: error }, 'the address book could not be saved'))
  }

  /** Resolves when everything learnt so far is on disk. */
  saved(): Promise<void> {
    return this.saving
  }

  /** If the stored book cannot be read, peers are dialled at the addresses of the roster. */
  private load(): [PeerId, readonly string[]][] {
    const saved = this.meta.get(KEY)
    if (saved === undefined) return []
    try {
      const book = decode(bookSchema, saved, 'address book')
      return Object.entries(book).map(([peer, addresses]) => [peer as PeerId, addresses])
    } catch (error) {
      this.logger.error({ err: error }, 'the address book cannot be read and is replaced by an empty one')
      return []
    }
  }

  private changed(): void {
    for (const listener of this.listeners) listener()
  }
}
