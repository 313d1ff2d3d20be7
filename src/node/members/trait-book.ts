/** The labels and fleet role that each machine had last. They are on disk, because a machine is replaced when it is gone. */
import { z } from 'zod'
import { CodedError, encode, type Logger, type PeerId, present, type Role } from '../../base/index.ts'
import { nameAmong } from '../../base/values/index.ts'
import type { NodeRecord } from '../../membership/index.ts'
import { type MetaStore, savedItems } from '../../store/index.ts'
import { type Traits, traitsSchema } from '../identity/index.ts'
import type { RosterBook } from './roster-book.ts'

const KEY = 'traits'

export class TraitBook {
  private readonly meta: MetaStore
  private readonly roster: RosterBook
  private readonly logger: Logger
  /** At most one for each entry of the roster. */
  private readonly known: Map<string, Traits>

  constructor(meta: MetaStore, roster: RosterBook, logger: Logger) {
    this.meta = meta
    this.roster = roster
    this.logger = logger
    const saved = savedItems(meta, KEY, z.tuple([z.string(), traitsSchema]), 'labels of a machine', logger)
    this.known = new Map(saved.filter(([peer]) => roster.isKnown(peer as PeerId)))
  }

  learn(peer: PeerId, { capabilities, fleet_role: fleetRole }: NodeRecord): void {
    const { data } = traitsSchema.safeParse({
      labels: capabilities.labels ?? [],
      fleetRole: fleetRole ?? undefined,
    })
    if (data === undefined || JSON.stringify(data) === JSON.stringify(this.known.get(peer))) return
    this.known.set(peer, data)
    this.meta
      .put(KEY, encode([...this.known]))
      .catch((error: unknown) =>
        this.logger.warn({ err: error }, 'the labels of the machines could not be saved'),
      )
  }

  /** Also for machines that have left or were expelled. @throws CodedError `input.invalid`, `enrol.never_seen` */
  of(typed: string): { readonly role: Role; readonly traits: Traits } {
    const all = this.roster.everyone()
    const names = all.map(({ nodeId }) => nodeId)
    const name = nameAmong(typed, names)
    const entry = all.find(({ nodeId }) => nodeId === name)
    if (entry === undefined)
      throw new CodedError('input.invalid', {
        field: '--like',
        got: typed,
        accepts: `one of ${names.join(', ')}`,
      })
    const traits = this.known.get(entry.peer)
    if (traits === undefined) throw new CodedError('enrol.never_seen', { node: entry.nodeId })
    return { role: present(this.roster.roleOf(entry.peer), 'the role of a known machine'), traits }
  }
}
