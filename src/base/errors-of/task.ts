import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about tasks and the processes that execute them. */
export const TASK_ERRORS = {
  'task.unknown': entry(
    'there is no task {taskId} on this node',
    404,
    3,
    '`populi tasks` lists the tasks that were submitted on this node',
  ),
  'task.files_absent': entry(
    'task {taskId} has left no files on another machine',
    404,
    3,
    '`populi files` lists what this machine keeps, and `populi files --on NODE` what another one does',
  ),
  'task.ended': entry('task {taskId} has already ended', 409, 4, 'nothing to do'),
  'task.no_retry': entry(
    'task {taskId} is not repeated, because {why}',
    409,
    4,
    '`populi task {taskId}` shows its state and its command, which `populi submit` runs as a new task',
  ),
  'task.elsewhere': entry(
    'task {taskId} was submitted on {node}, whose version of populi cancels tasks only for its own user',
    409,
    4,
    'use `populi cancel {taskId}` on {node}, or update populi there',
  ),
  'task.not_running': entry(
    'task {taskId} does not run now; its state is {state}',
    409,
    4,
    '`populi explain {taskId}` says what it waits for',
  ),
  'task.groups_off': entry(
    'tasks on several machines are a pilot, which is switched off on this node',
    409,
    4,
    'set `groups = true` under `[placement]` in populi.toml and start the node again, or start it with `populi up --groups`',
  ),
  'task.not_for_groups': entry(
    '`{option}` does not work together with `--machines`',
    400,
    2,
    'leave one of the two out',
  ),
  'task.is_group': entry(
    'task {taskId} has several machines, and this command is for one of them',
    409,
    4,
    'use the id of one of its members: {members}',
  ),
  'task.too_many': entry(
    'this node has {count} unfinished tasks, and the limit is {max}',
    503,
    5,
    'wait until some of them end, or cancel one with `populi cancel`',
  ),
  'task.too_large': entry(
    '{what} takes {got} bytes, but the limit is {max}',
    413,
    4,
    'write long lists and data to a file on the node that runs the task, and pass the name of the file',
  ),
  'task.no_such_node': entry(
    'there is no node "{node}" in this mesh',
    404,
    3,
    '`populi nodes` lists the nodes of the mesh',
  ),
  'exec.not_found': entry(
    'command not found: {command} (looked in {where})',
    400,
    127,
    'name a program that is installed on the worker, or give its full path; `[commands.env]` in its populi.toml sets `PATH` for all commands',
  ),
  'exec.spawn_failed': entry(
    'cannot start {command}: {reason}',
    500,
    126,
    'check the program and its working directory on the worker',
  ),
  'exec.unsupported_system': entry(
    'this node cannot run commands on {system}: populi needs the /proc folder of Linux to prove that a command has ended',
    501,
    1,
    'run the command on a Linux node with `--on NODE`; this node can still submit tasks and vote',
  ),
  'task.cancelled': entry('task {taskId} was cancelled ({reason}): {error}', 499, 1, 'nothing to do'),
  'task.failed': entry(
    'task {taskId} failed ({reason}): {error}',
    500,
    1,
    '`populi task {taskId}` shows everything that happened to it',
  ),
  'function.failed': entry(
    'function {function} failed: {reason}',
    500,
    1,
    'the log of the node that ran the function has the stack trace',
  ),
  'function.value_too_large': entry(
    'function {function} returned {got} bytes, but the limit is {max}',
    413,
    1,
    'let the function write the data to a file and return the name of the file',
  ),
  'function.not_loaded': entry(
    'cannot load function {function}: {reason}',
    500,
    1,
    'check that its module exists on the worker and that its default export is a function',
  ),
  'function.host_lost': entry(
    'the process that ran function {function} ended before it returned a result: {how}',
    500,
    1,
    '`populi logs TASK` shows the last lines that it printed',
  ),
  'exec.guardian_lost': entry(
    'the guardian process, which starts and ends commands on this node, has ended',
    500,
    1,
    'run the command again: the node has ended the old processes and started a new guardian',
  ),
  'task.no_artifact': entry(
    'task {taskId} has no artifact "{name}"',
    404,
    3,
    '`populi artifacts {taskId}` lists those that it has',
  ),
  'task.no_session': entry(
    'the queue mode {mode} needs a session',
    400,
    2,
    'add `--session NAME`, with the same name for the tasks that belong together',
  ),
} as const satisfies Record<string, ErrorEntry>
