/**
 * The admin orders in force, one for each node and field. This is a last-writer-wins map (Shapiro et al., 2011, §3.2.1) under the total
 * order of `compareOrders`. Tables that have received the same orders are equal, whatever the sequence. So anti-entropy only has to find
 * the orders that the other side lacks, and may resend them.
 *
 * An order that lifts another one is kept as long as the node belongs to the mesh. Otherwise a machine that was offline would bring the
 * old order back. There are at most four orders per machine of the roster and few expulsions, so none is ever dropped.
 *
 * Expulsions are kept per issuer, because all of them together decide who belongs to the mesh. All other orders issued by an expelled
 * machine are removed, and not accepted again. An earlier order that one of them had replaced is restored by the next sync with a table
 * that still has it.
 */
import { findFirstDifference, LIMITS, type PeerId, type UnixMs } from '../base/index.ts'
import type { AdminState } from './admin-state.ts'
import { type Expulsion, type ExpulsionVerdict, resolveExpelledPeers } from './expulsions.ts'
import { compareHybridTimes, HybridClock, type HybridTime } from './hybrid-clock.ts'
import {
  clientNameOf,
  compareOrders,
  type DecodedAdminOrder,
  ORDER_FIELDS,
  ORDER_ID_BYTES,
  type OrderField,
  type OrderStatement,
  orderId,
} from './order.ts'

/**
 * - `new`: the order is in force now.
 * - `known`: it was in force already.
 * - `outranked`: another order of the same time is stricter, or the issuer is expelled.
 * - `older`: a later order is in force, so the merged order is stale.
 * - `full`: the table has `LIMITS.ordersMax` orders, which cannot happen while all subjects are in the roster.
 */
type Merged = 'new' | 'known' | 'outranked' | 'older' | 'full'

/** A summary of one active admin order. Nodes exchange these rows to find out which orders the other side lacks. */
export interface AdminOrderSummary extends HybridTime {
  readonly subject: PeerId
  readonly field: OrderField
  /** See `orderId`. */
  readonly id: Uint8Array
}

/** Converts `time` of the issuer's clock to this node's clock. */
type TimeHere = (issuer: PeerId, time: UnixMs) => UnixMs

export class AdminOrderTable {
  private readonly clock = new HybridClock()
  private readonly held = new Map<string, DecodedAdminOrder>()
  private readonly here: TimeHere
  private readonly self: PeerId | undefined
  private readonly isKnown: (peer: PeerId) => boolean
  private readonly nameOfClient: (peer: PeerId) => string | undefined
  private verdict: ExpulsionVerdict = resolveExpelledPeers([])

  /**
   * @param here converts an issuer's time to this node's clock; by default unchanged.
   * @param self this node. Expulsions that it issued always count in this table.
   * @param isKnown whether a machine is in the roster. Once it is removed, its orders no longer count.
   * @param nameOfClient the name of a legacy client that is in the mesh.
   */
  constructor(
    here: TimeHere = (_, time) => time,
    self?: PeerId,
    isKnown: (peer: PeerId) => boolean = () => true,
    nameOfClient: (peer: PeerId) => string | undefined = () => undefined,
  ) {
    this.nameOfClient = nameOfClient
    this.here = here
    this.self = self
    this.isKnown = isKnown
  }

  /** A time for a new order, later than every order that was ever merged here. */
  nextTime(wallMs: number): HybridTime {
    return this.clock.next(wallMs)
  }

  /** Whether the table already contains exactly this order. A cheap check for skipping duplicates. */
  holds({ says, signed }: DecodedAdminOrder): boolean {
    const held = this.held.get(keyOf(says))
    return held !== undefined && isSame(orderId(held.signed), orderId(signed))
  }

  /** Merges an admin order into the table. The caller must have validated the order. */
  merge(order: DecodedAdminOrder): Merged {
    this.clock.observe(order.says)
    const isExpulsion = order.says.field === 'expel'
    if (!isExpulsion && !this.mayOrder(order.says.issuer)) return 'outranked'
    const key = keyOf(order.says)
    const held = this.held.get(key)
    if (held === undefined && this.held.size >= LIMITS.ordersMax) return 'full'
    const rank = held === undefined ? 1 : compareOrders(order, held)
    if (rank > 0) {
      this.held.set(key, order)
      if (isExpulsion) this.judge()
      return 'new'
    }
    if (rank === 0) return 'known'
    return held !== undefined && compareHybridTimes(order.says, held.says) === 0 ? 'outranked' : 'older'
  }

  list(): readonly DecodedAdminOrder[] {
    return [...this.held.values()]
  }

  /** Removes an order about a node that has left the mesh. The caller must keep a later sync from bringing it back. */
  forget({ says }: DecodedAdminOrder): void {
    this.held.delete(keyOf(says))
  }

  /** The newest order that stays with the name of a legacy client. */
  findNamed(name: string, field: OrderField): DecodedAdminOrder | undefined {
    return this.list()
      .filter(({ says }) => says.field === field && clientNameOf(says) === name)
      .sort(compareOrders)
      .at(-1)
  }

  /** Whether the machine is expelled, as this node sees it. */
  isOut(peer: PeerId): boolean {
    return this.verdict.out.has(peer)
  }

  /** All expelled machines, as this node sees them. */
  get out(): ReadonlySet<PeerId> {
    return this.verdict.out
  }

  /** All expulsions issued by machines in the roster, including those without effect because their issuer is expelled. */
  expulsions(): readonly Expulsion[] {
    return this.list().flatMap(({ says }) =>
      says.field === 'expel' && this.isKnown(says.issuer) ? [says] : [],
    )
  }

  /** @param now the wall-clock time, used to expire maintenance orders. */
  adminState(subject: PeerId, now: UnixMs): AdminState {
    // Fast path: most meshes have no orders, and this runs for every lease request.
    if (this.held.size === 0) return FREE
    const [quarantine, maintenance, retire] = ORDER_FIELDS.map((field) => this.says(subject, field))
    const isUnderWay = maintenance?.field === 'maintenance' && maintenance.on
    return {
      isQuarantined: quarantine?.on === true,
      // An expelled machine has all the restrictions of a retired one.
      isRetired: retire?.on === true || this.isOut(subject),
      ...(this.says(subject, 'freeze')?.on === true && { hasFreezeOrder: true }),
      maintenance:
        isUnderWay && now < (maintenance.untilUnixMs ?? Number.POSITIVE_INFINITY) ? maintenance : undefined,
    }
  }

  /** A hash of all orders in the table. It does not depend on the sequence in which they were merged. */
  digest(): Uint8Array {
    const digest = new Uint8Array(ORDER_ID_BYTES)
    for (const { signed } of this.held.values())
      for (const [at, byte] of orderId(signed).entries()) digest[at] = (digest[at] ?? 0) ^ byte
    return digest
  }

  rows(): readonly AdminOrderSummary[] {
    return this.list().map(rowOf)
  }

  /** The local orders that a peer with these `rows` is missing. Orders with equal timestamps are included, because only the peer's merge can break the tie. */
  lackedBy(rows: readonly AdminOrderSummary[]): readonly DecodedAdminOrder[] {
    const isMissing = missingFrom(rows)
    return this.list().filter((order) => isMissing(rowOf(order)))
  }

  /** Whether a table with these rows may have an order that the local table lacks. */
  lacksSomeOf(rows: readonly AdminOrderSummary[]): boolean {
    return rows.some(missingFrom(this.rows()))
  }

  /** Recomputes which machines are expelled. Call it when the roster has changed. @returns whether the result changed. */
  judge(): boolean {
    const before = this.verdict.out
    this.verdict = resolveExpelledPeers(this.expulsions(), this.self)
    for (const [key, { says }] of this.held)
      if (says.field !== 'expel' && !this.mayOrder(says.issuer)) this.held.delete(key)
    const { out } = this.verdict
    return out.size !== before.size || [...out].some((peer) => !before.has(peer))
  }

  private mayOrder(issuer: PeerId): boolean {
    return this.isKnown(issuer) && !this.isOut(issuer)
  }

  /** The latest order for this machine and field, even one with `on: false`. Its maintenance deadlines are converted to this node's clock. */
  says(subject: PeerId, field: OrderField): OrderStatement | undefined {
    const name = this.nameOfClient(subject)
    const own = this.held.get(keyOf({ subject, field }))
    const named = name === undefined ? undefined : this.findNamed(name, field)
    const says = (own && named && compareOrders(named, own) > 0 ? named : (own ?? named))?.says
    if (says?.field !== 'maintenance') return says
    const { issuer, untilUnixMs: until, drainDeadlineUnixMs: deadline } = says
    return {
      ...says,
      untilUnixMs: until && this.here(issuer, until),
      drainDeadlineUnixMs: deadline && this.here(issuer, deadline),
    }
  }
}

function rowOf({ says: { subject, field, wallMs, counter }, signed }: DecodedAdminOrder): AdminOrderSummary {
  return { subject, field, wallMs, counter, id: orderId(signed) }
}

/** Returns a predicate that is true for an order if `rows` contains neither that order nor a later replacement. */
function missingFrom(rows: readonly AdminOrderSummary[]): (row: AdminOrderSummary) => boolean {
  const byKey = new Map(rows.map((row) => [rowKeyOf(row), row]))
  return (row) => {
    const held = byKey.get(rowKeyOf(row))
    return held === undefined || (!isSame(held.id, row.id) && compareHybridTimes(row, held) >= 0)
  }
}

const FREE: AdminState = { isQuarantined: false, isRetired: false, maintenance: undefined }

type About = Pick<AdminOrderSummary, 'subject' | 'field'> & { readonly issuer?: PeerId }

const keyOf = ({ subject, field, issuer }: About): string =>
  field === 'expel' ? `${subject}/${field}/${issuer}` : `${subject}/${field}`

/** The key for matching rows. Expulsions are stored per issuer, which a row lacks, so the order id stands in: an issuer expels a machine only once. */
const rowKeyOf = ({ subject, field, id }: AdminOrderSummary): string =>
  field === 'expel' ? `${subject}/${field}/${id.join('.')}` : `${subject}/${field}`

const isSame = (left: Uint8Array, right: Uint8Array): boolean =>
  findFirstDifference(left, right) === undefined
