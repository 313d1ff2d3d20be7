import { type ErrorEntry, entry } from '../error-entry.ts'

/** The part of the error registry about `populi.project.toml`. */
export const PROJECT_ERRORS = {
  'project.invalid': entry(
    '{path}: invalid {key} "{got}": expected {accepts}',
    400,
    2,
    'correct the file, or ignore it with `--no-project`',
  ),
  'project.unknown_option': entry(
    '{path}: unknown option {key}',
    400,
    2,
    'the file can contain {known}; `--no-project` ignores it',
  ),
  'project.unreadable': entry(
    'cannot read {path}: {reason}',
    403,
    4,
    'correct its permissions, or ignore it with `--no-project`',
  ),
} as const satisfies Record<string, ErrorEntry>
