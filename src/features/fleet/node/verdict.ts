/** The evidence about one absence, and its verdict. Everything here is a pure function. */

import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { formatDuration } from '../../../base/values/index.ts'
import { count, list, peerIdField, text } from '../../../node/control/index.ts'
import { type AbsenceView, absenceEvidenceSchema, absenceSchema } from '../spec.ts'
import { truncateFleetText } from './fleet-context.ts'

const REBOOT_MS = 600_000

export const observedAbsenceSchema = absenceSchema
  .pick({ node: true, observer: true, fromUnixMs: true, forMs: true })
  .extend({
    ...absenceEvidenceSchema.shape,
    peer: peerIdField,
    phase: z.enum(['away', 'returning', 'over']),
    /** For each schedule, the last ended run that is already counted in `dueTimes`. */
    counted: list(z.object({ name: text, run: count, times: count })),
    troubles: list(z.object({ about: text, text })),
  })
export type ObservedAbsence = Readonly<z.infer<typeof observedAbsenceSchema>>

/** Adds a failure to the evidence, unless one with the same `about` key is already recorded. */
export function withAbsenceTestFailure(
  watch: ObservedAbsence,
  about: string,
  sentence: string,
): ObservedAbsence {
  const { troubles } = watch
  if (troubles.length >= LIMITS.absenceProblemsMax || troubles.some((one) => one.about === about))
    return watch
  return { ...watch, troubles: [...troubles, { about, text: truncateFleetText(sentence) }] }
}

/** How long the machine may take to reconnect. A laptop may be asleep when its absence ends. */
export const reconnectTimeoutMs = ({ forMs }: Pick<ObservedAbsence, 'forMs'>): number =>
  Math.max(forMs, REBOOT_MS)

export function judgeAbsence(watch: ObservedAbsence): AbsenceView {
  const { node, observer, fromUnixMs, forMs, phase, awayMs, unwatchedMs, dueTimes, leases, back } = watch
  const failures = [
    ...watch.troubles.map((one) => one.text),
    ...gapsOf(watch),
    ...(phase === 'over' ? returnFailures(watch) : []),
  ]
  return {
    node,
    observer,
    fromUnixMs,
    forMs,
    state: phase !== 'over' ? phase : failures.length === 0 ? 'passed' : 'failed',
    evidence: { awayMs, unwatchedMs, dueTimes, leases, back },
    failures,
  }
}

/** Lists why the test proves nothing: the observer was off, the machine came back early, or no lease was tried. */
function gapsOf(watch: ObservedAbsence): readonly string[] {
  const { node, observer, phase, forMs, awayMs, unwatchedMs, leases } = watch
  if (unwatchedMs > Math.min(forMs / 2, LIMITS.absenceUnwatchedMsMax))
    return [`the observer ${observer} was off for ${formatDuration(unwatchedMs)}`]
  if (phase === 'away') return []
  // Allows 1 % of tolerance, because the two machines measure the time with different clocks.
  if (awayMs < 0.99 * forMs)
    return [`${node} came back after ${formatDuration(awayMs)} of ${formatDuration(forMs)}`]
  return leases.asked === 0 ? ['no trial lease was asked for'] : []
}

function returnFailures({ node, back, forMs }: ObservedAbsence): readonly string[] {
  if (back === undefined)
    return [`${node} has not come back within ${formatDuration(reconnectTimeoutMs({ forMs }))}`]
  return back.tookMs === undefined
    ? [`${node} is back, but reaches no leader`, ...back.troubles]
    : back.troubles
}
