import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about files that travel with tasks. */
export const FILES_ERRORS = {
  'files.process_lost': entry(
    'the process that moves files has ended',
    503,
    5,
    'try again: a transfer continues where it stopped; the log of the node tells why the process ended',
  ),
  'files.of_this_machine': entry(
    '{path} is made for this machine and does not go along',
    400,
    2,
    'let `setup = "uv sync"` in populi.project.toml make one there, and run `uv run train.py`',
  ),
  'files.stays_here': entry(
    '{path} does not go along, and the command needs it',
    400,
    2,
    '`--with {quoted}` takes it along',
  ),
  // After these three, another try can succeed without anybody's help, as after other errors of `net`.
  'net.files_interrupted': entry(
    'the connection broke while files were on their way',
    503,
    5,
    'try again: the transfer continues where it stopped',
  ),
  'net.files_unreachable': entry(
    'the machine that has the files cannot be reached at {hosts}: {reason}',
    503,
    5,
    'check that no firewall between the two machines blocks port {port}, then try again',
  ),
  'net.files_not_served': entry(
    'the other machine does not offer these files, or not any longer',
    409,
    5,
    'try again; `populi nodes` shows whether that machine was started again',
  ),
  'files.forgotten': entry(
    'this machine keeps no files of {id}',
    404,
    3,
    '`populi tasks` shows the tasks whose files are kept',
  ),
  'files.changed': entry(
    '{path} was changed or deleted before it was sent',
    409,
    4,
    'try again when no program writes to it, or name it in `.populiignore` so that it stays here',
  ),
  'files.disk_full': entry(
    'there is no room for {path}: the disk is full',
    507,
    6,
    'free some space, then try again: the transfer continues where it stopped',
  ),
  'files.no_room': entry(
    'the files need {needed} MB, but the disk that holds {path} has {free} MB of free space',
    507,
    6,
    'free some space on that disk, or choose another machine with `--on`',
  ),
  'files.no_room_there': entry(
    '{node} has {room} of room for files, and this folder needs {needed}',
    507,
    4,
    '`populi files --on {node}` shows what can go there',
  ),
  'files.unwritable': entry(
    'cannot write {path}: {reason}',
    403,
    4,
    'correct the permissions of its folder, then try again',
  ),
  'files.unreadable': entry(
    'cannot read {path}: {reason}',
    403,
    4,
    'correct its permissions, or name it in `.populiignore` so that it stays here',
  ),
  'files.no_folder': entry('{path} cannot go along: {reason}', 404, 3, 'change to another folder with `cd`'),
  'files.no_such_path': entry(
    '{path}, which was named with --with, is not in {folder}',
    404,
    3,
    'name a file or folder below the current one',
  ),
  'files.too_many': entry(
    '{folder} has more than {max} files and folders, most of them in {largest}',
    413,
    4,
    'if the command does not need {largest}, name it in `.populiignore`',
  ),
  'files.same_name': entry(
    '{path} and {other} are one name on the disk of the other machine',
    409,
    4,
    'rename one of them, or name it in `.populiignore`',
  ),
  'files.not_placed': entry(
    'cannot place {path}: {reason}',
    507,
    6,
    'correct that and run `populi files TASK --get`, which places the rest; nothing is lost',
  ),
  'files.not_lent': entry(
    '{node} does not let other machines use its files',
    403,
    4,
    'run `populi lend on` on {node}',
  ),
  'files.off_here': entry(
    'this machine may not use other machines',
    403,
    4,
    '`populi lend` on this machine shows which setting forbids it',
  ),
  'files.barred': entry(
    '{node} is {how}, so no files are copied to it or from it',
    403,
    4,
    '`populi admin orders` shows who ordered that and why',
  ),
  'files.too_old': entry(
    'the version of populi on {node} cannot copy files',
    409,
    4,
    'update populi on {node} and start it again',
  ),
  'files.all_here': entry(
    'both paths are on this machine',
    400,
    2,
    'use `cp -r`, or name another machine: `populi cp PATH NODE:PATH`',
  ),
  'files.no_target': entry(
    'nothing can be copied into {path} on {node}: there is no such folder',
    404,
    3,
    'make the folder first, or correct the path',
  ),
  'files.absent': entry(
    '{node} has no {path}',
    404,
    3,
    'correct the path; on another machine, relative paths begin in the home folder',
  ),
} as const satisfies Record<string, ErrorEntry>
