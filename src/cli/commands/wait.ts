import type { Command } from 'commander'
import {
  CodedError,
  isErrorWithCode,
  listTasksOfRanges,
  type Notice,
  notice,
  type TaskId,
  taskId,
} from '../../base/index.ts'
import type { TaskView } from '../../node/control/index.ts'
import { ArrayProgress } from '../array-progress.ts'
import { addCommand, type Cli, VERBOSE_OPTION } from '../command.ts'
import { mentionEarlierResults, RECENT_HOURS } from '../earlier-results.ts'
import { exitCodeOfTask, hasResultsElsewhere } from '../exit-code.ts'
import { followAdvice } from '../follow-advice.ts'
import { nameTask } from '../notice-printer.ts'
import { listFileNotices } from '../render/file-notices.ts'
import { formatTaskEndSentence, formatUnreachableWorker, listTaskNotices } from '../render/task.ts'
import { listRepeatedStarts } from '../repeated-starts.ts'
import { isOpenFailure, isRepeated, isUnfinished, listNamedParts, listSweepParts } from '../sweep-parts.ts'
import {
  addEndedTaskSelection,
  addTaskSelection,
  findFilteredTasks,
  selectTasks,
  splitIntoIdBatches,
  TASK_SINCE_MS_MAX,
  type TaskSelection,
} from '../task-selection.ts'

export function addWaitCommand(cli: Cli, program: Command): void {
  const command = addCommand<TaskSelection & { quiet?: boolean }>(cli, program, 'wait', {
    group: 'run',
    summary: 'wait until tasks have ended, and return their exit code',
    description:
      'The exit code is the same as that of `populi run`: 128 + signal number if a signal ended the command, 124 if it reached its time limit, 127 or 126 if it could not be started, and 1 if it could not be run to its end. For several tasks it is the exit code of the first one in the list that failed. On a terminal, an array has a progress bar. Ctrl-C ends only the waiting, not the tasks. With --json, each task is one line.',
    examples: ['populi wait 4711', 'populi wait 4711 4712 || echo one of them failed', 'populi wait --all'],
    run: async ({ quiet = false, ...selection }, ids) => {
      const { members, state = [] } = selection
      const countsEnded =
        members !== undefined || state.some((one) => ['completed', 'failed', 'cancelled'].includes(one))
      const since = selection.since ?? (countsEnded ? TASK_SINCE_MS_MAX : undefined)
      const selected = await selectTasks(
        cli,
        { ...selection, ...(since !== undefined && { since }) },
        ids,
        'read',
      )
      if (selected && since === undefined) await warnOfEarlierFailures(cli, selection, ids, selected)
      if (!quiet && !cli.io.stderr.isTerminal && selected?.some(({ isHeld }) => isHeld))
        await cli.tell('some of the tasks are held; `populi queue` lists them')
      if (selected === undefined) cli.exitCode = await waitForNamed(cli, ids, quiet)
      for (const batch of splitIntoIdBatches(selected ?? [])) {
        const codes = await wait(
          cli,
          batch.map((id) => taskId(id)),
          quiet,
          false,
        )
        cli.exitCode ||= codes.find((code) => code !== 0) ?? 0
      }
      if (selected !== undefined)
        await mentionEarlierResults(cli, {
          waits: selection.all === true && ids.length === 0,
          told: selected,
        })
    },
  })
  addEndedTaskSelection(cli, addTaskSelection(command))
    .option('-q, --quiet', 'print only notices')
    .option(...VERBOSE_OPTION)
}

/** A task that fails at once has ended before `wait --all` begins, and exit code 0 would hide it. */
async function warnOfEarlierFailures(
  cli: Cli,
  selection: TaskSelection,
  words: readonly string[],
  selected: readonly { readonly taskId: TaskId }[],
): Promise<void> {
  const counted = new Set(selected.map(({ taskId }) => taskId))
  const filters = { ...selection, state: ['failed'], since: RECENT_HOURS * 3_600_000 } as const
  // The selection has already reported the machines that cannot be asked.
  const failed = await findFilteredTasks(cli, filters, words).catch(() => [])
  const names: string[] = []
  for (const task of failed.filter(({ attached, taskId }) => !attached && !counted.has(taskId))) {
    const parts = await listSweepParts(cli, task).catch(() => [])
    if (!parts.some((part) => part.task.taskId === task.taskId && isRepeated(part)))
      names.push(task.name ?? task.taskId)
  }
  await cli.notices.print(notice('task.earlier_failures', { tasks: names.reverse(), hours: RECENT_HOURS }))
}

/** Warns the user if the task is held, or its worker or keeper is unreachable. */
export async function warnIfUnreachable(cli: Cli, id: TaskId): Promise<void> {
  if (cli.json || !cli.io.stderr.isTerminal) return
  const task = await cli.client.task(id)
  if (task.isHeld)
    await cli.tell(`task ${id} is held; \`populi queue ${task.partOf ?? id} --release\` lets it start`)
  if (task.reason === 'dataset_outdated') await cli.tell(`task ${id} ${task.waits}`)
  if (task.missingPath) return cli.notices.print(notice('task.advice', { advice: task.missingPath }))
  const isKeeperAway = task.source === 'note' && task.endedUnixMs === undefined && !task.needsThisNode
  const away = isKeeperAway ? `its keeper ${task.submitter} is out of reach` : formatUnreachableWorker(task)
  if (away !== undefined) await cli.say(`populi: task ${id} waits for its machine: ${away}\n`)
}

/** An array fails even if its failed members were repeated while it ran, so a sweep is read again after a failure. */
async function waitForNamed(cli: Cli, words: readonly string[], quiet: boolean): Promise<number> {
  const named = await Promise.all(words.map(async (typed) => ({ typed, id: await cli.task(typed, 'read') })))
  const byId = new Set(named.flatMap(({ typed, id }) => (id.startsWith(typed) ? id : [])))
  const codes = new Map<TaskId, number>()
  for (;;) {
    const found = await Promise.all(
      named.map(async ({ typed, id }) => {
        const parts = await listNamedParts(cli, typed, id)
        for (const part of parts.slice(0, -1))
          if (isRepeated(part) && !byId.has(part.task.taskId)) codes.delete(part.task.taskId)
        const last = parts.findLast((part) => !isRepeated(part))
        const open = parts.filter((part) => isUnfinished(part) || isOpenFailure(part) || part === last)
        return parts.length === 0 ? [id] : open.map(({ task }) => task.taskId)
      }),
    )
    const ids = found.flat().filter((id) => !codes.has(id))
    const ends = ids.length === 0 ? [] : await wait(cli, ids, quiet, true)
    for (const [at, id] of ids.entries()) codes.set(id, ends[at] ?? 0)
    if (ends.every((code) => code === 0)) return [...codes.values()].find((code) => code !== 0) ?? 0
  }
}

/** @returns the exit code of each task. */
async function wait(cli: Cli, found: readonly TaskId[], quiet: boolean, isNamed: boolean): Promise<number[]> {
  const leave = new AbortController()
  const progress = new ArrayProgress(cli)
  try {
    if (!quiet) void progress.follow(found)
    if (!quiet) followAdvice(cli, found, leave.signal, () => progress.clear())
    let hasFolderless = false
    const notices: Notice[] = []
    const codes = await Promise.all(
      found.map(async (id) => {
        if (!quiet) await warnIfUnreachable(cli, id)
        const task = await cli.client.wait(id, leave.signal).catch((thrown) => throwWaitError(id, thrown))
        const error = quiet ? '' : await cli.errorOutput(task, 'stderr')
        await progress.clear()
        if (error !== '') await cli.say(error)
        const isShown = !quiet && !cli.json && isNamed && task.partOf !== undefined
        const feature = isShown ? cli.features.find((one) => one.listReplacedResults) : undefined
        const replaced = await feature?.listReplacedResults?.(cli, task)
        if (!quiet) await cli.answer(task, (ended) => formatTaskEndSentence(ended, cli.io.now(), replaced))
        const own = cli.json ? [] : quiet ? listFileNotices(task) : listTaskNotices(task)
        if (quiet && !cli.json && task.error && hasResultsElsewhere(task)) await cli.tell(task.error)
        notices.push(
          ...(found.length > 1 ? nameTask(id, own) : own),
          ...(await listRepeatedStarts(cli, task)),
        )
        if (!quiet && !cli.json) notices.push(...(await listEarlierSteps(cli, task, found)))
        hasFolderless ||= task.folder === undefined
        return exitCodeOfTask(task)
      }),
    )
    await cli.notices.print(notices)
    // The last step of a pipeline, such as a notification, does not wait for the files of the others.
    if (hasFolderless && isNamed) await mentionEarlierResults(cli)
    return codes
  } finally {
    // If waiting for one task fails, this ends the waiting for the others.
    leave.abort()
    await progress.end()
  }
}

function throwWaitError(id: TaskId, thrown: unknown): never {
  if (!isErrorWithCode(thrown, 'node.stopping')) throw thrown
  throw CodedError.fromShape({
    code: 'node.stopping',
    message: `the node is stopping, so the wait has ended before task ${id} has`,
    hint: `start it again with \`populi up\`, then type \`populi wait ${id}\``,
  })
}

/** A user who waits only for the last step of a pipeline would not learn what has happened to the files of earlier steps. */
async function listEarlierSteps(cli: Cli, last: TaskView, told: readonly TaskId[]): Promise<Notice[]> {
  const ids = listTasksOfRanges(last.folder?.after).filter((id) => !told.includes(id))
  const steps = await Promise.all(ids.map((id) => cli.client.task(id).catch(() => undefined)))
  return steps.flatMap((step) => {
    // Results that had arrived before the submission were reported then.
    if (
      step === undefined ||
      step.partOf !== undefined ||
      (step.folder?.home?.atUnixMs ?? 0) < last.createdUnixMs
    )
      return []
    return nameTask(
      step.taskId,
      listFileNotices(step).filter(({ text }) => !last.folder?.warnings?.includes(text)),
    )
  })
}
