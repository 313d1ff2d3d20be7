/**
 * The age of a timestamp, for everything that is deleted when it is old. The wall clock can be years off, now or when it made the
 * timestamp, so an age is the time that the node has seen pass since its clock last showed that value (ADR 0114).
 */
import { z } from 'zod'
import { LIMITS } from './limits.ts'

/** Two readings of the wall clock, between which the node ran and that clock kept pace with the boot clock. */
export const clockSpanSchema = z.object({ fromUnixMs: z.number(), toUnixMs: z.number() })
export type ClockSpan = Readonly<z.output<typeof clockSpanSchema>>

export interface AgeMeter {
  readonly measureAge: (stampUnixMs: number) => number
}

/** @param spans in the order in which they happened. The last one ends now. */
export function measureAge(spans: readonly ClockSpan[], stampUnixMs: number): number {
  let sinceMs = 0
  let next = { fromUnixMs: Number.POSITIVE_INFINITY, sinceMs }
  for (const { fromUnixMs, toUnixMs } of spans.toReversed()) {
    // A span can have begun one poll before it was noticed, and a crash loses its unsaved end.
    if (stampUnixMs >= fromUnixMs - LIMITS.clockPollMs && stampUnixMs <= toUnixMs + LIMITS.clockSaveMs)
      return sinceMs + Math.max(0, toUnixMs - stampUnixMs)
    sinceMs += toUnixMs - fromUnixMs
    if (stampUnixMs < fromUnixMs && fromUnixMs < next.fromUnixMs) next = { fromUnixMs, sinceMs }
  }
  // The timestamp was made while no node ran, or before the first span. It counts from the next reading that the node has seen.
  return Math.max(0, Math.min(next.sinceMs, (spans.at(-1)?.toUnixMs ?? 0) - stampUnixMs))
}
