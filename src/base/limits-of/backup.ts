import { MiB } from '../units.ts'

/** The part of the limits about backups. */
export const BACKUP_LIMITS = {
  /** A backup: the replicated state at its limit (`snapshotBytesMax`), with the roster, orders and files of one machine. A larger file is refused. */
  backupBytesMax: 192 * MiB,
  /** A stolen backup can be brute-forced offline, so a shorter passphrase is refused for a new backup. */
  passphraseCharsMin: 12,
  /** A passphrase, or the file that contains it. More is refused, because it is probably the wrong file. */
  passphraseBytesMax: 4096,
  /** How long `populi restore` waits for each address of the other machines. A machine that takes longer counts as off. */
  restoreAnswerMsMax: 10_000,
  /** A restore is refused on a machine whose clock is further behind the time of the backup, because its tokens might not rise. */
  restoreClockBehindMsMax: 60_000,
} as const
