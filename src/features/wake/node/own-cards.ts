/** The network cards of this machine. */

import { LIMITS } from '../../../base/index.ts'
import type { WakeContext } from './context.ts'
import type { OwnCard } from './system.ts'

/** How long the list of network cards is cached. The node record needs it every second, but cards seldom change. */
const CACHE_MS = 5000

export class OwnCards {
  private readonly context: WakeContext
  private cached: { readonly at: number; readonly cards: readonly OwnCard[] } | undefined
  private seen: readonly OwnCard[] = []

  constructor(context: WakeContext) {
    this.context = context
  }

  get connected(): readonly OwnCard[] {
    const now = this.context.clock.now()
    if (this.cached === undefined || now - this.cached.at >= CACHE_MS)
      this.cached = { at: now, cards: this.context.system.cards() }
    return this.cached.cards
  }

  /** The cards to publish in the node record, including disconnected ones: NetworkManager takes interfaces down just before a suspend. */
  get recorded(): readonly OwnCard[] {
    const { connected } = this
    const gone = this.seen.filter(({ name }) => !connected.some((card) => card.name === name))
    this.seen = [...connected, ...gone].slice(0, LIMITS.wakeCardsMax)
    return this.seen
  }
}
