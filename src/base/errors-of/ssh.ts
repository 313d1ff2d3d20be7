import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about `populi ssh`. */
export const SSH_ERRORS = {
  'ssh.no_client': entry(
    'this machine has no `ssh` of OpenSSH',
    503,
    127,
    'install it, such as with `sudo apt install openssh-client`',
  ),
  'ssh.no_server': entry(
    '{name} has no `sshd`',
    503,
    127,
    'install it there, such as with `sudo apt install openssh-server`; its service need not run',
  ),
  'ssh.no_host': entry(
    'there is no machine or task "{name}"',
    404,
    3,
    '`populi nodes` lists the machines, and `populi tasks` the tasks',
  ),
  'ssh.other_account': entry(
    'commands on {name} run as the account {account}',
    403,
    4,
    'use {account}@{name}.populi as the host, or type `populi ssh --config` and connect again',
  ),
  'ssh.no_terminal': entry(
    '`sshd` on {name} cannot give its terminal to the group tty',
    503,
    1,
    'type `sudo mount -o remount,gid=tty,mode=620 /dev/pts` on that machine',
  ),
  'ssh.config_not_written': entry(
    'cannot write to {path}: {reason}',
    500,
    6,
    '`populi ssh --config | cat` prints the lines, which belong at the top of the configuration of ssh',
  ),
} as const satisfies Record<string, ErrorEntry>
