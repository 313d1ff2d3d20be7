/** Converts the records that a node keeps for itself. */

import { join } from 'node:path'
import { removePrivateFile } from '../../../../node/identity/private-file.ts'
import type { MigrationContext } from '../../../../node/index.ts'
import { migrateGuests } from './defaults.ts'
import { migrateJournal, upgradeOfferRecord, upgradeTaskRecord } from './tasks.ts'
import { migrateHandOvers, migrateHistory } from './views.ts'

/** @throws CodedError `store.write_failed` */
export async function migrateRecords(context: MigrationContext): Promise<void> {
  const { stores, dataDir } = context
  await migrateJournal(stores.submitterJournal, upgradeTaskRecord)
  await migrateJournal(stores.workerJournal, upgradeOfferRecord)
  await migrateHandOvers(stores.meta)
  migrateHistory(context)
  await migrateGuests(context)
  // The voters of version 0.1 shared this key to admit machines. Each admin signs with its own now.
  await removePrivateFile(join(dataDir, 'scope-root.key'))
}
