import { expect, test } from 'vitest'
import { NOTICES, type NoticeCode } from '../../src/base/index.ts'
import { repositoryFiles } from './repository.ts'

const CODES = Object.values(NOTICES).flatMap((texts) => Object.keys(texts)) as NoticeCode[]

/** For the notices that are tested by their text: the test file, and what it expects. The others are in `test/cli/notices.test.ts`. */
const TESTED_BY: Partial<Record<NoticeCode, readonly [file: string, expected: string]>> = {
  'files.results_missing': ['cli/run', 'lacks the files that task 81'],
  'files.input_collision': ['features/files/process/results', 'files.input_collision'],
  'inputs.worker_path': ['e2e/outside-on-worker', 'corpus itself'],
  'inputs.not_mounted': ['e2e/outside-on-worker', 'under that name'],
  'files.other_folder': ['e2e/experiments', 'it is the copy'],
  'files.not_uploaded': ['cli/travelling-files', 'not uploaded: data'],
  'environment.unread_indexes': ['features/environments/home', 'environment.unread_indexes'],
  'inputs.no_locale': ['e2e/inputs', 'lacks the locale'],
  'task.member_outputs_left': ['e2e/outside-on-worker', 'further outputs'],
  'inputs.missed': ['e2e/missed-paths', 'has looked for'],
  'inputs.placeholder': ['e2e/missed-paths', 'an empty place'],
  'inputs.undecided': ['e2e/inputs', 'passes that'],
  'inputs.stay': ['e2e/inputs', 'because it has an address'],
  'inputs.worker_unused': ['e2e/private-inputs', 'does not use rent'],
  'files.named_inputs': ['features/files/process/named-inputs', 'files.named_inputs'],
  'files.not_in_snapshot': ['features/files/process/results', 'not in the snapshot'],
  'files.after_wins': ['features/files/process/store', 'not as they are in the folder'],
  'files.follows_edits': ['e2e/experiments', 'when its turn comes'],
  'files.restarted': ['e2e/experiments', 'was restarted on attic'],
  'files.checkpoints_downloaded': ['e2e/results', 'downloaded as of its last checkpoint'],
  'files.decomposed': ['e2e/experiments', '/NFD'],
  'files.moved_on_worker': ['features/files/process/reenter', 'is now called'],
  'files.pool_outdated': ['e2e/python/programs', 'only a new pool gets'],
  'files.copied_as_folder': ['e2e/copy', 'the folder itself was copied'],
  'task.dependency_failed': ['cli/notices', 'so this one is cancelled'],
  'task.background_work': ['exec/left-running', 'the task waits for'],
  'task.earlier_failures': ['cli/task-selection', 'already failed: typo'],
  'task.output_lost': ['e2e/recorded-values', 'of its members are missing'],
  'task.input_unused': ['e2e/problems', 'gets no standard input'],
  'task.started_again': ['cli/detached', 'started more than once'],
  'task.path_unreplaced': ['cli/notices', 'is not replaced.'],
  'task.typed_elsewhere': ['features/anywhere/whose-task', '(train) was typed on attic'],
  'task.name_shared': ['features/anywhere/whose-task', 'which was typed here, and not task'],
  'task.last_machine': ['cli/habits', 'only the last --on'],
  'task.placeholder': ['cli/array-options', 'is passed on as it is'],
  'task.variables_left_out': ['cli/exported-variables', 'does not get'],
  'task.variables_changed': ['e2e/exported-variables', 'which differ from those of task'],
  'task.env_file': ['cli/secrets', 'has no variables'],
  'task.setup_skipped': ['cli/project', 'setup .* does not run'],
  'task.may_suspend': ['packages/awake', 'may suspend during'],
  'task.retry_differs': ['e2e/keepers', 'does not wait for the tasks in --after'],
  'task.code_changed': ['e2e/runs', 'the code has changed since task'],
  'task.other_image': ['e2e/containers', 'sends yours'],
  'task.volumes_deleted': ['cli/notices', 'volumes last through'],
  'container.link': ['exec/containers/image-defaults', 'cannot follow the link'],
  'container.user': ['exec/containers/image-defaults', 'not as the image'],
  'container.setup_order': ['exec/containers/image-defaults', 'put `/entry` before'],
  'dataset.old_copy': ['e2e/datasets', 'is out of reach, so the command gets the data set'],
  'task.dependents_cancelled': ['e2e/grids', 'cancelled too'],
  'environment.not_built': ['e2e/environments', 'could not build your Python environment'],
  'environment.incomplete': ['e2e/environments', 'lacks far'],
  'environment.unverified': ['e2e/environments', 'may differ from yours'],
  'environment.no_gpu': ['e2e/environments', 'cannot use the GPU'],
  'environment.no_card': ['e2e/gpu-builds', 'update the driver to 580'],
  'environment.pixi_platforms': ['e2e/gpu-builds', 'has no platform for Linux'],
  'environment.other_path': ['e2e/environments', 'a script names ~/x'],
  'environment.unsent_variables': ['projects/environments', 'lacks these variables'],
  'schedule.percent': ['features/schedules/commands', 'write a plain %'],
  'schedule.doubt': ['features/schedules/commands', 'a crontab needs both'],
  'secret.login_expires': ['e2e/hub-login', 'login expires in'],
  'secret.old_copy': ['e2e/secrets', 'still have the old value'],
}

const textOf = (start: string): string =>
  repositoryFiles()
    .flatMap(({ path, text }) => (path.startsWith(start) && path !== 'src/base/notices.ts' ? text : []))
    .join('\n')

test('every notice is used by the source, and has a test', () => {
  const source = textOf('src/')
  expect(CODES.filter((code) => !source.includes(`'${code}'`))).toEqual([])
  const hasTest = (code: NoticeCode) => {
    const [file, expected] = TESTED_BY[code] ?? ['cli/notices', `'${code}'`]
    return textOf(`test/${file}.`).includes(expected)
  }
  expect(CODES.filter((code) => !hasTest(code))).toEqual([])
})

test('files have at most 35 notices', () => {
  expect(CODES.filter((code) => code.startsWith('files.')).length).toBeLessThanOrEqual(35)
})

test('no warning is printed past the registry', () => {
  expect(textOf('src/')).not.toContain('populi: warning')
})
