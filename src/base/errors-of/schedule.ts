import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about schedules. */
export const SCHEDULE_ERRORS = {
  'schedule.unknown': entry(
    'there is no schedule "{name}" in this mesh',
    404,
    3,
    '`populi schedules` lists the schedules',
  ),
  'schedule.exists': entry(
    'the schedule {name} exists already, with other settings',
    409,
    4,
    'add `--replace` to make this its next version, or choose another name',
  ),
  'schedule.too_many': entry(
    'the mesh has {max} schedules, which is the limit',
    413,
    4,
    'remove one with `populi schedule remove NAME`',
  ),
  'schedule.changed': entry(
    'the schedule {name} or its run has changed in the meantime',
    409,
    5,
    'look at it with `populi schedule show {name}`, and try again',
  ),
  'schedule.running': entry(
    'run {run} of the schedule {name} has not ended',
    409,
    4,
    'wait for it with `populi schedule logs -f {name}`, or end it with `populi schedule cancel {name}`',
  ),
  'schedule.lacks': entry(
    'the schedule {name} has no {what}',
    404,
    3,
    '`populi schedule show {name}` lists its runs and versions',
  ),
  'schedule.no_machine': entry(
    'no machine can run the schedule {name} for {author} ({why})',
    409,
    4,
    '`populi nodes` shows the paths, labels and GPUs of the machines, and which of them lend themselves to the others (`populi lend on`)',
  ),
  'schedule.machine_gone': entry(
    'the schedule {name} runs only on {node}, which does not belong to the mesh any more',
    409,
    4,
    'write it again for another machine with `populi schedule add {name} --replace --cron PATTERN -- COMMAND`, or run `populi schedule remove {name}`',
  ),
  'schedule.absolute_path': entry(
    '{what} is an absolute path, which the machine that gets a run may not have',
    400,
    2,
    'name the machine with `--on NODE`, or write `@NAME` with `--path NAME`; add `--absolute-paths` if every machine has it, or if it is no path',
  ),
  'schedule.needs_shell': entry(
    'this command needs a shell, and a schedule starts its command without one',
    400,
    2,
    'end the line with `-- {command}`',
  ),
  'schedule.author_gone': entry(
    'version {version} of the schedule {name} was written on {author}, which does not belong to the mesh any more',
    403,
    4,
    '`populi schedule adopt {name}` shows what it runs, and lets you take it over',
  ),
  'schedule.unread': entry(
    'the schedule {name} was written on {author}, which does not belong to the mesh any more',
    403,
    4,
    'if its command and variables are yours, run `populi schedule adopt {name} --yes`',
  ),
  'schedule.wrong_clock': entry(
    'the clock of the leader, {node}, differs from those of most voters by a minute or more',
    409,
    5,
    '`populi nodes` shows the clocks; `sudo timedatectl set-ntp true` corrects one',
  ),
  'schedule.not_lent': entry(
    '{node} does not run schedules of other machines',
    403,
    4,
    'run `populi lend on` on {node}, or add the schedule there',
  ),
  'schedule.output_away': entry(
    'the output of run {run} of the schedule {name} is on {node}, which cannot be reached',
    503,
    5,
    'try again when {node} is on; `populi schedule show {name}` shows the result without it',
  ),
} as const satisfies Record<string, ErrorEntry>
