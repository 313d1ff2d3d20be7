import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about reaction rules and their notifications. */
export const REACTION_ERRORS = {
  'reaction.invalid': entry('{where}: {flaw}', 400, 2, 'correct it, then run `populi reload`'),
  'notify.failed': entry(
    'the channel {channel} cannot deliver messages: {why}',
    502,
    5,
    'check it in populi.toml, then try it with `populi reactions send {channel}`',
  ),
  'notify.refused': entry(
    'the channel {channel} has refused a message: {why}',
    502,
    4,
    'check its type and url in populi.toml, then try it with `populi reactions send {channel}`',
  ),
} as const satisfies Record<string, ErrorEntry>
