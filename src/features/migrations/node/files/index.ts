import type { MigrationContext } from '../../../../node/index.ts'

export async function migrateFiles(_context: MigrationContext): Promise<void> {}
