import type { Command } from 'commander'
import { listTasksOfRanges, type TaskId } from '../../base/index.ts'
import type { TaskView } from '../../node/control/index.ts'
import { ArrayProgress } from '../array-progress.ts'
import { addCommand, type Cli } from '../command.ts'
import { mentionEarlierResults, RECENT_HOURS } from '../earlier-results.ts'
import { exitCodeOfDamage, exitCodeOfTask, hasResultsElsewhere } from '../exit-code.ts'
import { conflictRemarks, formatDownloadRemarks, formatPathsKeptOnWorker } from '../render/files.ts'
import { formatTruncatedList } from '../render/index.ts'
import {
  formatLeftoverProcesses,
  formatTaskAdvice,
  formatTaskEndSentence,
  formatUnreachableWorker,
} from '../render/task.ts'
import { printable } from '../render/text.ts'
import { warnAboutRepeatedStarts } from '../repeated-starts.ts'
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
      const selected = await selectTasks(cli, { ...selection, ...(since !== undefined && { since }) }, ids)
      if (selected && since === undefined) await warnOfEarlierFailures(cli, selection, ids, selected)
      if (!quiet && !cli.io.stderr.isTerminal && selected?.some(({ isHeld }) => isHeld))
        await cli.say('populi: some of the tasks are held; `populi queue` lists them\n')
      for (const batch of selected ? splitIntoIdBatches(selected) : [ids]) {
        const code = await wait(cli, batch, quiet, selected === undefined)
        cli.exitCode ||= code
      }
      if (selected !== undefined)
        await mentionEarlierResults(cli, {
          waits: selection.all === true && ids.length === 0,
          told: selected,
        })
    },
  })
  addEndedTaskSelection(cli, addTaskSelection(command)).option('-q, --quiet', 'print only warnings')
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
  const names = failed
    .filter(({ attached, taskId }) => !attached && !counted.has(taskId))
    .map(({ name, taskId }) => name ?? taskId)
  if (names.length > 0)
    await cli.say(
      `populi: warning: the exit code leaves out tasks that had already failed: ${printable(formatTruncatedList(names.reverse()))}; \`--since ${RECENT_HOURS}h\` counts them\n`,
    )
}

/** Warns the user if the task is held, or its worker or keeper is unreachable. */
export async function warnIfUnreachable(cli: Cli, id: TaskId): Promise<void> {
  if (cli.json || !cli.io.stderr.isTerminal) return
  const task = await cli.client.task(id)
  if (task.isHeld)
    await cli.say(
      `populi: task ${id} is held; \`populi queue ${task.partOf ?? id} --release\` lets it start\n`,
    )
  const isKeeperAway = task.source === 'note' && task.endedUnixMs === undefined && !task.needsThisNode
  const away = isKeeperAway ? `its keeper ${task.submitter} is out of reach` : formatUnreachableWorker(task)
  if (away !== undefined) await cli.say(`populi: task ${id} waits for its machine: ${away}\n`)
}

async function wait(cli: Cli, ids: readonly string[], quiet: boolean, isNamed: boolean): Promise<number> {
  const leave = new AbortController()
  const progress = new ArrayProgress(cli)
  try {
    const found = await Promise.all(ids.map((typed) => cli.task(typed)))
    if (!quiet) void progress.follow(found)
    let hasFolderless = false
    const codes = await Promise.all(
      found.map(async (id) => {
        if (!quiet) await warnIfUnreachable(cli, id)
        const task = await cli.client.wait(id, leave.signal)
        const error = quiet ? '' : await cli.errorOutput(task, 'stderr')
        await progress.clear()
        if (error !== '') await cli.say(error)
        if (!quiet) await cli.answer(task, (ended) => formatTaskEndSentence(ended, cli.io.now()))
        const remarks = cli.json
          ? []
          : quiet
            ? listWarnings(task)
            : [...listRemarks(task), ...(await listEarlierRemarks(cli, task, found))]
        for (const remark of remarks) await cli.say(`populi: ${remark}\n`)
        await warnAboutRepeatedStarts(cli, task)
        hasFolderless ||= task.folder === undefined
        return exitCodeOfTask(task)
      }),
    )
    // The last step of a pipeline, such as a notification, does not wait for the files of the others.
    if (hasFolderless && isNamed) await mentionEarlierResults(cli)
    return codes.find((code) => code !== 0) ?? 0
  } finally {
    // If waiting for one task fails, this ends the waiting for the others.
    leave.abort()
    await progress.end()
  }
}

/** A user who waits only for the last step of a pipeline would not learn what has happened to the files of earlier steps. */
async function listEarlierRemarks(cli: Cli, last: TaskView, told: readonly TaskId[]): Promise<string[]> {
  const ids = listTasksOfRanges(last.folder?.after).filter((id) => !told.includes(id))
  const steps = await Promise.all(ids.map((id) => cli.client.task(id).catch(() => undefined)))
  return steps.flatMap((step) => {
    if (step === undefined || step.partOf !== undefined) return []
    const { warnings = [], home } = step.folder ?? {}
    const { beside = [], deduplicated, setAside, displaced, atUnixMs = 0 } = home ?? {}
    const once =
      home && (deduplicated ?? setAside ?? displaced)
        ? conflictRemarks({ ...home, beside: [], moreBeside: undefined }, step.taskId)
        : []
    const conflict =
      beside.length === 0 || atUnixMs < last.createdUnixMs
        ? []
        : `its results ${exitCodeOfDamage(step.folder) ? 'are damaged' : 'have not replaced your files, and lie beside them'}: ${formatTruncatedList(beside.map(({ as }) => as))}; \`populi wait ${step.taskId}\` says why`
    return [conflict, once, warnings.filter((one) => !last.folder?.warnings?.includes(one)).map(printable)]
      .flat()
      .map((remark) => `about the earlier task ${step.taskId}: ${remark}`)
  })
}

function listWarnings(task: TaskView): readonly string[] {
  if (hasResultsElsewhere(task))
    return [...(task.error ? [printable(task.error)] : []), ...formatDownloadRemarks(task)]
  const { home, warnings = [] } = task.folder ?? {}
  return [...(home ? conflictRemarks(home, task.taskId) : []), ...warnings.map(printable)]
}

function listRemarks(task: TaskView): readonly string[] {
  const left = formatLeftoverProcesses(task)
  return [
    formatPathsKeptOnWorker(task) ?? [],
    formatDownloadRemarks(task),
    formatTaskAdvice(task) ?? [],
    left === undefined ? [] : `ended what the command had left running: ${printable(left)}`,
  ].flat()
}
