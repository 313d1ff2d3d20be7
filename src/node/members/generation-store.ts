import type { Clock } from '../../base/index.ts'
import type { MetaStore, NodeStores } from '../../store/index.ts'

/** The key of the number of runs, from which the node's incarnations are made. */
const GENERATION_KEY = 'incarnation'

/** A store that has lost the last number continues from the wall clock's seconds, which no count of restarts reaches. */
export const generationAfterLoss = (clock: Clock): number => Math.floor(clock.wall() / 1000)

/** Higher in each run, and on disk before any peer hears it. */
export async function nextGeneration({ meta, rejoin }: NodeStores, clock: Clock): Promise<number> {
  const saved = meta.get(GENERATION_KEY)
  const first = rejoin.isPending ? generationAfterLoss(clock) : 1
  const next = saved === undefined ? first : Number(new TextDecoder().decode(saved)) + 1
  await keepGeneration(meta, next)
  return next
}

export const keepGeneration = (meta: MetaStore, life: number): Promise<void> =>
  meta.put(GENERATION_KEY, new TextEncoder().encode(String(life)))
