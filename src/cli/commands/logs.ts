import type { Command } from 'commander'
import { CodedError, LIMITS, type TaskId, unreachable } from '../../base/index.ts'
import { type LogEvent, type LogRequest, toJson } from '../../node/control/index.ts'
import { refuseConflictingOptions } from '../array-options.ts'
import { addCommand, type Cli } from '../command.ts'
import { mentionEarlierResults } from '../earlier-results.ts'
import { parseAttemptOption, parseTailOption } from '../options.ts'
import { listFileNotices } from '../render/file-notices.ts'
import { printSweepLogs } from '../sweep-logs.ts'
import { listNamedParts } from '../sweep-parts.ts'
import { encodeOutputEvent } from './run-session.ts'
import { warnIfUnreachable } from './wait.ts'

interface LogsOptions {
  readonly follow?: boolean
  readonly members?: boolean
  readonly labels?: boolean
  readonly attempt?: number
  readonly tail?: LogRequest['tail']
}

export function addLogsCommand(cli: Cli, program: Command): void {
  addCommand<LogsOptions>(cli, program, 'logs', {
    group: 'run',
    summary: 'print or follow the output of a task',
    description:
      'Prints the output byte for byte, on standard output and standard error as the task did. A node keeps the newest 64 MiB of it, and less on a full disk. A message on standard error tells how much is missing. If a full disk has cost output of a task that has succeeded, the exit code in a pipe or file is 6. With -f, the command follows the output until the task has ended and its results are downloaded. Ctrl-C ends only the printing, not the task. To get the exit code of the task, use `populi wait`.',
    examples: ['populi logs -f last', 'populi logs --tail 20 4711'],
    run: async ({ follow = false, tail, attempt, labels, members = labels }, [id = '']) => {
      if (members) refuseConflictingOptions('--members', { '--tail': tail, '--attempt': attempt })
      const task = await cli.task(id, 'read')
      const request = {
        follow,
        tail,
        ...(attempt === undefined ? {} : { attempt }),
        ...(members && { members, labels }),
      }
      const parts = attempt === undefined ? await listNamedParts(cli, id, task) : []
      const seen = { bytes: 0, hasGap: false }
      const print = (of: string, event: LogEvent): Promise<void> => {
        if (event.type === 'output') seen.bytes += event.chunk.length
        else seen.hasGap = true
        return printTaskLogEvent(cli, `task ${of}`, event)
      }
      // As in `run`. A log that has reached its limit always lacks a part, and scripts expect that.
      const requireWhole = async (tasks: readonly TaskId[]): Promise<void> => {
        const isAll = tail === undefined && attempt === undefined && seen.bytes < LIMITS.outputLogBytesMax / 2
        if (!seen.hasGap || !isAll || cli.io.stdout.isTerminal || cli.json) return
        for (const taskId of tasks) {
          const view = await cli.client.task(taskId).catch(() => undefined)
          if (view?.state === 'completed' && view.lostOutputBytes)
            throw new CodedError('task.output_incomplete', { taskId })
        }
      }
      if (parts.length > 0) {
        await printSweepLogs(cli, parts, request, print)
        for (const part of follow ? parts : []) await awaitResults(cli, part.task.taskId)
        return requireWhole(parts.map((part) => part.task.taskId))
      }
      if (follow) await warnIfUnreachable(cli, task)
      await cli.client.logs(task, request, (event) => print(task, event), cli.untilEnd)
      if (follow && attempt === undefined) await awaitResults(cli, task)
      await requireWhole([task])
    },
  })
    .argument('<id>', 'id or name of the task, or `last`')
    .option('-f, --follow', 'follow the output until the task has ended')
    .option(
      '--members',
      'for an array, print the output of all members in their order, instead of the list of their results',
    )
    .option('--labels', 'like --members, and begin each line with the number or the line of its member')
    .option(
      '--tail <amount>',
      'print only the end of the output: 100 means lines, 64KiB means bytes',
      parseTailOption,
    )
    .option(
      '--attempt <n>',
      'print the output of this earlier attempt, with what arrived after it was given up',
      parseAttemptOption,
    )
}

/** At home, the files of a command are there when its output has ended. */
async function awaitResults(cli: Cli, id: TaskId): Promise<void> {
  // The output is complete, so a failed lookup must not fail the command.
  const ended = await cli.client.wait(id, cli.untilEnd).catch(() => undefined)
  if (ended) await cli.notices.print(listFileNotices(ended))
  if (ended?.folder === undefined) await mentionEarlierResults(cli)
}

export async function printTaskLogEvent(cli: Cli, of: string, event: LogEvent): Promise<void> {
  switch (event.type) {
    case 'output':
      if (cli.json) return cli.io.stdout.write(`${toJson(encodeOutputEvent(event))}\n`)
      return cli.pass(event)
    case 'missing':
      if (cli.json) return cli.io.stdout.write(`${toJson(event)}\n`)
      return cli.tell(
        `${event.bytes} bytes of the output of ${of} are missing here, because ${event.keptOn === undefined ? 'they were deleted or a disk was full' : `they are on ${event.keptOn}, which cannot be asked`}`,
      )
    default:
      return unreachable(event)
  }
}
