import type { Logger, PeerId, UnixMs } from '../../base/index.ts'
import type { MetaStore } from '../../store/index.ts'
import type { AuthorityClient } from '../authority/authority-client.ts'
import type { AuthorityDriver } from '../authority/authority-driver.ts'
import { ExpulsionDuties } from '../joining/expulsion-duties.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import type { OrdersDriver } from '../members/orders-driver.ts'
import type { Scheduler, Transport } from '../transport/ports.ts'
import type { Worker } from '../worker/worker.ts'

/** For how long a machine that leaves by itself can still hear that the others know it. */
export const GOODBYE_MS = 500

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

/** Carries out at this node what follows when machines do not belong to the mesh any more. */
export function followExpulsions(
  { transport, scheduler, registry, logger, stores }: EffectsInit,
  node: Parts,
): ExpulsionDuties {
  const { client, worker, orders } = node
  const { machine } = node.authority
  const duties = new ExpulsionDuties({
    self: transport.self,
    machine,
    client,
    isOut: orders.isOut,
    now: () => node.authorityNow,
    meta: stores.meta,
    logger: logger.child({ room: 'orders' }),
  })
  const part = (peer: PeerId): void => {
    if (orders.hasLeft(peer)) scheduler.after(GOODBYE_MS, () => transport.hangUp(peer))
    else transport.hangUp(peer)
    worker.submitterExpelled(peer)
  }
  registry.onGone((gone) => {
    gone.forEach(part)
    duties.heard()
    // An expelled machine may have been the last one to tell of a machine that the replicated state has, too.
    registry.add(machine.roster())
  })
  registry.add(machine.roster())
  return duties
}
