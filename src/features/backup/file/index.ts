/**
 * node/backup: saves the state of a mesh together with the key of one admin, and brings that machine back on an empty disk
 * (ADR 0066). The command line loads this file, so it exports only what needs neither a database nor a network.
 */
export { type Backup, readBackup, writeBackup } from './backup-file.ts'
export type { BackupSummary } from './contents.ts'
