/**
 * All notices. A notice rests on something that has happened, and that the user can act on (ADR 0119).
 * `npm run rewrite` writes `docs/reference/notices.md` from this table.
 */

import { toUserPath } from './outside-paths.ts'

/** The gravest comes first. `missing`: results or inputs are not where they should be. `detail` is printed only with `--verbose`. */
export const NOTICE_RANKS = ['missing', 'changed', 'detail'] as const

export const NOTICES = {
  missing: {
    'files.damaged':
      'these results were missing, cut short or filled with NUL bytes, as after a power cut, and have replaced no file here: {paths}; `populi cp {task}:PATH FOLDER/` fetches what the worker still has, and `populi retry {task}` makes them again',
    'files.waiting': '{node} keeps {files}{detail}; `populi files {task} --get` downloads the results',
    'files.download_failed': 'the results still wait on {node}: {error}',
    'files.conflict': '{path} {cause}, so the result was saved as {as}',
    'files.collision':
      'several commands have written {paths} in copies of their own, so {outcome}; with `--shared-folder`, the members of an array on one machine use one copy, and `--after` lets one task wait for another',
    'files.refused': 'not downloaded, because {cause}: {paths}',
    'inputs.unlisted_results':
      'the command has written {paths}, beyond the paths that travel with it, so those results are in {folder}; `--with PATH` lets a command write there',
    'files.not_downloaded': '{path} stays on {node}: {cause}',
    'task.member_outputs_left':
      'further outputs of the members stay on their workers, outside of the folder; `populi files MEMBER` names those of each',
    'dataset.files_left':
      '{node} keeps what the command has {change}, and no other task sees it: {paths}; {advice}',
    'dataset.files_replaced':
      'the command has replaced files of a data set, and your folder still has the old ones: {paths}; {advice}',
    'files.results_missing': '{reader} lacks {files}; {advice}',
    'files.input_collision':
      'commands that ran at the same time have written the same file, and this one gets only the version of the one that ended last: {paths}',
    'files.commits': 'the command has made commits or refs; `{command}` imports them',
    'inputs.missed':
      'the command has looked for {paths} and not got what this machine has there, so its result may differ; `{options}` sends that',
    'inputs.placeholder':
      'your machine lacks {paths}, so on {node} it was an empty place for results, and the command has left it empty; if it should have filled that, let it test for a file in it',
    'inputs.worker_path':
      '{node} has {paths} itself {detail}, so the command uses that, and what it writes there is not downloaded',
    'inputs.not_mounted':
      'on {node}, the command does not find {paths} under that name, except through arguments and variables, because it cannot be mounted: {cause}',
    'files.other_folder': '{subject} names {place}; with `--same-path` {effect}',
    'task.dependency_failed':
      'task {task} {ended}, so this one is cancelled without running; `--after {task}:any` would run it all the same',
    'task.dependents_cancelled':
      'cancelled too, because of --after: {tasks}; `populi retry {task}` and then `populi retry {first}` submit them again',
    'task.earlier_failures':
      'the exit code leaves out tasks that had already failed: {tasks}; `--since {hours}h` counts them',
    'task.output_lost':
      '{bytes} bytes of the output of {subject} are missing, because the worker had no space for them; `populi logs {task}` shows where',
    'task.input_unused': '{reader} no standard input; {advice}',
    'environment.not_built':
      '{node} could not build your Python environment: {cause}. The command runs without it{difference}',
    'environment.incomplete': 'on {node}, your Python environment lacks {packages}',
    'environment.unverified':
      'on {node}, these packages come from their index or URL, and may differ from yours: {packages}; to send your own, put its sources into your folder and install it from there',
    'environment.other_path':
      'a script names {path}, which on {node} is not in your Python environment; `$VIRTUAL_ENV` or `$CONDA_PREFIX` names its folder there',
    'environment.unsent_variables':
      'the command lacks these variables of your conda environment: {names}; `--env {first}` passes one',
    'environment.unread_indexes':
      '{path} cannot be read for its package indexes, so a worker does not know them: {cause}',
    'environment.no_card':
      '{framework} has no build for the cards and drivers that this task can get, so it cannot use its GPU; {fix}',
    'environment.pixi_platforms':
      '{path} has no platform for Linux, so pixi fails on a worker; `pixi workspace platform add linux-64` adds it',
    'environment.no_gpu': 'on {node}, {packages} cannot use the GPU of this task: {cause}',
    'secret.login_expires':
      'your Hugging Face login expires in {left}, and a task cannot renew it; if this one may need it for longer, type `hf auth login` and submit it again',
    'task.advice': '{advice}',
  },
  changed: {
    'inputs.no_locale':
      '{node} lacks the locale {locales}, so programs of the command had the order and formats of C; `sudo apt install locales-all` there adds it, and `--env LC_ALL=C` does without yours',
    'inputs.undecided':
      'the project names {names}, which the command does not get; `--inputs all` passes that, and `--inputs git` ends this notice',
    'inputs.stay': 'the command does not get {names}, because {cause}',
    'inputs.worker_unused':
      'the task does not use {nodes}, which may not get {names}; {trust} or `--inputs git` changes that',
    'files.named_inputs':
      'uploaded although git ignores them, because the command names them: {paths}; a line in .populiignore keeps one here',
    'files.not_uploaded': 'not uploaded{cause}: {paths}; {advice}',
    'files.not_in_snapshot': 'not in the snapshot of the task, and taken as it is at the upload: {paths}',
    'files.after_wins':
      'the task gets these files as the tasks in --after have left them, {difference}: {paths}',
    'files.follows_edits': 'the task takes {version}, because {cause}',
    'files.restarted': '{task} was restarted{detail}',
    'files.checkpoints_unused': 'these checkpoints {cause}: {paths}',
    'files.checkpoints_downloaded':
      'downloaded as of its last checkpoint: {paths}; `populi retry {task}` begins with them',
    'files.folder_replaced':
      'the folder was replaced after the submission, and the results are in the new one at that path',
    'files.deduplicated':
      'lines or other changes of the command were made here or by another command as well, and are kept only once in {paths}; if each must count, use one file per command, `--after`, or `--shared-folder` with `--on`',
    'files.recreated':
      'the command changed files that were deleted or moved here meanwhile, so they are back: {paths}',
    'files.displaced': '{cause}; {where}',
    'files.stale':
      'a program has the old version of {paths} open or mounted, and sees the new one only if it opens that again',
    'files.deleted':
      '`--delete` has deleted {paths}; `populi files {task} --to FOLDER` restores them while the store has space',
    'files.not_deleted': '{what}, but {cause}',
    'files.decomposed':
      'Linux does not find these names as people type them, because they are stored in the Unicode form NFD; rename them, or use a pattern: {paths}',
    'dataset.old_copy':
      '{source} is out of reach, so the command gets the data set {name} as it was {age} ago',
    'task.typed_elsewhere': 'task {task} ({name}) was typed on {node}',
    'task.name_shared':
      '{name} means task {task}, which was {origin}, and not task {other} ({state}), which was {otherOrigin}',
    'task.code_changed':
      'the code has changed since task {task}: {paths}; `populi retry --same-code {task}` runs it as it was',
    'task.other_image':
      '{node} has a build of {image} from {there}, and yours is from {here}; `{command}` sends yours',
    'files.moved_on_worker': 'the {path} that was made on the worker is now called {as}',
    'files.pool_outdated':
      'the folder has changed since the first call of this pool, and only a new pool gets: {paths}',
    'files.copied_as_folder': 'the folder itself was copied, to {path}; {advice} to copy only what is in it',
    'task.started_again':
      '{tasks} started more than once, and may have made changes twice; `populi task {task}` says why',
    'task.background_work':
      'the command has ended, and the task waits for what it has started in the background: {processes}',
    'task.left_running':
      'ended what the command had left running: {processes}; `populi submit --on {node} -- PROGRAM` starts a program that keeps running',
    'task.path_unreplaced': '@{name} in {place} is not replaced, because {cause}',
    'task.last_machine':
      'only the last --on counts; to run on several machines, type the command once for each, or use --everywhere for all',
    'task.placeholder': '{word} is passed on as it is; {advice}',
    'task.env_file': '{cause}',
    'task.variables_changed':
      'the new task has the variables of this shell, which differ from those of task {task} in {names}; `--same-code` takes its files and variables',
    'task.variables_left_out': 'the task does not get {names}, because {cause}',
    'task.setup_skipped': 'the setup of {path} does not run, because {cause}',
    'task.may_suspend':
      '{node} may suspend during this task, because polkit refuses its sleep lock; `populi doctor` on {node} prints the command that allows it',
    'container.link': 'the container cannot follow the link {link}; add its target to [paths] and --path',
    'container.user': "the command runs as {account}, not as the image's user {user}; {cause}",
    'container.setup_order':
      "the setup runs without the image's entry point; if that activates an environment, as for conda, put `{command}` before each command of the setup",
    'schedule.percent':
      'cron turns \\% into %, and a schedule does not; if this line is from a crontab, write a plain %',
    'schedule.doubt': '{cause}',
    'secret.old_copy': '{cause}',
    'task.retry_differs': 'the new task {difference}',
  },
  detail: {
    'files.merged': 'lines that were appended at the same time are merged in {paths}',
    'files.cache_kept':
      '{node} keeps {paths} for the next command; `populi cp {task}:PATH .` fetches from there',
    'files.attributes_lost': '{cause}: {paths}',
    'task.volumes_deleted':
      "the image's volumes last through restarts, and are deleted when the task is cancelled or fails; keep lasting data in a `--path`",
  },
} as const satisfies Record<(typeof NOTICE_RANKS)[number], Record<string, string>>

const TEXTS = { ...NOTICES.missing, ...NOTICES.changed, ...NOTICES.detail }
export type NoticeCode = keyof typeof TEXTS

type FieldsOf<Text> = Text extends `${string}{${infer Name}}${infer Rest}` ? Name | FieldsOf<Rest> : never

/** `code` is empty for a stored warning that has none. */
export interface Notice {
  readonly code: string
  readonly text: string
}

export const NAMED_MAX = 3

/** Lists the first few, as in `a, b, c and 2 more`. @param total the full count, if `all` is already cut. */
export const formatFirstFew = (all: readonly string[], total = all.length): string =>
  `${all.slice(0, NAMED_MAX).map(toUserPath).join(', ')}${total > Math.min(NAMED_MAX, all.length) ? ` and ${total - Math.min(NAMED_MAX, all.length)} more` : ''}`

/** @returns one notice, or none if a field is an empty list or `undefined`. */
export function notice<Code extends NoticeCode>(
  code: Code,
  fields: Readonly<Record<FieldsOf<(typeof TEXTS)[Code]>, string | number | readonly string[] | undefined>>,
): Notice[] {
  const values: Record<string, string | number | readonly string[] | undefined> = fields
  if (Object.values(values).some((one) => one === undefined || (typeof one === 'object' && one.length === 0)))
    return []
  const fill = (_: string, name: string, value = values[name]): string =>
    typeof value === 'object' ? formatFirstFew(value) : toUserPath(String(value))
  return [{ code, text: TEXTS[code].replace(/\{(\w+)\}/g, (whole, name: string) => fill(whole, name)) }]
}

/** For a worker, which writes its notices into the output of the command. */
export const formatNoticeLines = (all: readonly Notice[]): string =>
  all.map(({ text }) => `populi: ${text}\n`).join('')

/** The position of a notice's rank in `NOTICE_RANKS`. */
export const rankOf = ({ code }: Notice): number =>
  Object.hasOwn(NOTICES.missing, code) ? 0 : Object.hasOwn(NOTICES.detail, code) ? 2 : 1

/** The form of notices in JSON, with their codes beside the texts. */
interface Warnings {
  readonly warnings?: readonly string[] | undefined
  readonly warningCodes?: readonly string[] | undefined
}

export const toWarnings = (all: readonly Notice[]): { warnings?: string[]; warningCodes?: string[] } =>
  all.length === 0 ? {} : { warnings: all.map(({ text }) => text), warningCodes: all.map(({ code }) => code) }

export const fromWarnings = ({ warnings = [], warningCodes = [] }: Warnings = {}): Notice[] =>
  warnings.map((text, at) => ({ code: warningCodes[at] ?? '', text }))
