import { encode, type Logger } from '../../base/index.ts'
import { type SignedOrder, signedOrderSchema } from '../../membership/index.ts'
import { loadSavedItems, type MetaStore } from '../../store/index.ts'
import { createOrderSigner, type Identity } from '../identity/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import { EscapedOrders } from './escaped-orders.ts'
import type { LegacyOrderSubjects } from './legacy-subjects.ts'
import type { MemberRegistry } from './member-registry.ts'
import type { AdminOrderSigner } from './order-judge.ts'
import { OrdersDriver, type OrdersDriverInit } from './orders-driver.ts'

/** Creates the driver of admin orders, and connects it to the node's store and signing key. */
export function createOrdersDriver(
  init: Omit<
    OrdersDriverInit,
    'scopeId' | 'keys' | 'roster' | 'legacy' | 'rpc' | 'saved' | 'save' | 'escaped'
  > & {
    readonly identity: Pick<Identity, 'scopeId' | 'key'>
    readonly registry: MemberRegistry
    readonly stores: { readonly meta: MetaStore }
    readonly orderKeys?: AdminOrderSigner
  },
  rpc: Rpc,
  legacy: LegacyOrderSubjects,
): OrdersDriver {
  const { identity, registry, stores, logger } = init
  const escaped = new EscapedOrders(stores.meta, init.clock, logger)
  return new OrdersDriver({
    ...init,
    scopeId: identity.scopeId,
    keys: init.orderKeys ?? createOrderSigner(identity.key),
    roster: registry,
    legacy,
    rpc,
    random: init.random.fork(),
    logger: logger.child({ room: 'orders' }),
    saved: loadOrders(stores.meta, logger),
    escaped,
    save: async (orders) => {
      await Promise.all([escaped.save(), saveOrders(stores.meta, orders)])
    },
  })
}

const KEY = 'orders'

/** The admin orders that were in force at shutdown. The node obeys them even before it has reached a peer. */
export const loadOrders = (meta: MetaStore, logger: Logger): readonly SignedOrder[] =>
  loadSavedItems(meta, KEY, signedOrderSchema, 'admin order', logger)

/** Saves all admin orders under one store key, since they are few and change only on a user's command. @throws CodedError `store.write_failed` */
export async function saveOrders(meta: MetaStore, orders: readonly SignedOrder[]): Promise<void> {
  await meta.put(KEY, encode([...orders]))
}
