import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about backups, and about machines that leave and return. */
export const BACKUP_ERRORS = {
  'backup.passphrase': entry(
    'the passphrase {flaw}',
    400,
    2,
    'type it on a terminal, or give it with `--passphrase-file FILE`, where - means standard input',
  ),
  'backup.wrong_passphrase': entry(
    'the passphrase does not open {path}',
    403,
    4,
    'the file is not damaged, so try again with the passphrase that `populi backup` was given',
  ),
  'backup.damaged': entry(
    'the backup {path} is damaged: {why}',
    500,
    6,
    'nothing was changed; test another copy with `populi restore --check FILE`',
  ),
  'backup.too_new': entry(
    'a newer version of populi made the backup {path}',
    409,
    4,
    'update populi on this machine, and try again',
  ),
  'backup.clock_behind': entry(
    'the backup was made at {made}, but the clock of this machine shows {now}',
    409,
    4,
    'fencing tokens continue from the time, so set the clock with `sudo timedatectl set-ntp true` and try again',
  ),
  'backup.folder_used': entry(
    '{path} contains the data of a node',
    409,
    4,
    'stop that node with `populi down` and move the folder away, or name a new one with `--data-dir`',
  ),
  'backup.original_runs': entry(
    '{node}, on which this backup was made, is running',
    409,
    4,
    'restore a backup only when its machine is lost; `populi restore --check FILE` tests one without that',
  ),
  'backup.mesh_lives': entry(
    'the mesh lives on in {nodes}, with a newer state than that of the backup',
    409,
    4,
    'run `populi expel {node}` and then `populi invite` there, and let this machine join again',
  ),
  'leave.needed': entry(
    '{node} is still needed for: {what}',
    409,
    4,
    'move or end that first, while `populi admin freeze {node}` keeps new work away; `populi leave --force` gives it up',
  ),
  'leave.vote_needed': entry(
    'no other machine has taken the vote of {node}, and the mesh has no majority without it',
    409,
    4,
    'start or invite another admin whose `authority.voter` is not `never`, and try again; `populi leave --force` leaves the mesh without a leader',
  ),
  'leave.no_archive': entry(
    'cannot write the archive {path}: {reason}',
    500,
    1,
    'this machine has not left; name another folder with `populi leave --archive FOLDER`',
  ),
  'enrol.never_seen': entry(
    'this machine has never seen {node} running, and does not know its labels',
    404,
    3,
    'try `populi invite --like {node}` on another admin, or leave the option out',
  ),
  'enrol.not_ready': entry(
    'this machine has joined, but is not ready: {why}',
    503,
    5,
    'it needs no new invite; `populi doctor` looks for the cause',
  ),
} as const satisfies Record<string, ErrorEntry>
