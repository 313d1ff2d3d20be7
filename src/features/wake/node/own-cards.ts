/** The network cards of this machine. */

import { LIMITS } from '../../../base/index.ts'
import type { WakeContext } from './context.ts'
import type { LocalNetworkCard } from './system.ts'

/** How long the list of network cards is cached. The node record needs it every second, but cards seldom change. */
const CACHE_MS = 5000

export class LocalNetworkCards {
  private readonly context: WakeContext
  private cached: { readonly at: number; readonly cards: readonly LocalNetworkCard[] } | undefined
  private seen: readonly LocalNetworkCard[] = []

  constructor(context: WakeContext) {
    this.context = context
  }

  get connected(): readonly LocalNetworkCard[] {
    const now = this.context.clock.now()
    if (this.cached === undefined || now - this.cached.at >= CACHE_MS)
      this.cached = { at: now, cards: this.context.system.cards() }
    return this.cached.cards
  }

  /** The cards to publish in the node record, including disconnected ones: NetworkManager takes interfaces down just before a suspend. */
  get recorded(): readonly LocalNetworkCard[] {
    const { connected } = this
    const gone = this.seen.filter(({ name }) => !connected.some((card) => card.name === name))
    this.seen = [...connected, ...gone].slice(0, LIMITS.wakeCardsMax)
    return this.seen
  }
}
