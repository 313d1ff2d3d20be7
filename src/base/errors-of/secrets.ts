import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about secrets. */
export const SECRET_ERRORS = {
  'secret.not_in_shell': entry(
    'this shell has not exported the variable {name}',
    400,
    2,
    'give it a value and type `export {name}`, or name a file that has it with `--env-file FILE`',
  ),
  'secret.no_variable': entry(
    'a word after --env is no variable that this shell has exported; it is not shown, because it may be a value',
    400,
    2,
    'type the name without a dollar sign, as in `--env HF_TOKEN`, after `export HF_TOKEN`',
  ),
  'secret.unknown': entry(
    '{node} has no secret {name}',
    404,
    2,
    'on {node}, `populi secret list` shows the names, and `populi secret set {name}` stores this one',
  ),
  'secret.not_kept': entry(
    'the value of the secret {name} was not kept',
    409,
    2,
    'export it, and repeat the task with `populi retry --env {name} ID`',
  ),
  'secret.login_expired': entry(
    'your Hugging Face login expired {age} ago, and a task cannot renew it',
    409,
    2,
    'type `{command}` on this machine, and repeat the command; with `--env HF_TOKEN=` it runs without the login',
  ),
  'secret.variables_unreadable': entry(
    'the exported variables of the task cannot be decrypted with the key of this machine',
    409,
    2,
    'submit the command again',
  ),
  'secret.update_pending': entry(
    'tasks at the keeper {node} still have the old value of the secret {name}',
    503,
    5,
    'keep this machine on until it reaches {node}, and `populi status` no longer says this',
  ),
  'secret.value_in_argument': entry(
    'the value of a secret cannot be an argument, because other accounts see those in the list of processes',
    400,
    2,
    'type `populi secret set NAME`, which asks for the value; the history of your shell may have it now',
  ),
  'secret.value_invalid': entry(
    'the value of {name} {flaw}',
    400,
    2,
    'type one line when `populi secret set {name}` asks, or give it a file as standard input',
  ),
  'secret.env_file_unreadable': entry(
    'the env file {path} cannot be read: {reason}',
    400,
    2,
    'name a file that you can read with `--env-file FILE`',
  ),
  'secret.env_file_invalid': entry(
    'line {line} of {path} {flaw}',
    400,
    2,
    "correct the line; nothing is expanded in NAME='VALUE', and # begins a comment",
  ),
  'secret.legacy_worker': entry(
    '{node} is a legacy client, whose tasks are stored on all admin machines with their variables',
    409,
    4,
    'run a task with secrets on a machine that `populi nodes` shows as a member',
  ),
  'secret.schedule_needs_machine': entry(
    'a schedule with secrets has to name its machine, because a stored secret stays on the machine where it was set',
    400,
    2,
    'add `--on NODE`, and type `populi secret set {name}` on that machine',
  ),
} as const satisfies Record<string, ErrorEntry>
