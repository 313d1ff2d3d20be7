/** Joins the journal of a restarted worker with the commands that its guardians still have (ADR 0102). */

import type { Logger } from '../../base/index.ts'
import { tryOrUndefined } from '../../base/index.ts'
import { NO_DEADLINE, type Survivor, type Survivors } from '../../exec/index.ts'
import { attemptKey, decodeReattachState, type OfferRecord, type ReattachState } from '../../task/index.ts'

interface SurvivingAttempt {
  readonly record: OfferRecord
  readonly survivor: Survivor
  readonly state: ReattachState
}

const keyOf = (record: OfferRecord): string => attemptKey(record.idempotencyKey, record)

/**
 * Releases the survivors whose end is in the journal, and those of a newer version that cannot be read.
 * @returns the others in the order of their starts, so that a task precedes the shells inside it, and the records without a survivor.
 */
export function findSurvivingAttempts(
  journal: readonly OfferRecord[],
  survivors: Survivors | undefined,
  logger: Logger,
): { surviving: SurvivingAttempt[]; others: OfferRecord[]; unreadable: Survivor[] } {
  const records = new Map(journal.map((record) => [keyOf(record), record]))
  const surviving: SurvivingAttempt[] = []
  const unreadable: Survivor[] = []
  for (const survivor of survivors?.takeSurvivors() ?? []) {
    const { executionId, deadline } = survivor
    const state = tryOrUndefined(() => decodeReattachState(survivor.state))
    if (state === undefined) {
      logger.error({ executionId }, 'a running task cannot be taken over by this version, and is ended')
      unreadable.push(survivor)
    }
    // The journal is written lazily, so it may lack the attempt, or a binding that the guardian knows of.
    const known = state && (records.get(keyOf(state.record)) ?? state.record)
    if (state === undefined || known === undefined || known.state === 'ended' || known.state === 'finished') {
      survivors?.release(executionId)
      continue
    }
    records.delete(keyOf(known))
    const isBound = known.isBound || (known.leaseId !== undefined && deadline.killAt === NO_DEADLINE.killAt)
    surviving.push({ record: { ...known, isBound, work: state.record.work }, survivor, state })
  }
  surviving.sort((one, other) => one.state.startedAt - other.state.startedAt)
  return { surviving, others: [...records.values()], unreadable }
}
