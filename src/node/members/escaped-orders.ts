/** The quarantines and retirements that their own subject has ended. Each is a problem until an admin gives a new order (ADR 0136). */

import { z } from 'zod'
import { type Clock, encode, LIMITS, type Logger, parsePeerId } from '../../base/index.ts'
import { STOPPING_FIELDS } from '../../membership/index.ts'
import { loadSavedItems, type MetaStore } from '../../store/index.ts'

const KEY = 'escaped-orders'

const escapeSchema = z.object({
  subject: z.string().transform((text) => parsePeerId(text)),
  node: z.string(),
  field: z.enum(STOPPING_FIELDS),
  /** `lifted`: a machine has replaced this node's order with one of its own. `left`: a legacy client has left the mesh. */
  how: z.enum(['lifted', 'left']),
  atUnixMs: z.number(),
})
export type EscapedOrder = Readonly<z.output<typeof escapeSchema>>

export class EscapedOrders {
  private readonly meta: MetaStore
  private readonly clock: Clock
  private all: readonly EscapedOrder[]
  private saved: readonly EscapedOrder[]

  constructor(meta: MetaStore, clock: Clock, logger: Logger) {
    this.meta = meta
    this.clock = clock
    this.all = this.saved = loadSavedItems(meta, KEY, escapeSchema, 'escaped order', logger)
  }

  list(): readonly EscapedOrder[] {
    const since = this.clock.wall() - LIMITS.leftClientOrderMsMax
    return this.all.filter(({ how, atUnixMs }) => how === 'lifted' || atUnixMs > since)
  }

  add(escaped: Omit<EscapedOrder, 'atUnixMs'>): void {
    this.remove(escaped.node, escaped.field)
    const all = [...this.all, { ...escaped, atUnixMs: this.clock.wall() }]
    const { lifted = [], left = [] } = Object.groupBy(all, ({ how }) => how)
    // The roster bounds the first kind, but clients can come under ever new names.
    this.all = [...lifted, ...left.slice(-LIMITS.legacyNodesMax)]
  }

  remove(node: string | undefined, field: string): void {
    const rest = this.all.filter((one) => one.node !== node || one.field !== field)
    if (rest.length < this.all.length) this.all = rest
  }

  /** @throws CodedError `store.write_failed` */
  async save(): Promise<void> {
    const { all } = this
    if (all === this.saved) return
    await this.meta.put(KEY, encode([...all]))
    this.saved = all
  }
}
