/**
 * Brings the same admin orders to every node. An order is sent at once to every connected peer. Nodes also compare
 * their orders at each new connection, and now and then with a random peer, so that a node that was away or on the
 * other side of a partition catches up.
 *
 *     asker                                 asked
 *       │── compare {digest} ─────────────────▶│   equal digests: nothing more to say
 *       │◀───────────────────────── {rows} ────│
 *       │── tell {what the rows lack} ────────▶│
 *       │── fetch {own rows} ─────────────────▶│   only if the rows promise updates
 *       │◀───────────────── {orders, more} ────│
 */

import { z } from 'zod'
import { bytesSchema, LIMITS, type Logger, type PeerId, parsePeerId } from '../../base/index.ts'
import {
  type AdminOrderSummary,
  type AdminOrderTable,
  isOrderField,
  ORDER_ID_BYTES,
  type SignedOrder,
  signedOrderSchema,
} from '../../membership/index.ts'
import { EMPTY_BODY, peerRequest } from '../peers/request.ts'
import type { Rpc } from '../peers/rpc.ts'
import { ALL } from '../roles/role-table.ts'
import type { Transport } from '../transport/ports.ts'

const TIMEOUT_MS = 5000

const digest = bytesSchema.refine((bytes) => bytes.length === ORDER_ID_BYTES)
const row = z
  .tuple([
    z.string().transform((text): PeerId => parsePeerId(text)),
    z.string().refine(isOrderField),
    z.number().int().nonnegative(),
    z.number().int().nonnegative(),
    digest,
  ])
  .transform(
    ([subject, field, wallMs, counter, id]): AdminOrderSummary => ({ subject, field, wallMs, counter, id }),
  )
const rows = z.array(row).max(LIMITS.ordersMax)
const orders = z.array(signedOrderSchema).max(LIMITS.ordersPerMessageMax)

const COMPARE = peerRequest('orders.compare', {
  roles: ALL,
  input: z.object({ digest }),
  // `rows` is absent when the digests match.
  output: z.object({ rows: rows.optional() }),
})
const FETCH = peerRequest('orders.fetch', {
  roles: ALL,
  input: z.object({ rows }),
  // `more`: the responder has further orders that the requester lacks.
  output: z.object({ orders, more: z.boolean() }),
})
/** `fresh` is true when the issuer sends a new order, and false during reconciliation. */
const TELL = peerRequest('orders.tell', {
  roles: ALL,
  input: z.object({ orders, fresh: z.boolean() }),
  output: EMPTY_BODY,
})

interface OrdersExchangeInit {
  readonly rpc: Rpc
  readonly transport: Transport
  readonly logger: Logger
  readonly registry: AdminOrderTable
  /** Validates and stores a peer's orders. @returns how many of them were new. */
  readonly take: (from: PeerId, orders: readonly SignedOrder[], how: 'fresh' | 'exchanged') => number
}

export class AdminOrderSync {
  private readonly init: OrdersExchangeInit
  private readonly meeting = new Set<PeerId>()

  constructor(init: OrdersExchangeInit) {
    const { rpc, transport, registry, take } = init
    this.init = init
    rpc.handle(COMPARE, (theirs) =>
      Buffer.compare(theirs.digest, registry.digest()) === 0 ? {} : { rows: packed(registry.rows()) },
    )
    rpc.handle(FETCH, (theirs) => {
      const lacking = registry.lackedBy(theirs.rows)
      const part = lacking.slice(0, LIMITS.ordersPerMessageMax).map(({ signed }) => signed)
      return { orders: part, more: lacking.length > part.length }
    })
    rpc.handle(TELL, (told, from) => void take(from, told.orders, told.fresh ? 'fresh' : 'exchanged'))
    transport.onPeer(({ type, peer }) => {
      if (type === 'connected') void this.meet(peer)
    })
  }

  /** Reconciles orders with the peer. Never throws: after a failure, a later reconciliation catches up. */
  async meet(peer: PeerId): Promise<void> {
    if (this.meeting.has(peer)) return
    this.meeting.add(peer)
    try {
      await this.reconcile(peer)
    } catch (error) {
      this.init.logger.debug({ peer, err: error }, 'admin orders not compared; the next meeting tries again')
    } finally {
      this.meeting.delete(peer)
    }
  }

  /**
   * Sends the order to every connected peer; resolves when each has answered or failed. A peer that misses it catches up by
   * reconciliation.
   * @param onTaken called with each peer that has answered.
   */
  async tell(signed: SignedOrder, onTaken: (peer: PeerId) => void): Promise<void> {
    const told = this.init.transport.connectedPeers().map((peer) =>
      this.send(peer, [signed], true).then(
        () => onTaken(peer),
        (error: unknown) => this.init.logger.debug({ peer, err: error }, 'admin order not delivered'),
      ),
    )
    await Promise.all(told)
  }

  private async reconcile(peer: PeerId): Promise<void> {
    const { rpc, registry, take } = this.init
    const { rows: theirs } = await rpc.request(peer, COMPARE, { digest: registry.digest() }, TIMEOUT_MS)
    if (theirs === undefined) return
    const lacking = registry.lackedBy(theirs).map(({ signed }) => signed)
    for (let at = 0; at < lacking.length; at += LIMITS.ordersPerMessageMax)
      await this.send(peer, lacking.slice(at, at + LIMITS.ordersPerMessageMax), false)
    for (let more = registry.lacksSomeOf(theirs); more;) {
      const answer = await rpc.request(peer, FETCH, { rows: packed(registry.rows()) }, TIMEOUT_MS)
      // Stop when no order was accepted, or the same rejected orders would be fetched forever.
      more = take(peer, answer.orders, 'exchanged') > 0 && answer.more
    }
  }

  private async send(peer: PeerId, some: readonly SignedOrder[], fresh: boolean): Promise<void> {
    await this.init.rpc.request(peer, TELL, { orders: some, fresh }, TIMEOUT_MS)
  }
}

const packed = (list: readonly AdminOrderSummary[]): readonly z.input<typeof row>[] =>
  list.map(({ subject, field, wallMs, counter, id }) => [subject, field, wallMs, counter, id])
