import { type ErrorEntry, entry } from '../error-entry.ts'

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
  'rollout.no_canary': entry(
    'a rollout needs the tasks with which it begins',
    400,
    2,
    'name them with --session, --share or --channel, as in `populi rollout start --session nightly`',
  ),
  'rollout.not_started': entry(
    'no rollout is under way',
    409,
    4,
    'begin one with `populi rollout start --session NAME`',
  ),
  'rollout.not_yet': entry(
    'evidence is missing at these gates: {gates}',
    409,
    5,
    '`populi rollout check` shows what is missing; `--anyway REASON` goes on without it',
  ),
  'rollout.no_go': entry(
    'these gates say no-go: {gates}',
    409,
    4,
    '`populi rollout check` shows why; after a repair, `populi rollout start` counts from zero',
  ),
  'rollout.no_such_reaction': entry(
    'no reaction of the last four weeks has the id {id}',
    404,
    3,
    '`populi reactions wrong` lists the newest ones',
  ),
  'rollout.outside': entry(
    'the task cannot go to {node}, because the present stage of the rollout does not include it',
    409,
    4,
    '`populi rollout check` shows the stage',
  ),
  'rollout.drill_stuck': entry(
    'the drill has waited in vain until {what}',
    504,
    5,
    'run `populi rollout drill` again when this machine is less busy',
  ),
} as const satisfies Record<string, ErrorEntry>
