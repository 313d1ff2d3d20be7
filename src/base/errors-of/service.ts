import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about the node as a background service. */
export const SERVICE_ERRORS = {
  'service.impossible': entry(
    'this machine cannot run populi as a service: {reason}',
    409,
    4,
    'run `populi up --detach`, which starts the node in the background until the next reboot',
  ),
  'service.under_sudo': entry(
    'under sudo, the service would belong to root and not to {user}',
    403,
    4,
    'run `{command}` without sudo',
  ),
  'service.absent': entry(
    'populi is not installed as a service of this account',
    404,
    3,
    'run `populi service install`; without systemd, `populi up --detach` starts the node',
  ),
  'service.other_folder': entry(
    'the service of this account runs the node in {path}',
    409,
    4,
    'add `--data-dir {path}` to the command, or run `populi service remove --data-dir {path}` first to use another folder',
  ),
  'service.node_runs': entry(
    'a node is already running in {path}, and the service did not start it',
    409,
    4,
    'stop it with `populi down`, then try again',
  ),
  'service.not_started': entry(
    'the service is installed, but its node did not start: {reason}',
    500,
    1,
    '{next}; `{log}` shows the log',
  ),
  'node.ended_early': entry('the node ended before it was ready', 500, 1, 'the end of {log} may say why'),
  'service.command_failed': entry('`{command}` failed: {reason}', 500, 1, 'correct the cause and try again'),
} as const satisfies Record<string, ErrorEntry>
