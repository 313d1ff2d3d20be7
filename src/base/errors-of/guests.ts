import { type ErrorEntry, entry } from '../error-entry.ts'

/** Errors about guests: untrusted submitters whose tasks run in a sandbox. */
export const GUEST_ERRORS = {
  'guest.not_submitter': entry(
    '{node} has the role {role}, but `share` is for submitters, and `trust` and `confine` are for submitters and workers',
    400,
    2,
    '`populi guests` lists them',
  ),
  'guest.no_sandbox': entry(
    'the machine cannot confine the task of a guest: {reason}',
    503,
    1,
    '`populi guests` on that machine says what to install',
  ),
  'guest.folder_hidden': entry(
    'a guest does not see the folder {path}; leave out `--cwd`, or send your own folder with `--files`',
    403,
    1,
    '`populi run --files -- COMMAND` runs in a copy of the current folder',
  ),
  'guest.desktop_exposed': entry(
    "a guest's container could control the desktop of the machine through the socket {socket}; run the task without `--image`, or on a machine without a desktop",
    403,
    1,
    'the owner of that machine can lift this with `populi guests trust NODE`',
  ),
  'guest.path_exposed': entry(
    "a guest's container cannot have the path {path}, because it contains files of the machine's owner that must stay hidden; run the task without `--image`",
    403,
    1,
    'the owner of that machine can name a folder in `[paths]` that contains no home folder and no data directory',
  ),
  'guest.not_shared': entry(
    'the owner of the machine has not shared {what} with this guest; there, `populi guests share {share}` does that',
    403,
    1,
    '`populi guests` on that machine lists what each guest can reach',
  ),
  'guest.needs_token': entry(
    "a guest's task runs on this machine, so callers in a sandbox, a container or an SSH tunnel need a token",
    403,
    4,
    'set POPULI_MODELS_TOKEN for the node, and send it as the API key',
  ),
} as const satisfies Record<string, ErrorEntry>
