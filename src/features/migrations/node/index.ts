/**
 * Brings a data directory of 0.1 to 0.7 to today's format. All of those have the same format number, and a directory can hold records
 * of each, so a step goes by the shape of what it finds.
 *
 * After a failure or a power cut, the next start runs all steps again. So a step leaves today's data as it is, never removes the old
 * form before the new one is on the disk, and has synced all that it wrote when it returns.
 */

import type { MigrationContext } from '../../../node/index.ts'
import { DATA_FORMAT, OLDEST_DATA_FORMAT } from '../../../store/index.ts'
import { migrateFiles } from './files/index.ts'
import { migrateLog } from './log/index.ts'
import { migrateOtherAccounts } from './records/defaults.ts'
import { migrateRecords } from './records/index.ts'

const STEPS: readonly ((context: MigrationContext) => Promise<void>)[] = [
  migrateLog,
  migrateRecords,
  migrateFiles,
]

/** @throws CodedError `store.write_failed`, `store.full` */
export async function migrate(context: MigrationContext): Promise<void> {
  const { stores, logger } = context
  logger.info({ format: stores.format }, 'the data directory is converted for this version')
  // A restored directory has the next number, and gets today's default.
  if (stores.format === OLDEST_DATA_FORMAT) migrateOtherAccounts(context)
  // From here on the released programs refuse the directory, which they would misread.
  await stores.setFormat(DATA_FORMAT - 1)
  for (const step of STEPS) await step(context)
  await stores.setFormat(DATA_FORMAT)
}
