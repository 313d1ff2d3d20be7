import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about `populi admin freeze`, `populi depends` and `populi absence`. */
export const FLEET_ERRORS = {
  'fleet.no_machine': entry(
    '{node} has joined over HTTP and fetches its own work, so it cannot be frozen',
    400,
    2,
    '`populi admin maintenance NODE` keeps all new work from it',
  ),
} as const satisfies Record<string, ErrorEntry>
