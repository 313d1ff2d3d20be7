import type { Logger, PeerId, UnixMs } from '../../base/index.ts'
import type { MetaStore } from '../../store/index.ts'
import type { AuthorityClient } from '../authority/authority-client.ts'
import type { AuthorityDriver } from '../authority/authority-driver.ts'
import { ExpulsionEnforcer } from '../joining/expulsion-duties.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import type { OrdersDriver } from '../members/orders-driver.ts'
import type { Scheduler, Transport } from '../transport/ports.ts'
import type { Worker } from '../worker/worker.ts'

/** How long connections to a voluntarily leaving machine stay open, so that it can receive its peers' confirmations. */
export const LEAVE_GRACE_MS = 500

interface EffectsInit {
  readonly transport: Transport
  readonly scheduler: Scheduler
  readonly registry: MemberRegistry
  readonly logger: Logger
  readonly stores: { readonly meta: MetaStore }
}

interface Parts {
  readonly authorityNow: UnixMs
  readonly authority: AuthorityDriver
  readonly client: AuthorityClient
  readonly worker: Worker
  readonly orders: OrdersDriver
}

/** Applies the local consequences when machines are removed from the mesh. */
export function startExpulsionHandling(
  { transport, scheduler, registry, logger, stores }: EffectsInit,
  node: Parts,
): ExpulsionEnforcer {
  const { client, worker, orders } = node
  const { machine } = node.authority
  const duties = new ExpulsionEnforcer({
    self: transport.self,
    machine,
    client,
    isOut: orders.isOut,
    now: () => node.authorityNow,
    meta: stores.meta,
    logger: logger.child({ room: 'orders' }),
  })
  const part = (peer: PeerId): void => {
    if (orders.hasLeft(peer)) scheduler.after(LEAVE_GRACE_MS, () => transport.hangUp(peer))
    else transport.hangUp(peer)
    worker.submitterExpelled(peer)
  }
  registry.onGone((gone) => {
    gone.forEach(part)
    duties.heard()
    // Re-add the replicated roster: valid entries may have been dropped because the expelled machine was the last to report them.
    registry.add(machine.roster())
  })
  registry.add(machine.roster())
  return duties
}
