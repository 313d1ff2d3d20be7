import { CodedError, fileTrouble } from '../../../base/index.ts'

/** Names a full disk where nothing else is known to fail. */
export const fullDiskOr = (cause: unknown, path: string): unknown =>
  cause instanceof Error && 'code' in cause && FULL.has(cause.code) ? writeError(cause, path) : cause

const FULL: ReadonlySet<unknown> = new Set(['ENOSPC', 'EDQUOT'])

/** Tells why a file could not be written, in the words of the person who owns it. */
export function writeError(cause: unknown, path: string): unknown {
  if (!(cause instanceof Error) || cause instanceof CodedError || !('code' in cause)) return cause
  switch (cause.code) {
    case 'ENOSPC':
    case 'EDQUOT':
      return new CodedError('files.disk_full', { path }, { cause })
    default:
      return new CodedError('files.unwritable', { path, reason: fileTrouble(cause) }, { cause })
  }
}
