/** Translates the errors of LevelDB when it opens a folder into the errors of this program. */

import { CodedError } from '../base/index.ts'
import { hasErrorCode, readErrorMessage } from './file-errors.ts'
import { corruptStoreError } from './record.ts'

/** Matches lock errors that mean the lock is held by another process (`EAGAIN`, `EACCES`) or this one. `level` calls every lock failure `LEVEL_LOCKED`. */
const HELD = /temporarily unavailable|Permission denied|already held by process|being used by another process/

export function translateLevelOpenError(path: string, thrown: unknown): CodedError {
  const cause = thrown instanceof Error && thrown.cause !== undefined ? thrown.cause : thrown
  const reason = readErrorMessage(cause)
  if (hasErrorCode(cause, 'LEVEL_LOCKED'))
    return HELD.test(reason)
      ? new CodedError('store.in_use', { path }, { cause: thrown })
      : new CodedError('store.no_locks', { path, reason }, { cause: thrown })
  // A missing file that CURRENT or the manifest refers to means corruption, even if LevelDB reports another kind of error.
  const damaged = hasErrorCode(cause, 'LEVEL_CORRUPTION') || /No such file/.test(reason)
  if (damaged) return corruptStoreError(path, reason, thrown)
  return new CodedError('store.write_failed', { path, reason }, { cause: thrown })
}
