import { type ErrorEntry, entry } from './error-entry.ts'

/** The part of the error registry about `populi switch` and `populi rollout`. */
export const ROLLOUT_ERRORS = {
  'switch.off': entry(
    'the switch `{name}` of this machine is off',
    503,
    5,
    '`populi switch` shows why, and how to turn it on',
  ),
  'switch.remote_off': entry('remote work is off on {node}', 503, 5, '`populi switch` there shows why'),
  'switch.not_kept': entry(
    'the switch counts only until the node stops, because {path} cannot be written: {reason}',
    500,
    6,
    'repair that, and repeat the command',
  ),
  'switch.unreadable': entry(
    'the switches in {path} cannot be read: {reason}',
    500,
    6,
    'delete the file, which turns all switches on, and set them again with `populi switch`',
  ),
  'rollout.drill_stuck': entry(
    'the drill has waited in vain until {what}',
    504,
    5,
    'run `populi rollout drill` again when this machine is less busy',
  ),
} as const satisfies Record<string, ErrorEntry>
