import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about `mesh.toml`, profiles and named paths. */
export const MESH_FILE_ERRORS = {
  'apply.invalid': entry('{where}: {flaw}', 400, 2, 'correct the file and try again; nothing was changed'),
  'apply.unreadable': entry(
    'cannot read {path}: {reason}',
    404,
    3,
    'name the file after the command; `populi apply --help` shows what it contains',
  ),
  'dev.foreign_folder': entry(
    '{path} is not the private folder that `populi dev` makes, so others may know its keys or have written its settings',
    403,
    4,
    'delete it, also from the repository if it came from there, and run `populi dev` again',
  ),
  'path.missing': entry(
    '{node} has no path named {name}',
    409,
    4,
    '`populi nodes` shows the names in `[paths]` of each machine',
  ),
  'profile.no_dev': entry(
    'there is no mesh for development in {folder} or above it',
    404,
    3,
    'run `populi dev` in the folder that has mesh.toml',
  ),
} as const satisfies Record<string, ErrorEntry>
