/** Saves the state of the mesh in an encrypted file, and restores a machine from it. */

import { defineFeature } from '../feature.ts'
import { addBackupCommand, addRestoreCommand } from './cli/backup.ts'
import { BACKUP_CALLS } from './spec.ts'

export const backupFeature = defineFeature({
  name: 'backup',
  calls: BACKUP_CALLS,
  load: () => import('./node/index.ts'),
  commands: { backup: addBackupCommand, restore: addRestoreCommand },
})
