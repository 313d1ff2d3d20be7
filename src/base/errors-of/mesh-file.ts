import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about `mesh.toml`, profiles and named paths. */
export const MESH_FILE_ERRORS = {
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
