import type { Command } from 'commander'
import { addCommand, type Cli } from '../command.ts'
import { reportError } from '../errors.ts'
import { completeTaskIds } from '../help/command-text.ts'
import { checkNodeSupportsOptions } from '../older-node.ts'
import { formatDownloadRemarks } from '../render/files.ts'
import { formatTaskEndSentence } from '../render/task.ts'

function idsIn(args: readonly string[]): readonly string[] | undefined {
  const ids = args.filter((word) => /^\d+$/.test(word))
  return ids.length === 0 ? undefined : ids
}

export function addCancelCommand(cli: Cli, program: Command): void {
  addCommand<{ force?: boolean }>(cli, program, 'cancel', {
    group: 'run',
    summary: 'cancel tasks and wait until they have ended',
    guessedAs: { kill: (args) => idsIn(args) ?? ['ID'], stop: idsIn },
    values: { id: completeTaskIds(({ endedUnixMs }) => endedUnixMs === undefined) },
    description:
      'Several tasks are cancelled at the same time. If a task is bound to a node that is out of reach, the cancel is recorded for later and the command exits with 5. Any other task on such a node counts as ended when its lease expires. Ctrl-C ends the waiting, but the tasks are still cancelled. With --json, each task is one line.',
    examples: ['populi cancel 4711', 'populi cancel 4711 4712'],
    run: async ({ force }, ids) => {
      await checkNodeSupportsOptions(cli, { '--force': force }, '0.3')
      const codes = await Promise.all(ids.map((id) => cancel(cli, id, force === true)))
      cli.exitCode = codes.find((code) => code !== 0) ?? 0
    },
  })
    .argument('<id...>', 'ids or names of the tasks, or `last`')
    .option(
      '--force',
      'end the task even if its node does not answer; the command may run there until that node is back',
    )
}

/** Cancels one task and returns an exit code. Errors are printed instead of thrown, so that the other tasks are still cancelled. */
async function cancel(cli: Cli, id: string, force: boolean): Promise<number> {
  try {
    const ended = await cli.client.cancel(await cli.task(id, true), force ? { force } : undefined)
    await cli.answer(ended, (task) => formatTaskEndSentence(task))
    // Fetch the task again, because the node decides what happens to result files only after the task has ended.
    const settled =
      ended.folder && !cli.json ? await cli.client.task(ended.taskId).catch(() => ended) : undefined
    for (const remark of settled ? formatDownloadRemarks(settled) : []) await cli.say(`populi: ${remark}\n`)
    return 0
  } catch (thrown) {
    return await reportError(thrown, cli, 'populi cancel')
  }
}
