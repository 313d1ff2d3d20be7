import type { MetaStore } from '../../store/index.ts'
import type { Identity } from '../identity/index.ts'
import { orderKeysOf } from '../identity/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { LegacySubjects } from './legacy-subjects.ts'
import type { OrderKeys } from './order-judge.ts'
import type { OrdersDriverInit } from './orders-driver.ts'
import { OrdersDriver } from './orders-driver.ts'
import { loadOrders, saveOrders } from './orders-store.ts'
import type { RosterBook } from './roster-book.ts'

/** Creates the driver from the parts of a node. */
export function createOrders(
  init: Omit<OrdersDriverInit, 'scopeId' | 'keys' | 'roster' | 'legacy' | 'rpc' | 'saved' | 'save'> & {
    readonly identity: Pick<Identity, 'scopeId' | 'key'>
    readonly book: RosterBook
    readonly stores: { readonly meta: MetaStore }
    readonly orderKeys?: OrderKeys
  },
  rpc: Rpc,
  legacy: LegacySubjects,
): OrdersDriver {
  const { identity, book, stores, logger } = init
  return new OrdersDriver({
    ...init,
    scopeId: identity.scopeId,
    keys: init.orderKeys ?? orderKeysOf(identity.key),
    roster: book,
    legacy,
    rpc,
    random: init.random.fork(),
    logger: logger.child({ room: 'orders' }),
    saved: loadOrders(stores.meta, logger),
    save: (orders) => saveOrders(stores.meta, orders),
  })
}
