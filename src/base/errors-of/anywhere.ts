import type { ErrorEntry } from '../error-entry.ts'

/** The part of the error registry about tasks of other machines, the history, and keepers. */
export const ANYWHERE_ERRORS = {} as const satisfies Record<string, ErrorEntry>
