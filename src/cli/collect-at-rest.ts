/**
 * Collects garbage when the node becomes idle. V8 collects only when memory is allocated, and an idle node allocates so little that it would
 * keep the memory of its busiest minute for hours.
 */
import { performance } from 'node:perf_hooks'
import { collectGarbage } from '../base/index.ts'

const POLL_MS = 30_000
/** The node counts as idle if its event loop was busy for less than this part of the time. A collection blocks it for about 0.1 s. */
const BUSY_PART_MAX = 0.1
/** Collect only after RSS has grown by this much. Even an idle node produces 1 MiB of garbage per minute. */
const WORTH_BYTES = 6 * 1024 ** 2
/** The minimum number of polls between collections (four minutes), which keeps their cost negligible. */
const POLLS_BETWEEN = 8

interface Memory {
  /** Event loop utilization since the last call, from 0 to 1. */
  busyPart(): number
  rssBytes(): number
  collect(): void
}

/** @returns a function to call every `POLL_MS`. Its first call in an idle node always collects, to free the garbage from startup. */
export function createIdleGcPoller(memory: Memory): () => void {
  let afterLast = Number.NEGATIVE_INFINITY
  let polls = POLLS_BETWEEN
  return () => {
    polls += 1
    if (memory.busyPart() > BUSY_PART_MAX || polls <= POLLS_BETWEEN) return
    if (memory.rssBytes() < afterLast + WORTH_BYTES) return
    memory.collect()
    polls = 0
    afterLast = memory.rssBytes()
  }
}

/** Starts a timer that runs a full garbage collection when the node is idle and its memory has grown. */
export function collectGarbageWhenIdle(): void {
  let before = performance.eventLoopUtilization()
  const poll = createIdleGcPoller({
    busyPart: () => {
      const now = performance.eventLoopUtilization()
      const { utilization } = performance.eventLoopUtilization(now, before)
      before = now
      return utilization
    },
    rssBytes: () => process.memoryUsage.rss(),
    collect: () => collectGarbage({ type: 'major', execution: 'sync', flavor: 'last-resort' }),
  })
  setInterval(poll, POLL_MS).unref()
}
