/**
 * The five run states of the legacy contract, with their times. The event log, the journal and other tools use these states, not the
 * more detailed states of submitter and worker.
 */
import { z } from 'zod'
import type { UnixMs } from '../base/index.ts'

const RUN_STATES = ['start', 'cancel_requested', 'cancelled', 'complete', 'error'] as const
export type RunState = (typeof RUN_STATES)[number]

/** A start or end reported more than this late is recorded with the time at which it happened, not the time of the report. */
export const LATE_REPORT_MS = 1000

export const runStateChangeSchema = z.object({
  state: z.enum(RUN_STATES),
  atUnixMs: z.number().transform((value) => value as UnixMs),
})
/** The time at which a run entered a state. */
export type RunStateChange = z.output<typeof runStateChangeSchema>

/**
 * The time from the first cancel request to the end, in milliseconds. `undefined` when there was no request or the run
 * has not ended.
 */
export function cancelLatencyMs(changes: readonly RunStateChange[]): number | undefined {
  const asked = changes.find(({ state }) => state === 'cancel_requested')
  const ended = changes.find(({ state }) => state !== 'start' && state !== 'cancel_requested')
  if (asked === undefined || ended === undefined) return undefined
  // Clamp to 0, because the wall clock may have been set back between the two timestamps.
  return Math.max(0, ended.atUnixMs - asked.atUnixMs)
}

/** The time from the last start to `end`, in milliseconds. `undefined` when nothing was started. */
export function computeRunDurationMs(changes: readonly RunStateChange[], end: UnixMs): number | undefined {
  const start = changes.findLast(({ state }) => state === 'start')
  return start && Math.max(0, Math.round(end - start.atUnixMs))
}
