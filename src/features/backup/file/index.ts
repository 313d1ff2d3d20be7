/**
 * A backup holds the state of a mesh together with the key of one admin (ADR 0066). The command line loads this file,
 * so it exports nothing that needs a database or a network.
 */
export { type Backup, readBackup, writeBackup } from './backup-file.ts'
export type { BackupSummary } from './contents.ts'
