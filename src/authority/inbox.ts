/**
 * The ids of messages that one agent has not acknowledged, by priority. Claims need the highest priority, and in it the
 * oldest message; readers need the newest messages of all. Ids only rise, so each list is sorted without further work,
 * and an id in it is found by binary search.
 */
interface PriorityBucket {
  readonly priority: number
  /** In ascending order. */
  readonly ids: number[]
}

export class Inbox {
  /** The highest priority first. */
  private readonly buckets: PriorityBucket[] = []

  get isEmpty(): boolean {
    return this.buckets.length === 0
  }

  /** @param id must be higher than all ids added before. */
  add(id: number, priority: number): void {
    const at = this.buckets.findIndex((bucket) => bucket.priority <= priority)
    const bucket = this.buckets[at]
    if (bucket?.priority === priority) bucket.ids.push(id)
    else this.buckets.splice(at === -1 ? this.buckets.length : at, 0, { priority, ids: [id] })
  }

  remove(id: number, priority: number): void {
    const at = this.buckets.findIndex((bucket) => bucket.priority === priority)
    const ids = this.buckets[at]?.ids ?? []
    const place = countBelow(ids, id)
    if (ids[place] !== id) return
    ids.splice(place, 1)
    if (ids.length === 0) this.buckets.splice(at, 1)
  }

  /** Yields the message ids, highest priority first, and oldest first within a priority. */
  *inOrder(): Generator<number, void> {
    for (const { ids } of this.buckets) yield* ids
  }

  /** At most `countMax` ids below `beforeId`, the newest first. */
  newest(beforeId: number, countMax: number): readonly number[] {
    return this.buckets
      .flatMap(({ ids }) => {
        const end = countBelow(ids, beforeId)
        return ids.slice(Math.max(0, end - countMax), end)
      })
      .sort((left, right) => right - left)
      .slice(0, countMax)
  }
}

/** The number of items in the ascending `ids` that are below `id`. */
function countBelow(ids: readonly number[], id: number): number {
  let [low, high] = [0, ids.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if ((ids[middle] ?? id) < id) low = middle + 1
    else high = middle
  }
  return low
}
