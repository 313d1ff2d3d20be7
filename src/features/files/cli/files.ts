import { resolve } from 'node:path'
import type { Command } from 'commander'
import {
  CodedError,
  invalidInput,
  isAbridged,
  LIMITS,
  type TaskId,
  toCodedError,
} from '../../../base/index.ts'
import {
  addCommand,
  type Cli,
  canPromptUser,
  confirmWithUser,
  exitCodeOfDamage,
  listNamedParts,
  mentionOtherParts,
  parseAttemptOption,
  reportError,
  type SweepPart,
  TransferProgressLine,
} from '../../../cli/index.ts'
import {
  describeEarlierAttempt,
  type EarlierAttemptView,
  findWaitingResults,
  formatDownloadSummary,
  formatFileCountAndSize,
  formatReplacedResults,
  formatTruncatedList,
  listFileNotices,
  printable,
} from '../../../cli/render/index.ts'
import type { TaskDetailView, TaskView } from '../../../node/control/index.ts'
import { FILES_CALLS } from '../spec.ts'
import { formatKeptFiles, formatKeptResults, formatPlannedDeletion } from './render-kept-files.ts'

const POLL_EVERY_MS = 250
/** The same exit code as `net.peer_unreachable`. */
const EXIT_NOT_NOW = 5

interface FilesOptions {
  readonly on?: string
  readonly get?: boolean
  readonly to?: string
  readonly inputs?: boolean
  readonly restore?: boolean
  readonly attempt?: number
  readonly delete?: boolean
}

export function addFiles(cli: Cli, program: Command): void {
  addCommand<FilesOptions>(cli, program, 'files', {
    group: 'access',
    summary: 'show the folders and results of tasks that a machine keeps',
    description:
      'A machine keeps the copy of a folder in which commands of `populi run --files` ran, so that the next one starts sooner. It deletes copies by itself when it needs the space. With a task, the command shows the files that the task has made. Those of a cancelled task wait on the other machine until --get downloads them. For a running task, --get fetches what it has made so far.',
    examples: ['populi files --on nas', 'populi files 62290318 --get'],
    run: async (options, [task]) => {
      if (options.inputs && options.to === undefined)
        throw invalidInput('--inputs', 'no --to', 'a folder: `populi files 4711 --inputs --to old`')
      if (options.restore) await restoreDisplaced(cli, task, options)
      else if (options.to !== undefined) await copyResults(cli, task, options.to, options)
      else if (task === undefined)
        await (options.get && options.attempt === undefined ? getAllResults : showKept)(cli, options)
      else if (options.on !== undefined) await showKeptResults(cli, await cli.task(task, 'read'), options)
      else {
        const id = await cli.task(task, options.delete ? 'end' : options.get ? 'own' : 'read')
        const parts = options.attempt === undefined ? await listNamedParts(cli, task, id) : []
        for (const one of parts.length > 0 ? parts.map((part) => part.task.taskId) : [id]) {
          if (parts.length > 0 && !cli.json) await cli.io.stdout.write(`task ${one}:\n`)
          await showResults(cli, one, options)
          if (options.get && options.attempt === undefined)
            await getEarlierAttempts(cli, await cli.client.task(one))
        }
      }
    },
  })
    .argument('[task]', 'id or name of a task, or `last`')
    .option(
      '--on <node>',
      'show what this machine keeps, instead of the own one; with a task, how to copy its results from there',
    )
    .option('--get', 'download the files of the task; without a task, all results that wait for this machine')
    .option(
      '--to <folder>',
      'copy the downloaded results of the task into this folder, as the task has made them, and the files that it has deleted',
    )
    .option('--inputs', 'with --to: copy the files that the task was submitted with, instead of its results')
    .option(
      '--restore',
      'bring back the files that the results of the task have displaced; with --to, into that folder',
    )
    .option(
      '--attempt <n>',
      'the files of this earlier attempt, which `populi task` lists',
      parseAttemptOption,
    )
    .option(
      '--delete',
      'delete the files of the task on the other machine, and the volumes of a server; without a task, all copies of folders, data sets and environments that no command uses, which a terminal lists first',
    )
}

async function showKept(cli: Cli, { on, attempt, delete: deletes = false }: FilesOptions): Promise<void> {
  if (attempt !== undefined)
    throw invalidInput('--attempt', 'no task', 'the id of a task: `populi files 4711 --attempt 1`')
  const client = cli.clientOf(FILES_CALLS)
  if (deletes && canPromptUser(cli)) {
    const plan = formatPlannedDeletion(await client.kept({ on, deletes: false }), cli.display)
    if (plan !== undefined && !(await confirmWithUser(cli, plan, 'Delete them?', '--delete'))) return
  }
  const kept = await client.kept({ on, deletes })
  await cli.answer(kept, (view) => formatKeptFiles(view, cli.io.now(), cli.display))
}

/** Asks only the worker, so it also works when the task's submitter or keeper is gone for good. */
async function showKeptResults(
  cli: Cli,
  id: TaskId,
  { on = '', get, attempt, delete: deletes }: FilesOptions,
): Promise<void> {
  if (get || deletes || attempt !== undefined)
    throw invalidInput(
      '--on',
      on,
      `no --get, --delete or --attempt beside it; \`populi files ${id} --on ${on}\` says how to copy the results`,
    )
  const { node, results } = await cli.clientOf(FILES_CALLS).kept({ on, deletes: false })
  await cli.answer({ node, results: results.filter(({ taskId }) => taskId === id) }, (view) =>
    formatKeptResults(view, id),
  )
}

async function copyResults(
  cli: Cli,
  name: string | undefined,
  to: string,
  options: FilesOptions,
): Promise<void> {
  const { on, get, attempt, inputs, delete: deletes } = options
  if (name === undefined)
    throw invalidInput('--to', 'no task', 'the id of a task: `populi files 4711 --to old`')
  if (get || deletes || (on ?? attempt) !== undefined)
    throw invalidInput('--to', to, 'a task only without --get, --delete, --on and --attempt')
  const task = await cli.task(name, 'own')
  if (inputs) await mentionOtherParts(cli, name, task)
  const parts = inputs ? [] : await listNamedParts(cli, name, task)
  const copied = { files: 0, bytes: 0, beside: [] as string[], missing: [] as string[] }
  for (const id of parts.length > 0 ? listTasksWithResults(parts) : [task]) {
    const one = await cli.clientOf(FILES_CALLS).copyResults({ task: id, to: resolve(cli.io.cwd, to), inputs })
    copied.files += one.files
    copied.bytes += one.bytes
    copied.beside.push(...one.beside)
    copied.missing.push(...one.missing)
  }
  const source = parts.length > 0 ? printable(name) : `task ${task}`
  await cli.answer(copied, () => `${formatFileCountAndSize(copied)} of ${source} went to ${printable(to)}\n`)
  if (copied.beside.length > 0)
    await cli.tell(`names were taken, so some were saved as ${formatTruncatedList(copied.beside)}`)
  if (copied.missing.length > 0)
    throw new CodedError('files.not_stored', { paths: formatTruncatedList(copied.missing) })
}

/** The tasks that have the results of a sweep. The newest come first, so that their files get the names. */
function listTasksWithResults(parts: readonly SweepPart[]): TaskId[] {
  const hasResults = ({ folder, endedUnixMs }: TaskView): boolean =>
    endedUnixMs === undefined ||
    folder?.unfetched !== undefined ||
    (folder?.home !== undefined && (folder.home.files > 0 || folder.home.state !== 'home'))
  return parts.toReversed().flatMap(({ task, runs }) => {
    if (runs.length === 0 || !hasResults(task)) return []
    const own = runs.filter(({ view }) => view && hasResults(view))
    // With `--shared-folder`, the files of a member are among the results of another.
    const isWhole =
      runs.length === task.array?.size || runs.some((run) => run.state === 'completed' && !own.includes(run))
    return isWhole ? task.taskId : own.map(({ taskId }) => taskId)
  })
}

/** @returns nothing if the folder has the task's own version of each result. */
export async function listReplacedResults(cli: Cli, task: TaskView): Promise<readonly string[] | undefined> {
  const { taskId, array, folder } = task
  if (array || folder?.isCopy || folder?.home?.state !== 'home' || folder.home.files === 0) return undefined
  const answer = await cli
    .clientOf(FILES_CALLS)
    .replacedResults({ task: taskId })
    .catch(async (thrown: unknown) => {
      await cli.tell(`the folder may have other versions of the results: ${toCodedError(thrown).message}`)
    })
  return answer?.paths.length ? answer.paths : undefined
}

async function restoreDisplaced(cli: Cli, name: string | undefined, options: FilesOptions): Promise<void> {
  const { on, get, attempt, inputs, to, delete: deletes } = options
  if (name === undefined)
    throw invalidInput('--restore', 'no task', 'the id of a task: `populi files 4711 --restore`')
  if (get || deletes || inputs || (on ?? attempt) !== undefined)
    throw invalidInput('--restore', 'other options', 'a task, and at most --to')
  const task = await cli.task(name, 'own')
  const parts = await listNamedParts(cli, name, task)
  const restored = { files: 0, bytes: 0, beside: [] as string[], missing: [], displaced: [] as string[] }
  // The oldest task comes last, so that the names go to the files from before the sweep.
  for (const id of parts.length > 0 ? parts.map((part) => part.task.taskId).reverse() : [task]) {
    const one = await cli
      .clientOf(FILES_CALLS)
      .restore({ task: id, to: to && resolve(cli.io.cwd, to) })
      .catch((thrown: unknown) => {
        if (toCodedError(thrown).code !== 'files.nothing_displaced') throw thrown
      })
    if (one === undefined) continue
    restored.files += one.files
    restored.bytes += one.bytes
    restored.beside.push(...one.beside)
    restored.displaced.push(...(one.displaced ?? []))
  }
  if (restored.files === 0) throw new CodedError('files.nothing_displaced', { taskId: task })
  await cli.answer(restored, () => `${formatFileCountAndSize(restored)} restored\n`)
  if (restored.beside.length > 0)
    await cli.tell(`names were taken, so some were saved as ${formatTruncatedList(restored.beside)}`)
  if (restored.displaced.length > 0)
    await cli.tell(`the files that had their names are now ${formatTruncatedList(restored.displaced)}`)
}

async function getAllResults(cli: Cli, { on, delete: deletes }: FilesOptions): Promise<void> {
  if (deletes || on !== undefined)
    throw invalidInput(deletes ? '--delete' : '--on', '--get', 'one of the two')
  const [{ nodeId }, tasks] = await Promise.all([cli.client.status(), cli.client.tasks()])
  const own = tasks
    .filter((task) => (task.typedOn ?? nodeId) === nodeId)
    .toSorted((one, other) => one.createdUnixMs - other.createdUnixMs)
  const waiting = own.filter((task) => findWaitingResults(task, cli.io.now()))
  // One machine that is out of reach must not hold back the results on the others.
  const report = async (thrown: unknown): Promise<undefined> => {
    cli.exitCode = await reportError(thrown, cli, 'populi files')
  }
  for (const { taskId, folder } of waiting) {
    if (!cli.json) await cli.io.stdout.write(`task ${taskId}, into ${printable(folder?.path ?? '')}:\n`)
    await showResults(cli, taskId, { get: true }).catch(report)
  }
  let hasFound = waiting.length > 0
  for (const { taskId } of own.filter((task) => mayHaveEarlierAttempts(task, cli.io.now()))) {
    const detail = await cli.client.task(taskId).catch(report)
    if (detail !== undefined && listUnfetchedAttempts(detail).length === 0) continue
    hasFound = true
    if (detail !== undefined) await getEarlierAttempts(cli, detail).catch(report)
  }
  // A task at a keeper that is out of reach also reads as unfinished.
  const isOpen = tasks.some(({ folder, endedUnixMs }) => folder && endedUnixMs === undefined)
  const more = isOpen ? ' More may come from the unfinished tasks in `populi tasks`.' : ''
  if (!hasFound && !cli.json) await cli.io.stdout.write(`No results wait for this machine.${more}\n`)
}

/** Lists of tasks lack the attempts. */
function mayHaveEarlierAttempts(task: TaskView, nowUnixMs: number): boolean {
  const { folder, source, restarts, node, state, endedUnixMs = nowUnixMs } = task
  const isKept = source !== 'history' && nowUnixMs - endedUnixMs <= LIMITS.resultsKeptMs
  return (
    folder !== undefined && isKept && (restarts !== undefined || (node !== undefined && state === 'queued'))
  )
}

/** An attempt whose worker has not reported may have files too. Those of a server are all in one copy. */
const listUnfetchedAttempts = (task: TaskDetailView): readonly EarlierAttemptView[] =>
  task.folder === undefined || task.restartsAlways
    ? []
    : (task.earlierAttempts ?? []).filter(
        ({ end, files, home }) => !home && (end === undefined || files?.files),
      )

/** Downloads the edits that an entered task has left on another machine. The files of other attempts are unfinished work, and are only named. */
async function getEarlierAttempts(cli: Cli, task: TaskDetailView): Promise<void> {
  const { taskId, earlierAttempts = [], wasEntered } = task
  for (const one of listUnfetchedAttempts(task)) {
    const next = earlierAttempts.find(({ attempt }) => attempt > one.attempt) ?? task
    const which = `task ${taskId}, attempt ${one.attempt} on`
    const options = { get: true, attempt: one.attempt }
    if (!wasEntered || one.end === undefined || next.node === one.node)
      await cli.tell(`${which} ${printable(describeEarlierAttempt(task, one))}`)
    else if (cli.json) await resultsOf(cli, taskId, options)
    else {
      await cli.io.stdout.write(`${which} ${printable(one.node)}:\n`)
      await showResults(cli, taskId, options)
    }
  }
}

async function showResults(cli: Cli, id: TaskId, options: FilesOptions): Promise<void> {
  const { get = false, attempt, delete: deletes = false } = options
  if (get && deletes) throw invalidInput('--delete', '--get', 'one of the two')
  const begunMs = cli.io.now()
  const asked = await resultsOf(cli, id, options)
  const detail = await cli.client.task(id)
  const isInterim = get && attempt === undefined && asked.state === 'running'
  const earlier = isInterim ? undefined : earlierMeant(detail, attempt)
  const isListed = !get && !deletes && !cli.json
  if (isListed)
    for (const one of listUnfetchedAttempts(detail))
      await cli.io.stdout.write(
        `attempt ${one.attempt} on ${printable(describeEarlierAttempt(detail, one))}\n`,
      )
  if (isListed && earlier !== undefined && earlier.home === undefined) return
  const task =
    earlier === undefined || asked.folder === undefined
      ? asked
      : { ...asked, node: earlier.node, folder: { ...asked.folder, home: earlier.home, warnings: [] } }
  await sayResults(cli, get || deletes || earlier ? task : await withWholeReceipt(cli, task), options)
  const { state, files = 0, atUnixMs = begunMs } = task.folder?.home ?? {}
  if (
    get &&
    !cli.json &&
    state === 'home' &&
    files > 0 &&
    atUnixMs < begunMs &&
    !exitCodeOfDamage(task.folder)
  )
    await cli.tell(
      `that was before this command; ${task.node ?? 'a worker'} keeps results only until they are downloaded, but \`populi files ${id} --to FOLDER\` copies them from this machine's store`,
    )
}

async function withWholeReceipt(cli: Cli, task: TaskView): Promise<TaskView> {
  const { taskId, folder } = task
  if (folder?.home?.state !== 'home' || !isAbridged(folder.home)) return task
  // The abridged one serves if the result log cannot be read.
  const whole = await cli
    .clientOf(FILES_CALLS)
    .receipt({ task: taskId })
    .catch(() => undefined)
  const { files, bytes, moreBeside: _, ...home } = folder.home
  return whole ? { ...task, folder: { ...folder, home: { ...home, ...whole, files, bytes } } } : task
}

async function sayResults(
  cli: Cli,
  task: TaskView,
  { get = false, delete: deletes }: FilesOptions,
): Promise<void> {
  const { taskId: id, folder, state, node = 'the other machine' } = task
  if (deletes && task.server)
    return cli.answer(
      task,
      () => `${node} has deleted the data of the server ${printable(task.name ?? id)}.\n`,
    )
  if (folder === undefined) throw new CodedError('task.files_absent', { taskId: id })
  if (get && (task.array ? folder.unfetched !== undefined : folder.home?.state !== 'home'))
    cli.exitCode = EXIT_NOT_NOW
  else if (get) cli.exitCode = exitCodeOfDamage(folder) ?? cli.exitCode
  const replacedResults = deletes ? undefined : await listReplacedResults(cli, task)
  if (cli.json) return cli.answer({ ...task, ...(replacedResults && { replacedResults }) }, () => '')
  const notices = listFileNotices(
    { ...task, folder: { ...folder, unfetched: task.array && folder.unfetched } },
    !get,
  )
  cli.notices.isVerbose = !get
  await cli.notices.print(notices)
  const home = formatDownloadSummary(task, cli.io.now())
  if (deletes) return cli.io.stdout.write(`${node} has deleted the files of task ${id}.\n`)
  const replaced = formatReplacedResults(id, replacedResults)
  if (home !== undefined) return cli.io.stdout.write(`${home}${replaced ? `; ${replaced}` : ''}\n`)
  if (notices.length > 0) return
  if (task.server && !get)
    return cli.io.stdout.write(
      `task ${id}: its data is on ${node}; \`populi files ${id} --get\` downloads a copy\n`,
    )
  const isOver = task.endedUnixMs !== undefined
  const now = state === 'running' ? `; \`populi files ${id} --get\` fetches what it has made so far` : ''
  const text =
    isOver || folder.home !== undefined
      ? `it has made no files${isOver ? '' : ' so far'}`
      : `it is ${state}, and its files are downloaded when it has ended${now}`
  await cli.io.stdout.write(`task ${id}: ${text}\n`)
}

/** Finds the earlier attempt whose files are requested, by the node's rule: `attempt` if given, else the newest, unless a final result exists. */
function earlierMeant(task: TaskDetailView, attempt: number | undefined): EarlierAttemptView | undefined {
  if (attempt === undefined && task.folder?.home !== undefined) return undefined
  return task.earlierAttempts?.findLast(
    (one) => (one.files ?? one.home) !== undefined && (attempt ?? one.attempt) === one.attempt,
  )
}

async function resultsOf(cli: Cli, id: TaskId, options: FilesOptions): Promise<TaskView> {
  const { get, delete: deletes, attempt } = options
  const which = attempt === undefined ? {} : { attempt }
  if (deletes) return cli.clientOf(FILES_CALLS).results(id, { does: 'delete', ...which })
  if (!get) return cli.client.task(id)
  const line = new TransferProgressLine(cli.io)
  let isOver = false
  const getting = cli
    .clientOf(FILES_CALLS)
    .results(id, { does: 'get', ...which })
    .finally(() => {
      isOver = true
    })
  getting.catch(() => undefined)
  while (!isOver && cli.io.stderr.isTerminal && !cli.json) {
    const { folder, node } = await cli.client.task(id)
    if (folder?.moved?.way === 'home') await line.show(folder.moved, node)
    await Promise.race([getting.catch(() => undefined), cli.io.pause(POLL_EVERY_MS)])
  }
  await line.clear()
  return getting
}
