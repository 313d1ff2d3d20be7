/** After a worker restart, matches the attempts in the journal with the commands that guardian processes kept running (ADR 0102). */

import type { Logger } from '../../base/index.ts'
import { tryOrUndefined } from '../../base/index.ts'
import { NO_DEADLINE, type SurvivingCommandControl, type SurvivingCommandState } from '../../exec/index.ts'
import {
  attemptKey,
  decodeReattachState,
  type OfferRecord,
  type ReattachState,
  timeoutMsOf,
  withTimeout,
} from '../../task/index.ts'

interface SurvivingAttempt {
  readonly record: OfferRecord
  readonly survivor: SurvivingCommandState
  readonly state: ReattachState
}

export type UpgradeReattachState = (state: Uint8Array) => Promise<Uint8Array | undefined> | undefined

interface SurvivorsInit {
  readonly survivors?: SurvivingCommandControl | undefined
  readonly upgradeState?: UpgradeReattachState
  readonly logger: Logger
}

/** A state lives in the memory of its guardian, which can outlast the migration of the data directory. */
async function readState(bytes: Uint8Array, init: SurvivorsInit): Promise<ReattachState | undefined> {
  const current = tryOrUndefined(() => decodeReattachState(bytes))
  if (current !== undefined) return current
  const upgraded = await init.upgradeState?.(bytes)
  return upgraded && tryOrUndefined(() => decodeReattachState(upgraded))
}

const keyOf = (record: OfferRecord): string => attemptKey(record.idempotencyKey, record)

/**
 * Pairs commands that survived a restart with their journal records. Releases those that the journal lists as ended or whose state this
 * version cannot read.
 * @returns `surviving` in start order, so that a task precedes the shells inside it; `others` are the records without a surviving
 * command.
 */
export async function findSurvivingAttempts(
  journal: readonly OfferRecord[],
  init: SurvivorsInit,
): Promise<{ surviving: SurvivingAttempt[]; others: OfferRecord[]; unreadable: SurvivingCommandState[] }> {
  const { survivors, logger } = init
  const records = new Map(journal.map((record) => [keyOf(record), record]))
  const surviving: SurvivingAttempt[] = []
  const unreadable: SurvivingCommandState[] = []
  for (const survivor of survivors?.takeSurvivors() ?? []) {
    const { executionId, deadline } = survivor
    const state = await readState(survivor.state, init)
    if (state === undefined) {
      logger.error({ executionId }, 'a running task cannot be taken over by this version, and is ended')
      unreadable.push(survivor)
    }
    // Fall back to the guardian's copy of the record. The journal is written lazily, so it may lack the attempt or the fact that it is bound.
    const known = state && (records.get(keyOf(state.record)) ?? state.record)
    if (state === undefined || known === undefined || known.state === 'ended' || known.state === 'finished') {
      survivors?.release(executionId)
      continue
    }
    records.delete(keyOf(known))
    const isBound = known.isBound || (known.leaseId !== undefined && deadline.killAt === NO_DEADLINE.killAt)
    // The guardian has the values of the secrets, and the journal the newest time limit.
    const timeoutMs = known.work && timeoutMsOf(known.work)
    const work =
      state.record.work && timeoutMs ? withTimeout(state.record.work, timeoutMs) : state.record.work
    surviving.push({ record: { ...known, isBound, work }, survivor, state })
  }
  surviving.sort((one, other) => one.state.startedAt - other.state.startedAt)
  return { surviving, others: [...records.values()], unreadable }
}
