import type { ErrorEntry } from '../error-entry.ts'

/** The part of the error registry about guests. */
export const GUEST_ERRORS = {} as const satisfies Record<string, ErrorEntry>
