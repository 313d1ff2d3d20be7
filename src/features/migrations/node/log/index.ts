import type { MigrationContext } from '../../../../node/index.ts'

export async function migrateLog(_context: MigrationContext): Promise<void> {}
