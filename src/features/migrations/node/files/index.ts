/**
 * Converts the folder `files` of the data directory. No files process runs yet, but the commands of guardians may, in their copies.
 * This step reads the submitter's journal, which must have today's records.
 */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { MigrationContext } from '../../../../node/index.ts'
import { mapDiskError } from '../../../files/process/disk.ts'
import { FolderSnapshotStore } from '../../../files/process/store/store.ts'
import { migrateKeeperCopies } from './keeper-copies.ts'
import { migratePlacedResults, migrateSnapshots, migrateSubmissions } from './store.ts'
import { repairPlacedResults, setDamagedCheckpointsAside } from './unsynced.ts'
import { migrateCopies, migrateDatasets, migrateHeldResults } from './worker.ts'

type FilesContext = Pick<MigrationContext, 'dataDir' | 'logger'> & {
  readonly stores: Pick<MigrationContext['stores'], 'submitterJournal'>
}

/** @throws CodedError `files.disk_full`, `files.unwritable`, `files.unreadable`, `store.write_failed` */
export async function migrateFiles({ dataDir, logger, stores }: FilesContext): Promise<void> {
  const root = join(dataDir, 'files')
  if (!existsSync(root)) return
  const store = new FolderSnapshotStore(root)
  try {
    migrateCopies(root)
    migrateHeldResults(root)
    migrateDatasets(root)
    setDamagedCheckpointsAside(root, logger)
    await migratePlacedResults(store)
    migrateSubmissions(store)
    await migrateSnapshots(store)
    repairPlacedResults(store, logger)
    await migrateKeeperCopies(store, stores.submitterJournal)
    await store.barrier.sync()
  } catch (thrown) {
    throw mapDiskError(thrown, root)
  } finally {
    store.database.close()
  }
}
