import type { Command } from 'commander'
import { isErrorWithCode, notice, type TaskId, taskId } from '../../base/index.ts'
import type { TaskView } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { confirmWithUser } from '../confirm.ts'
import { reportError } from '../errors.ts'
import { completeTaskIds } from '../help/command-text.ts'
import { listFileNotices } from '../render/file-notices.ts'
import { readShownState } from '../render/queue.ts'
import { formatTaskEndSentence } from '../render/task.ts'
import { printable } from '../render/text.ts'
import { isUnfinished, listNamedParts } from '../sweep-parts.ts'
import { addTaskSelection, selectTasks, splitIntoIdBatches, type TaskSelection } from '../task-selection.ts'

function idsIn(args: readonly string[]): readonly string[] | undefined {
  const ids = args.filter((word) => /^\d+$/.test(word))
  return ids.length === 0 ? undefined : ids
}

export function addCancelCommand(cli: Cli, program: Command): void {
  const command = addCommand<TaskSelection & { force?: boolean; yes?: boolean }>(cli, program, 'cancel', {
    group: 'run',
    summary: 'cancel tasks and wait until they have ended',
    guessedAs: {
      kill: (args) => idsIn(args) ?? ['ID'],
      stop: (args) => idsIn(args) ?? (args[0] ? args : undefined),
    },
    values: { id: completeTaskIds(({ endedUnixMs }) => endedUnixMs === undefined) },
    description:
      'Several tasks are cancelled at the same time. If a task is bound to a node that is out of reach, the cancel is recorded for later and the command exits with 5. Any other task on such a node counts as ended when its lease expires. Ctrl-C ends the waiting, but the tasks are still cancelled. With --json, each task is one line.',
    examples: [
      'populi cancel 4711',
      'populi cancel 4711 4712',
      'populi cancel --all',
      'populi cancel --state queued train',
    ],
    run: async ({ force, yes, ...selection }, ids) => {
      const selected = await selectTasks(cli, selection, ids, 'own')
      if (selected?.length && !yes && !(await confirmCancel(cli, selected))) return
      const cancelOne = (word: string): Promise<number> =>
        selected ? cancel(cli, taskId(word), force === true, true) : cancelNamed(cli, word, force === true)
      const codes: number[] = []
      for (const batch of selected ? batchWaitingFirst(selected) : [ids])
        codes.push(...(await Promise.all(batch.map(cancelOne))))
      cli.exitCode = codes.find((code) => code !== 0) ?? 0
    },
  })
  addTaskSelection(command)
    .option('-y, --yes', 'do not ask before cancelling with --all or a filter')
    .option(
      '--force',
      'end the task even if its node does not answer; the command may run there until that node is back',
    )
}

function confirmCancel(cli: Cli, tasks: readonly TaskView[]): Promise<boolean> {
  const lines = tasks.map(
    (task) => `${task.taskId}  ${readShownState(task)}  ${printable(task.name ?? task.argv.join(' '))}\n`,
  )
  const count = tasks.length === 1 ? '1 task' : `${tasks.length} tasks`
  return confirmWithUser(cli, lines.join(''), `Cancel ${count}?`, `cancelling ${count}`)
}

/** Waiting tasks go first, newest first, so that none starts because a GPU becomes free or a task in its `--after` ends. */
function batchWaitingFirst(tasks: readonly TaskView[]): readonly (readonly string[])[] {
  const waiting = tasks.filter((task) => readShownState(task) === 'queued').reverse()
  return [
    ...waiting.map(({ taskId }) => [taskId]),
    ...splitIntoIdBatches(tasks.filter((task) => !waiting.includes(task))),
  ]
}

/** Cancels a task, or all parts of a sweep. @returns an exit code. */
async function cancelNamed(cli: Cli, typed: string, force: boolean): Promise<number> {
  try {
    const named = await cli.task(typed, 'end')
    const open = (await listNamedParts(cli, typed, named)).filter(isUnfinished)
    const ids = open.length > 0 ? open.map(({ task }) => task.taskId) : [named]
    return Math.max(...(await Promise.all(ids.map((id) => cancel(cli, id, force, ids.length > 1)))))
  } catch (thrown) {
    return await reportError(thrown, cli, 'populi cancel')
  }
}

/** Cancels one task and returns an exit code. Errors are printed instead of thrown, so that the other tasks are still cancelled. */
async function cancel(cli: Cli, id: TaskId, force: boolean, mayHaveEnded: boolean): Promise<number> {
  try {
    const ended = await cli.client.cancel(id, force ? { force } : undefined)
    await cli.answer(ended, (task) => formatTaskEndSentence(task))
    if (!mayHaveEnded)
      await cli.notices.print(
        notice('task.dependents_cancelled', {
          tasks: ended.dependents?.map(({ taskId, name }) => `${printable(name)} (${taskId})`),
          task: ended.taskId,
          first: ended.dependents?.[0]?.taskId,
        }),
      )
    // Fetch the task again, because the node decides what happens to result files only after the task has ended.
    const settled =
      ended.folder && !cli.json ? await cli.client.task(ended.taskId).catch(() => ended) : undefined
    if (settled) await cli.notices.print(listFileNotices(settled))
    return 0
  } catch (thrown) {
    if (mayHaveEnded && isErrorWithCode(thrown, 'task.ended')) return 0
    return await reportError(thrown, cli, 'populi cancel')
  }
}
