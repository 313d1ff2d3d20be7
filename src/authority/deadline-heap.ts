/**
 * A binary min-heap of deadlines in which each item knows its place. So moving a deadline, which every renewal does,
 * costs O(log n) and leaves no old entry behind. Rejected: a heap whose outdated entries are skipped when they come up
 * (with ten thousand short leases a second it would hold all leases that ended during a span), and a queue for each TTL
 * (O(1), but there are as many queues as different TTLs).
 */
import type { BootMs } from '../base/index.ts'

export interface DeadlineHeapItem {
  deadline: BootMs
  /** The item's index in the heap. Only the heap changes it. */
  place: number
}

export class DeadlineHeap<Item extends DeadlineHeapItem> {
  private readonly items: Item[] = []

  add(item: Item): void {
    item.place = this.items.length
    this.items.push(item)
    this.rise(item)
  }

  /** Restores the order after the item's deadline was changed. */
  moved(item: Item): void {
    this.rise(item)
    this.sink(item)
  }

  remove(item: Item): void {
    const last = this.items.pop()
    if (last === undefined || last === item) return
    this.put(last, item.place)
    this.moved(last)
  }

  /** The items that are due at `now`, at most `countMax`, in no particular order. They stay in the heap. */
  due(now: BootMs, countMax: number): readonly Item[] {
    const due: Item[] = []
    // No child in the heap is earlier than its parent, so the search need not go below an item that is not due.
    const search = [0]
    for (let place = search.pop(); place !== undefined && due.length < countMax; place = search.pop()) {
      const item = this.items[place]
      if (item === undefined || item.deadline > now) continue
      due.push(item)
      search.push(2 * place + 2, 2 * place + 1)
    }
    return due
  }

  private rise(item: Item): void {
    for (let { place } = item; place > 0;) {
      const parent = this.items[(place - 1) >> 1]
      if (parent === undefined || parent.deadline <= item.deadline) return
      const above = parent.place
      this.put(parent, place)
      this.put(item, above)
      place = above
    }
  }

  private sink(item: Item): void {
    for (;;) {
      const left = this.items[2 * item.place + 1]
      const right = this.items[2 * item.place + 2]
      const child = right !== undefined && left !== undefined && right.deadline < left.deadline ? right : left
      if (child === undefined || child.deadline >= item.deadline) return
      const { place } = item
      this.put(item, child.place)
      this.put(child, place)
    }
  }

  private put(item: Item, place: number): void {
    this.items[place] = item
    item.place = place
  }
}
