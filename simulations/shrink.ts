/**
 * Shrinks a failing schedule to the faults that the failure needs. This is delta debugging (Zeller and Hildebrandt,
 * IEEE TSE 2002) over the list of faults: it leaves out halves, quarters, eighths, as long as the run still fails. Each
 * schedule has one outcome, because simulations are deterministic. The number of runs is limited, because a schedule
 * that is short enough to read need not be the shortest.
 */
export interface Shrunk<Item> {
  readonly items: readonly Item[]
  /** Number of runs that were needed. */
  readonly runs: number
}

export async function shrink<Item>(
  items: readonly Item[],
  fails: (items: readonly Item[]) => Promise<boolean>,
  runsMax: number,
): Promise<Shrunk<Item>> {
  let kept = items
  let runs = 0
  for (let parts = 2; kept.length > 0;) {
    const size = Math.ceil(kept.length / parts)
    const smaller = await firstThatFails(chunksLeftOut(kept, size), async (candidate) => {
      if (runs >= runsMax) return false
      runs += 1
      return fails(candidate)
    })
    if (smaller !== undefined) {
      kept = smaller
      parts = Math.max(2, parts - 1)
    } else if (size === 1 || runs >= runsMax) break
    else parts = Math.min(kept.length, 2 * parts)
  }
  return { items: kept, runs }
}

/** Returns the list without the first chunk of `size`, then without the second, and so on. */
function chunksLeftOut<Item>(items: readonly Item[], size: number): (readonly Item[])[] {
  const count = Math.ceil(items.length / size)
  return Array.from({ length: count }, (_, at) => [
    ...items.slice(0, at * size),
    ...items.slice((at + 1) * size),
  ])
}

async function firstThatFails<Candidate>(
  candidates: readonly Candidate[],
  fails: (candidate: Candidate) => Promise<boolean>,
): Promise<Candidate | undefined> {
  for (const candidate of candidates) if (await fails(candidate)) return candidate
  return undefined
}
