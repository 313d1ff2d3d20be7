import { type ErrorEntry, entry } from '../error-entry.ts'

/** Errors about the data sets of a task. */
export const DATASET_ERRORS = {
  'dataset.empty': entry(
    'the data set {path} on {node} has no files, or only hidden ones',
    409,
    4,
    'mount its disk, or correct the path; the copies on workers stay as they are',
  ),
  'dataset.no_folder': entry(
    '{path} on {node} is no folder',
    400,
    2,
    'name the folder that it is in, or upload it with `--with`',
  ),
  'dataset.incomplete': entry(
    'the data set {path} on {node} has links that lead nowhere or in a circle, or names that are not UTF-8: {paths}',
    409,
    4,
    'mount the disk that they lead to, or delete or rename them',
  ),
  'dataset.no_room': entry(
    '{node} lacks {lacks} of free space for the data set {name}, which has {size}',
    507,
    6,
    '`populi files --on {node}` shows what it keeps, and `--on` chooses another machine',
  ),
  'dataset.source_away': entry(
    '{source} is out of reach, and {node} has no complete copy of its data set {name}',
    503,
    5,
    'switch {source} on',
  ),
  'dataset.state_gone': entry(
    'the data set {name} has changed on {source}, and no machine has the state {state} of this task any more',
    410,
    4,
    'a plain `populi retry ID`, without `--failed` and `--same-code`, takes the data as it is now',
  ),
  'dataset.changed': entry(
    'the data set {name} on {node} was not in the state {state}: {cause}',
    409,
    1,
    '{remedy}',
  ),
  'dataset.not_prepared': entry(
    'task {task} in --after has changed {paths} only in its own copy of the data set {name}, so this task would read old data',
    409,
    4,
    'run the preparation with `--with {name}` instead of `--dataset {name}` (and `--delete` if it deletes files), or submit this task again without `--after`',
  ),
  'dataset.not_named': entry(
    'no task for {node} has the data set {path}',
    403,
    4,
    'name it with `--dataset`',
  ),
} as const satisfies Record<string, ErrorEntry>
