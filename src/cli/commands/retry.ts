import { realpathSync } from 'node:fs'
import type { Command } from 'commander'
import {
  CodedError,
  listTasksOfRanges,
  type Notice,
  notice,
  present,
  quoteForShell,
  type TaskId,
  toCodedError,
  tryOrUndefined,
} from '../../base/index.ts'
import { collapseToRanges } from '../../base/values/index.ts'
import type { TaskView } from '../../node/control/index.ts'
import { refuseConflictingOptions } from '../array-options.ts'
import {
  addCommand,
  type Cli,
  findFeatureNeed,
  type SweepPart,
  type SweepRun,
  VERBOSE_OPTION,
} from '../command.ts'
import { listFileNotices, listUploadNotices } from '../render/file-notices.ts'
import { findWaitingResults, formatDownloadSummary } from '../render/files.ts'
import { formatKeeperNote } from '../render/task.ts'
import { type RetryFlags, readRetryChanges, type TypedChanges } from '../retry-options.ts'
import { isOpenFailure, isUnfinished, listNamedParts, listSweepParts, listSweepRuns } from '../sweep-parts.ts'
import { addTaskFlags } from '../task-request.ts'
import { collectRetrySecrets } from '../variable-options.ts'

type RetryOptions = RetryFlags & { failed?: boolean; force?: boolean; sameCode?: boolean }

export function addRetryCommand(cli: Cli, program: Command): void {
  const command: Command = addCommand<RetryOptions>(cli, program, 'retry', {
    group: 'tasks',
    summary: 'submit a task again, or correct one that waits',
    usualOptions: ['--failed', '--same-code', '--force', '--on', '--min-vram', '--env', '--timeout'],
    description:
      'Prints the id of a new task with the same command and options, except --deadline. Any option of `submit`, and a new command after --, changes them. A task that still waits is replaced, and the new one keeps its place and the tasks that come after it. Otherwise it waits only for those tasks in --after that were retried too. A folder is uploaded as it is now, with the variables that this shell exports. For a task of a keeper, that holds only on the machine where it was typed. The results of the tasks that the old one came after still replace newer files. Secrets are read again from this shell, their env file or the store.',
    examples: [
      'populi retry 4711',
      'populi retry --failed sweep --min-vram 20GiB',
      'populi retry 4711 -- python3 train.py --batch 16',
      "populi retry --same-code 'sweep[2]'",
    ],
    run: async (options, [id = '', ...argv]) => {
      const { failed: onlyFailed = false, force } = options
      const named = await cli.task(id, force ? 'end' : 'own')
      const targets = onlyFailed
        ? await listFailures(cli, id, named, options)
        : [await chooseWholeSweep(cli, id, named, options)]
      for (const { task, ...chosen } of targets)
        await retry(cli, command, id, task, { ...options, argv, ...chosen })
    },
  })
    .argument('<id>', 'id or name of a task or array that has ended or still waits, or `last`')
    .argument('[command...]', 'another program and its arguments; put -- before them')
    .option(
      '--same-code',
      'use the files and exported variables that the task was submitted with, instead of those of now',
    )
    .option('--failed', 'repeat only what failed, was cancelled or never started')
    .option(
      '--force',
      'first give an unfinished task up, as `populi cancel --force` does; both may then run at once',
    )
  addTaskFlags(cli, command, 'submit').option(...VERBOSE_OPTION)
}

/** @param id the word that has selected the task. */
async function retry(
  cli: Cli,
  command: Command,
  id: string,
  task: TaskId,
  options: RetryOptions & { readonly argv: readonly string[] } & Omit<Target, 'task'>,
): Promise<void> {
  const { failed: onlyFailed = false, force, argv, members, indices } = options
  const given = await readRetryChanges(cli, command, task, options, argv)
  const array = { ...given.changes?.array, indices }
  const typed = indices ? { ...given, changes: { ...NO_CHANGES, ...given.changes, array } } : given
  if (options.sameCode) return await repeatWithSameCode(cli, task, options, typed)
  refuseConflictingOptions('--failed', onlyFailed ? { '--array': options.array, '--each': options.each } : {})
  const secrets = await collectRetrySecrets(cli, task, options, undefined, typed)
  const variables = await cli.features
    .find((one) => one.readRetryVariables)
    ?.readRetryVariables?.(cli, task, typed.changes)
  if (force === true) await giveUp(cli, task)
  const begunUnixMs = cli.io.now()
  const request = { onlyFailed: onlyFailed && !members, replacesWaiting: !members, ...secrets }
  const exportedValues = variables?.values
  const changes =
    (members ?? exportedValues) ? { ...NO_CHANGES, ...typed.changes, members, exportedValues } : typed.changes
  const again = await cli.client.retry(task, { ...request, changes })
  await cli.answer(again, ({ taskId }) => `${taskId}\n`)
  const { sent, inside } = again.folder ?? {}
  // The new task exists already, so a failed lookup must not fail the command.
  const old = await cli.client.task(task).catch(() => undefined)
  const size = again.array?.size
  const isFresh = (old?.folder?.home?.atUnixMs ?? 0) >= begunUnixMs
  const isOrphan = old?.reason === 'dependency_failed' && again.afterRetries === undefined
  const differences = [
    id === task ? undefined : describeOtherFolder(again, cli.io.cwd),
    describeKeptData(again),
    old?.reason === 'dataset_not_prepared' && again.afterRetries === undefined
      ? 'reads its data sets as their sources have them, without the changes that its --after has made only in its own copy'
      : undefined,
    isOrphan
      ? 'does not wait for the tasks in --after; to wait, cancel it, retry those, and then retry it again'
      : undefined,
    ...(old?.reason === 'dependency_failed' ? await describeOpenFailures(cli, again) : []),
    again.folder?.isCopy
      ? `has the files that ${again.typedOn} uploaded last to the keeper; \`populi retry ${task}\` on ${again.typedOn} would upload its edits`
      : undefined,
  ]
  // The JSON of the new task does not show what it lacks from the old one.
  await cli.notices.print(
    [
      old ? listMissingFiles(old, cli.io.now()) : [],
      sent ? listUploadNotices(sent, inside) : [],
      variables?.notices ?? [],
      await listFeatureNotices(cli, again),
      differences.flatMap((difference) => notice('task.retry_differs', { difference })),
      old?.folder?.home?.state === 'home' && (isFresh || (old.restartsAlways && !old.server)) && !cli.json
        ? listFileNotices(isFresh ? old : { ...old, folder: { ...old.folder, home: undefined } })
        : [],
    ].flat(),
  )
  const lines = [
    old?.successor === again.taskId && `the new task has the place of task ${task}, which had not started`,
    size &&
      `the new array has ${size} ${size === 1 ? 'member' : 'members'}${old?.successor && old.array && old.array.size !== size ? ` instead of ${old.array.size}` : ''}`,
    old && isFresh && formatDownloadSummary(old),
    again.afterRetries &&
      `the new task comes after task ${again.afterRetries.join(', ')}, the ${again.afterRetries.length === 1 ? 'retry' : 'retries'} of its --after`,
    again.noKeeper
      ? `this machine has to stay on, because no other machine keeps the task (${again.noKeeper})`
      : again.typedOn &&
        !again.folder?.isCopy &&
        !cli.json &&
        ((await findFeatureNeed(cli, again)) ?? formatKeeperNote(again)),
  ]
  for (const line of cli.json ? [] : lines) if (line) await cli.say(`populi: ${line}\n`)
}

/** The new task waits for the retries of a sweep in `--after`, which may have left out some of its failed members. */
async function describeOpenFailures(cli: Cli, { afterRetries, folder }: TaskView): Promise<string[]> {
  const [seen, differences] = [new Set<TaskId>(), [] as string[]]
  for (const id of afterRetries ? [...listTasksOfRanges(folder?.after), ...afterRetries] : []) {
    if (seen.has(id)) continue
    const parts = await cli.client
      .task(id)
      .then((task) => listSweepParts(cli, task))
      .catch(() => [])
    for (const { task } of parts) seen.add(task.taskId)
    const { task } = parts.find(isOpenFailure) ?? {}
    if (task === undefined) continue
    const sweep = quoteForShell([parts[0]?.task.name ?? task.taskId])
    differences.push(
      `runs although members of ${sweep} in --after have failed; \`populi retry --failed ${sweep}\` repeats them`,
    )
  }
  return differences
}

const NO_CHANGES = { cwd: undefined, env: {}, on: undefined, timeoutMs: undefined }

interface Target {
  readonly task: TaskId
  /** The failed members to repeat, unless these are simply those that have not completed. */
  readonly members?: readonly number[]
  /** The members of the new array, as with `--array`. */
  readonly indices?: [number, number][]
}

/** The newest array of a sweep may have only a few members, but it has the values of all. */
async function chooseWholeSweep(cli: Cli, typed: string, id: TaskId, options: RetryOptions): Promise<Target> {
  const hasList = options.array ?? options.each ?? options.grid ?? options.everywhere
  const parts = hasList ? [] : await listNamedParts(cli, typed, id)
  const [own, open] = [parts.find(({ task }) => task.taskId === id), parts.find(isUnfinished)]
  if (parts.length === 0 || (own && isUnfinished(own))) return { task: id }
  if (open && !options.force && !options.sameCode) {
    const why = `task ${open.task.taskId} of its sweep has not ended; --failed repeats the members that have failed`
    throw new CodedError('task.no_retry', { taskId: id, why })
  }
  // A grid with other names has begun its numbers anew.
  const listNames = (run: SweepRun | undefined) =>
    run?.view?.partOf && Object.keys(run.view.values ?? {}).join()
  const names = listNames(own?.runs[0])
  const numbers = listSweepRuns(parts).flatMap((run) =>
    names === undefined || (listNames(run) ?? names) === names ? run.number : [],
  )
  return { task: id, indices: collapseToRanges([...new Set(numbers)]).map(([first, last]) => [first, last]) }
}

/** The tasks that `--failed` repeats. */
async function listFailures(
  cli: Cli,
  typed: string,
  id: TaskId,
  { grid, force }: RetryOptions,
): Promise<readonly Target[]> {
  const parts = await listSweepParts(cli, await cli.client.task(id))
  const choose = (part: SweepPart, members: readonly number[]): Target =>
    part.task.array && (grid || isUnfinished(part) || members.length < part.incomplete.length)
      ? { task: part.task.taskId, members }
      : { task: part.task.taskId }
  const own = parts.find(({ task }) => task.taskId === id)
  // Giving an array up makes failures of its other members too.
  if (force && own && isUnfinished(own)) return [{ task: id }]
  const failures = id.startsWith(typed)
    ? []
    : parts.filter((part) => part.open.length > 0 && !(force && isUnfinished(part)))
  if (failures.length === 0) return [own?.incomplete.length ? choose(own, own.open) : { task: id }]
  // Only the newest array has the values of all members.
  if (grid) return [{ task: id, members: failures.flatMap(({ open }) => open) }]
  return failures.map((part) => choose(part, part.open))
}

async function repeatWithSameCode(
  cli: Cli,
  id: TaskId,
  options: RetryOptions,
  typed: TypedChanges,
): Promise<void> {
  refuseConflictingOptions('--same-code', {
    '--failed': options.failed,
    '--force': options.force,
    '--with': options.with,
    '--follow-edits': options.followEdits,
  })
  const repeat = present(
    cli.features.find((one) => one.repeatWithSameCode)?.repeatWithSameCode,
    'the feature runs',
  )
  const again = await repeat(
    cli,
    id,
    (sources) => collectRetrySecrets(cli, id, options, sources, typed),
    typed.changes,
  )
  await cli.answer(again, ({ taskId }) => `${taskId}\n`)
  if (again.folder?.sent) await cli.notices.print(listUploadNotices(again.folder.sent))
  await cli.notices.print(notice('task.retry_differs', { difference: describeKeptData(again) }))
  await cli.notices.print(await listFeatureNotices(cli, again))
}

/** The new task exists already, so an error must not fail the command. */
async function listFeatureNotices(cli: Cli, task: TaskView): Promise<readonly Notice[]> {
  const lists = await Promise.all(
    cli.features.map((one) => one.listRetryNotices?.(cli, task).catch(() => [])),
  )
  return lists.flatMap((list) => list ?? [])
}

const describeKeptData = ({ keepsDataOf, name }: TaskView): string | undefined =>
  keepsDataOf &&
  `keeps its data sets as they were before the retry of its --after, so that the results stay comparable; a plain \`populi retry ${quoteForShell([name?.replace(/\[\d+\]$/, '') ?? keepsDataOf])}\` takes the new data`

/** A name means the newest task, which may come from a copy of the current folder. */
function describeOtherFolder({ folder }: TaskView, cwd: string): string | undefined {
  if (folder === undefined || folder.isCopy) return undefined
  const isInside = [cwd, tryOrUndefined(() => realpathSync(cwd))].some((one) =>
    `${one}/`.startsWith(`${folder.path}/`),
  )
  return isInside ? undefined : `runs the folder ${folder.path}, not the current one`
}

/** At home, a command that is started again finds what it had written before it was interrupted. */
function listMissingFiles(old: TaskView, nowUnixMs: number): Notice[] {
  const { taskId, folder, submitter, mayBeRunning } = old
  if (folder === undefined || folder.home?.state === 'home') return []
  const { checkpoint, home, unfetched, stays = [] } = folder
  const waiting = findWaitingResults(old, nowUnixMs)
  const isWhole = waiting?.files === checkpoint?.home?.files && waiting?.bytes === checkpoint?.home?.bytes
  const hasMore = waiting && (!isWhole || stays.some(({ because }) => because === 'recent'))
  const isAtKeeper = checkpoint !== undefined && checkpoint.home === undefined
  const isUnreported = mayBeRunning && !(home ?? unfetched)
  const unreached = isAtKeeper ? submitter : isUnreported ? old.node : undefined
  const node = hasMore ? waiting.node : unreached
  const except = checkpoint?.home === undefined ? '' : ', except the checkpoints in this folder'
  return notice('files.results_missing', {
    reader: 'the new task',
    files: node && `the files that task ${taskId} has left on ${node}${except}`,
    advice: `\`populi files ${taskId} --get\` downloads them`,
  })
}

async function giveUp(cli: Cli, id: TaskId): Promise<void> {
  try {
    await cli.client.cancel(id, { force: true })
  } catch (thrown) {
    if (toCodedError(thrown).code !== 'task.ended') throw thrown
  }
}
