/** Persists the model lists of wakeable machines, because this node may restart while they are asleep. */

import { z } from 'zod'
import { encode, type PeerId } from '../../../base/index.ts'
import { loadSavedItems } from '../../../store/index.ts'
import type { ModelsContext } from './context.ts'
import { type ModelOffer, offerSchema } from './messages.ts'

const KEY = 'sleeper-offers'
const ITEM = z.tuple([z.string(), z.array(offerSchema)])

export class WakeableNodeModelStore {
  private readonly context: ModelsContext
  /** Offers by peer id. The size of the roster bounds this map. */
  private readonly known: Map<string, readonly ModelOffer[]>

  constructor(context: ModelsContext) {
    this.context = context
    this.known = new Map(loadSavedItems(context.meta, KEY, ITEM, 'list of models', context.logger))
  }

  of(peer: PeerId): readonly ModelOffer[] | undefined {
    return this.known.get(peer)
  }

  learn(peer: PeerId, offers: readonly ModelOffer[]): void {
    const { meta, logger, isWakeable, nodes } = this.context
    const kept = isWakeable(peer) ? offers.map(unloaded) : undefined
    if (JSON.stringify(kept) === JSON.stringify(this.known.get(peer))) return
    if (kept === undefined) this.known.delete(peer)
    else this.known.set(peer, kept)
    const members = new Set<string>(nodes().map((node) => node.peer))
    for (const other of this.known.keys()) if (!members.has(other)) this.known.delete(other)
    meta
      .put(KEY, encode([...this.known]))
      .catch((error: unknown) =>
        logger.warn({ err: error }, 'the models of other machines could not be saved'),
      )
  }
}

/** Drops an offer's transient state, so that requests do not cause disk writes. */
const unloaded = ({ objection: _objection, running: _running, ...offer }: ModelOffer): ModelOffer => ({
  ...offer,
  state: 'asleep',
  isLastResort: false,
  loadMs: 0,
  othersRequests: 0,
})
