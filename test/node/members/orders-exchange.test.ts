import { describe, expect, it } from 'vitest'
import { AuthorityStateMachine, type RosterEntry } from '../../../src/authority/index.ts'
import {
  bootMs,
  LIMITS,
  logIndex,
  type PeerId,
  Random,
  type ScopeId,
  silentLogger,
  unixMs,
} from '../../../src/base/index.ts'
import { AdminOrderTable, decodeAdminOrder, type SignedOrder } from '../../../src/membership/index.ts'
import { LegacyOrderSubjects } from '../../../src/node/members/legacy-subjects.ts'
import { MemberRegistry } from '../../../src/node/members/member-registry.ts'
import { OrdersDriver } from '../../../src/node/members/orders-driver.ts'
import { AdminOrderSync } from '../../../src/node/members/orders-exchange.ts'
import { ALLOW_ALL_ROLE_GUARD } from '../../../src/node/roles/role-checker.ts'
import { NOW, order } from '../../membership/order-support.ts'
import { peer } from '../../membership/support.ts'
import { standInKeys } from '../support/order-keys.ts'
import { B, pair } from '../support/rpc-pair.ts'

const LETTERS = 'abcdefghijkmnopqrstuvwxyz'

/** One order for each of `count` nodes. */
const orders = (count: number) =>
  Array.from({ length: count }, (_, at) =>
    order({ subject: peer([625, 25, 1].map((size) => LETTERS[Math.floor(at / size) % 25]).join('')) }),
  )

/** Two order tables that are compared over a connection. */
function registries() {
  const line = pair()
  const [left, right] = [new AdminOrderTable(), new AdminOrderTable()]
  const takeInto = (registry: AdminOrderTable) => (_: PeerId, some: readonly SignedOrder[]) =>
    some.filter((signed) => registry.merge(decodeAdminOrder(signed)) === 'new').length
  const take = { left: takeInto(left), right: takeInto(right) }
  const ours = new AdminOrderSync({
    rpc: line.asking,
    transport: line.left,
    logger: silentLogger,
    registry: left,
    take: (from, some) => take.left(from, some),
  })
  new AdminOrderSync({
    rpc: line.serving,
    transport: line.right,
    logger: silentLogger,
    registry: right,
    take: (from, some) => take.right(from, some),
  })
  return { ...line, registries: { left, right }, take, meet: () => ours.meet(B) }
}

describe('two nodes that meet', () => {
  it('with the same orders: one question, and nothing more', async () => {
    const { left, registries: both, meet } = registries()
    for (const one of orders(20)) for (const registry of [both.left, both.right]) registry.merge(one)
    await meet()
    expect(left.sent).toHaveLength(1)
  })

  it('each comes to hold what the other has, in several messages when there is much', async () => {
    const { left, registries: both, meet } = registries()
    const all = orders(4 * LIMITS.ordersPerMessageMax + 2)
    for (const [at, one] of all.entries()) (at % 2 === 0 ? both.left : both.right).merge(one)
    await meet()
    expect(both.left.digest()).toEqual(both.right.digest())
    expect(both.left.list()).toHaveLength(all.length)
    // One comparison, and three messages with new orders in each direction.
    expect(left.sent).toHaveLength(7)
  })

  it('what is refused is not asked for again in the same meeting', async () => {
    const { left, registries: both, take, meet } = registries()
    for (const one of orders(LIMITS.ordersPerMessageMax + 1)) both.right.merge(one)
    take.left = () => 0
    await meet()
    expect(left.sent).toHaveLength(2)
  })

  it('a peer that knows no orders, or goes away, is nothing to stumble over', async () => {
    const { asking, left } = pair()
    const exchange = new AdminOrderSync({
      rpc: asking,
      transport: left,
      logger: silentLogger,
      registry: new AdminOrderTable(),
      take: () => 0,
    })
    await exchange.meet(B)
    left.answer = 'disconnected'
    await exchange.meet(B)
    expect(left.sent).toHaveLength(1)
  })
})

describe('roster and orders on their way at the same time', () => {
  it('an order about somebody unknown is no offence, and is taken as soon as the roster tells who it is', async () => {
    const [A, B, C] = [peer('a'), peer('b'), peer('c')]
    const line = pair(A, B)
    const saved: number[] = []
    const driver = (self: PeerId, rpc: typeof line.asking, known: readonly PeerId[]) => {
      const roster = new MemberRegistry({
        verify: () => ({ role: 'admin' }),
        save: () => Promise.resolve(),
        logger: silentLogger,
      })
      roster.add(known.map(entryOf))
      const orders = new OrdersDriver({
        scopeId: 'scope' as ScopeId,
        keys: standInKeys(self),
        roster,
        rights: ALLOW_ALL_ROLE_GUARD,
        rpc,
        transport: self === A ? line.left : line.right,
        clock: { now: () => bootMs(0), wall: () => unixMs(NOW) },
        clocks: { here: (_, time) => time },
        scheduler: line.scheduler,
        random: new Random(1),
        logger: silentLogger,
        events: { record: () => undefined },
        saved: [],
        escaped: { list: () => [], add: () => undefined, remove: () => undefined },
        legacy: new LegacyOrderSubjects(
          new AuthorityStateMachine({ appliedIndex: logIndex(0), records: new Map() }),
        ),
        save: async (all) => {
          saved.push(all.length)
        },
        fatal: (error) => expect.unreachable(error.message),
      })
      return { roster, orders }
    }
    const asking = driver(A, line.asking, [A, B])
    const telling = driver(B, line.serving, [A, B, C])
    await telling.orders.give({ subject: C, field: 'quarantine', on: true, reason: undefined })
    await expect.poll(() => line.left.sent.length).toBeGreaterThan(0)
    expect(asking.orders.list()).toEqual([])
    for (const why of ['forged', 'not_admin', 'malformed'] as const)
      expect(asking.orders.refused(why)).toBe(0)

    asking.roster.add([entryOf(C)])
    await expect.poll(() => asking.orders.adminState(C).isQuarantined).toBe(true)
    await asking.orders.saved()
    expect(saved).toEqual([1, 1])
  })
})

const entryOf = (member: PeerId): RosterEntry => ({
  peer: member,
  nodeId: `node-${member.charAt(8)}`,
  statement: new Uint8Array(1),
  signature: new Uint8Array(1),
  addresses: [],
})
