import type { ErrorEntry } from '../error-entry.ts'

/** The part of the error registry about secrets. */
export const SECRET_ERRORS = {} as const satisfies Record<string, ErrorEntry>
