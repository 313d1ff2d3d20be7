import type { ErrorEntry } from '../error-entry.ts'

/** The part of the error registry about containers. */
export const CONTAINER_ERRORS = {} as const satisfies Record<string, ErrorEntry>
