/**
 * Propagates the order that switches remote work on or off across the mesh. It needs no leader: every admin sends its newest known order
 * to each peer that connects. The connection authenticates the sender, and only admins may send the order.
 */

import { type Clock, isNetworkError, type PeerId, toCodedError } from '../../base/index.ts'
import type { SwitchesView } from '../control/views/switch-view.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import { peerRequest } from '../peers/request.ts'
import type { Rpc } from '../peers/rpc.ts'
import { ADMIN } from '../roles/role-table.ts'
import type { Transport } from '../transport/ports.ts'
import { type SwitchOrder, switchOrderSchema } from './switches.ts'

/** A machine that does not answer within this time is reported as `away`, but still applies the order on receipt. */
const TIMEOUT_MS = 5000

/** Sends a mesh-wide switch order to a peer, which responds with the newest order that it knows. */
export const SWITCH_ORDER_REQUEST = peerRequest('switch.order', {
  roles: ADMIN,
  input: switchOrderSchema,
  output: switchOrderSchema,
})

type Told = NonNullable<SwitchesView['told']>
type Answer = Omit<Told['machines'][number], 'node'> & {
  readonly obeyedAt?: number
  readonly newerSerial?: number
}

export interface SwitchOrderSyncInit {
  readonly rpc: Pick<Rpc, 'handle' | 'request'>
  readonly transport: Pick<Transport, 'self' | 'onPeer' | 'connectedPeers'>
  readonly registry: Pick<MemberRegistry, 'list' | 'isAdmin'>
  readonly clock: Clock
  readonly known: () => SwitchOrder | undefined
  /** Applies the order. `known()` must return it as soon as this call is made. @throws CodedError when the order cannot be saved. */
  readonly obey: (order: SwitchOrder) => Promise<void>
}

export class SwitchOrderSync {
  private readonly init: SwitchOrderSyncInit

  constructor(init: SwitchOrderSyncInit) {
    this.init = init
    init.rpc.handle(SWITCH_ORDER_REQUEST, async (order) => {
      if (isNewer(order, init.known()))
        await init.obey(order).finally(() => this.passOn(init.transport.connectedPeers()))
      return init.known() ?? order
    })
    init.transport.onPeer(({ type, peer }) => {
      if (type === 'connected') this.passOn([peer])
    })
  }

  /** Issues an order. Resolves when every machine has answered, failed or timed out. */
  async give(wish: Omit<SwitchOrder, 'serial'>): Promise<Told> {
    const { clock } = this.init
    const from = clock.now()
    const first = await this.round(wish, 0)
    // Another admin may hold a higher serial, from a clock that is ahead. If so, reissue the order above that serial.
    const newest = Math.max(0, ...first.map(({ newerSerial = 0 }) => newerSerial))
    const answers = newest === 0 ? first : await this.round(wish, newest)
    const machines = answers.map(({ node, outcome, error }) => ({ node, outcome, error }))
    const last = Math.max(from, ...answers.map(({ obeyedAt = from }) => obeyedAt))
    return { tookMs: Math.round(last - from), machines }
  }

  private async round(
    wish: Omit<SwitchOrder, 'serial'>,
    above: number,
  ): Promise<readonly (Answer & { readonly node: string })[]> {
    const { clock, known, obey, registry, transport } = this.init
    const order = { ...wish, serial: Math.max(Math.floor(clock.wall()), above, known()?.serial ?? 0) + 1 }
    const answers = registry
      .list()
      .filter(({ peer }) => peer !== transport.self)
      .map(async ({ peer, nodeId }) => ({ node: nodeId, ...(await this.tell(peer, order)) }))
    await obey(order)
    return Promise.all(answers)
  }

  private passOn(peers: readonly PeerId[]): void {
    const order = this.init.known()
    if (order !== undefined) for (const peer of peers) void this.tell(peer, order)
  }

  /** Sends the order to one peer and returns the outcome; never rejects. */
  private async tell(peer: PeerId, order: SwitchOrder): Promise<Answer> {
    const { rpc, registry, clock } = this.init
    try {
      const theirs = await rpc.request(peer, SWITCH_ORDER_REQUEST, order, TIMEOUT_MS)
      if (!isNewer(theirs, order)) return { outcome: 'obeyed', error: undefined, obeyedAt: clock.now() }
      const error = `it follows a newer order of ${theirs.by}`
      return { outcome: 'failed', error, newerSerial: registry.isAdmin(peer) ? theirs.serial : 0 }
    } catch (thrown) {
      const { code, message } = toCodedError(thrown)
      const isAway = isNetworkError({ code })
      return isAway ? { outcome: 'away', error: undefined } : { outcome: 'failed', error: message }
    }
  }
}

/** With equal serials, the order that switches off wins. */
function isNewer(order: SwitchOrder, known: SwitchOrder | undefined): boolean {
  if (known === undefined) return true
  return order.serial === known.serial ? known.on && !order.on : order.serial > known.serial
}
