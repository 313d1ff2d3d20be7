import { type ErrorEntry, entry } from '../error-entry.ts'

/** Errors about tasks submitted on other machines, the task history, and handing a task over to a keeper. */
export const CROSS_MACHINE_TASK_ERRORS = {
  'task.not_found': entry(
    'no task with the id or name {typed} was found{unasked}',
    404,
    3,
    '`populi tasks --mesh` lists the tasks of all machines',
  ),
  'task.ambiguous': entry('{typed} fits several tasks: {tasks}', 400, 2, 'name one of them by its id'),

  'task.submitter_away': entry(
    'only {submitter} can do this for task {taskId}, and it cannot be asked now',
    503,
    5,
    'try again when {submitter} is back; `populi task {taskId}` shows what is known without it, and `populi files {taskId} --on WORKER` finds its results',
  ),
  'task.asker_barred': entry(
    '{node} is {how}, so it may not use the tasks of other machines',
    403,
    4,
    '`populi admin orders` shows who ordered that and why',
  ),
  'task.no_input_from_others': entry(
    'task {taskId} runs on {node}, which takes no input from other machines because it does not lend itself',
    403,
    4,
    'type this command on {node}, or run `populi lend on` there',
  ),
  'keeper.unfit': entry(
    '{node} cannot keep the task, because {why}',
    409,
    4,
    'name another machine with `--keeper NODE`, or use `--keeper here` and leave this machine on',
  ),
  'keeper.several': entry(
    'the tasks in --after belong to different machines ({nodes}), and only one machine can decide about this task',
    409,
    4,
    'wait for some of them with `populi wait`, or submit all steps with the same `--keeper NODE`',
  ),
  'keeper.pending': entry(
    '{tasks} not reached the keeper {node} yet, and cannot start while this machine is off',
    503,
    5,
    'keep this machine on until `populi tasks` no longer says "is being handed over"',
  ),
  'keeper.away': entry(
    'nothing of {tasks} can start, because the keeper {node} is off or out of reach',
    503,
    5,
    'start {node}; if it is gone for good, `populi cancel --force ID` gives a task up, and `populi retry ID` submits it again',
  ),
  'keeper.withdrawn': entry('task {taskId} was cancelled before its keeper had it', 409, 4, 'nothing to do'),
  'task.only_history': entry(
    'task {taskId} has ended, and only its short record is kept',
    410,
    3,
    '`populi task {taskId}` shows its command and its outcome; for a member of an array, `populi logs --labels ARRAY` has its output',
  ),
} as const satisfies Record<string, ErrorEntry>
