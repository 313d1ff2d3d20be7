/**
 * Converts the Raft log and the replicated state. Each replica does that alone and at another point of the log, so the conversions are
 * pure functions of one entry or one row: applying the converted entries to the converted state gives the same state from any point.
 * Indexes, terms and the vote stay, and so do the fencing tokens, which are indexes.
 */

import type { MigrationContext } from '../../../../node/index.ts'
import { upgradeEntry } from './entries.ts'
import { migrateRuleState } from './rule-state.ts'
import { listStateChanges } from './state.ts'

export { upgradeStateRecords } from './state.ts'

/** @throws CodedError `store.write_failed` */
export async function migrateLog({ stores }: Pick<MigrationContext, 'stores'>): Promise<void> {
  await migrateEntries(stores)
  const { appliedIndex, records } = await stores.state.load()
  const changes = listStateChanges(records)
  // The commit is deferred, and reaches the disk no later than the number of the format.
  if (changes.length > 0) await stores.state.commit(appliedIndex, changes)
  await migrateRuleState(stores.meta)
}

async function migrateEntries({ log, rejoin }: MigrationContext['stores']): Promise<void> {
  // A node that must rejoin may not append. It discards its entries without applying or sending one.
  if (rejoin.isPending) return
  const { entries } = await log.load()
  const upgraded = entries.map(upgradeEntry)
  const first = upgraded.findIndex((entry, at) => entry !== entries[at])
  // An append drops all that follows it. So the whole rest goes into one batch, or a power cut could lose acknowledged entries.
  if (first >= 0) await log.append({ hardState: undefined, entries: upgraded.slice(first) })
}
