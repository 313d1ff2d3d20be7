import type { Clock } from '../../base/index.ts'
import type { MetaStore, NodeStores } from '../../store/index.ts'

/** Store key of the generation: the count of this node's starts, from which its incarnations are derived. */
const GENERATION_KEY = 'incarnation'

/** The generation (start counter) to use if the stored one was lost: Unix time in seconds, which exceeds any real count of restarts. */
export const generationAfterLoss = (clock: Clock): number => Math.floor(clock.wall() / 1000)

/** Increments the generation and persists it before any peer can see it. */
export async function nextGeneration({ meta, rejoin }: NodeStores, clock: Clock): Promise<number> {
  const saved = meta.get(GENERATION_KEY)
  const first = rejoin.isPending ? generationAfterLoss(clock) : 1
  const next = saved === undefined ? first : Number(new TextDecoder().decode(saved)) + 1
  await saveGeneration(meta, next)
  return next
}

export const saveGeneration = (meta: MetaStore, generation: number): Promise<void> =>
  meta.put(GENERATION_KEY, new TextEncoder().encode(String(generation)))
