/**
 * The timers of the core in a binary heap. Each timer knows its place in the heap, so setting, moving and cancelling it
 * costs O(log n), and finding the next due time O(1). A node in a mesh of 1000 has about twenty timers set; after half
 * of a mesh has vanished, it has hundreds.
 *
 * Rejected: a fixed tick that checks every member (O(N) each time, and only as precise as the tick is short), and a
 * heap that keeps cancelled timers until they are due (the probes, of which there is one per second, are almost always
 * answered and would fill it).
 */
import { type BootMs, bootMs } from '../base/index.ts'

const NOT_SET = -1
const NEVER = bootMs(Number.POSITIVE_INFINITY)

export class Timer {
  /** The callback to run when the timer is due. It fires once, unless the timer is set again. */
  readonly fire: () => void
  at: BootMs = NEVER
  /** Index in the heap. */
  slot = NOT_SET

  constructor(fire: () => void) {
    this.fire = fire
  }

  get isSet(): boolean {
    return this.slot !== NOT_SET
  }
}

export class TimerHeap {
  private readonly heap: Timer[] = []

  /** When the next timer is due; infinite without timers. */
  get dueAt(): BootMs {
    return this.heap[0]?.at ?? NEVER
  }

  /** Schedules `timer` for `at`, or reschedules it if it is already set. */
  set(timer: Timer, at: BootMs): void {
    timer.at = at
    if (!timer.isSet) {
      timer.slot = this.heap.length
      this.heap.push(timer)
    }
    this.settle(timer)
  }

  cancel(timer: Timer): void {
    const { slot } = timer
    if (slot === NOT_SET) return
    timer.slot = NOT_SET
    const last = this.heap.pop()
    if (last === undefined || last === timer) return
    this.heap[slot] = last
    last.slot = slot
    this.settle(last)
  }

  /** Removes one due timer from the heap and returns it. */
  takeDue(now: BootMs): Timer | undefined {
    const first = this.heap[0]
    if (first === undefined || first.at > now) return undefined
    this.cancel(first)
    return first
  }

  clear(): void {
    for (const timer of this.heap.splice(0)) timer.slot = NOT_SET
  }

  private settle(timer: Timer): void {
    this.rise(timer)
    this.sink(timer)
  }

  private rise(timer: Timer): void {
    while (timer.slot > 0) {
      const parent = this.heap[(timer.slot - 1) >> 1]
      if (parent === undefined || parent.at <= timer.at) return
      this.swap(timer, parent)
    }
  }

  private sink(timer: Timer): void {
    for (;;) {
      const left = this.heap[2 * timer.slot + 1]
      if (left === undefined) return
      const right = this.heap[2 * timer.slot + 2]
      const child = right !== undefined && right.at < left.at ? right : left
      if (timer.at <= child.at) return
      this.swap(timer, child)
    }
  }

  private swap(one: Timer, other: Timer): void {
    const { slot } = one
    one.slot = other.slot
    other.slot = slot
    this.heap[one.slot] = one
    this.heap[slot] = other
  }
}
