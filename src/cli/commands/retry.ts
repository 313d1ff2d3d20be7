import { realpathSync } from 'node:fs'
import type { Command } from 'commander'
import { type TaskId, toCodedError, tryOrUndefined } from '../../base/index.ts'
import type { TaskView } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { checkNodeSupportsOptions } from '../older-node.ts'
import {
  findRecentCheckpoint,
  findWaitingResults,
  formatDownloadRemarks,
  formatDownloadSummary,
  formatUploadSummary,
  formatUploadWarnings,
} from '../render/files.ts'
import { formatKeeperNote } from '../render/task.ts'
import { printable } from '../render/text.ts'
import {
  addRetryVariableOptions,
  collectRetrySecrets,
  type EnvAndSecretOptions,
} from '../variable-options.ts'

export function addRetryCommand(cli: Cli, program: Command): void {
  const command = addCommand<EnvAndSecretOptions & { failed?: boolean; force?: boolean }>(
    cli,
    program,
    'retry',
    {
      group: 'tasks',
      summary: 'submit a task again, or the failed members of an array',
      description:
        'Prints the id of a new task with the same command and options, except --deadline. It waits only for those tasks in --after that were retried too. A folder is uploaded as it is now. For a task of a keeper, that holds only on the machine where it was typed. The results of the tasks that the old one came after still replace newer files. Secrets are read again from this shell, their env file or the store.',
      examples: ['populi retry 4711', 'populi retry --failed 4711'],
      run: async (options, [id = '']) => {
        const { failed: onlyFailed = false, force } = options
        await checkNodeSupportsOptions(
          cli,
          { '--force': force, '--env': options.env, '--env-file': options.envFile },
          '0.3',
        )
        const task = await cli.task(id, force)
        const secrets = await collectRetrySecrets(cli, task, options)
        if (force === true) await giveUp(cli, task)
        const begunUnixMs = cli.io.now()
        const again = await cli.client.retry(task, { onlyFailed, ...secrets })
        await cli.answer(again, ({ taskId }) => `${taskId}\n`)
        const { sent, inside } = again.folder ?? {}
        // The new task exists already, so a failed lookup must not fail the command.
        const old = await cli.client.task(task).catch(() => undefined)
        const size = again.array?.size
        const remarks = [
          // A name can mean the small array that `retry --failed` has made.
          size === undefined ? undefined : `the new array has ${size} ${size === 1 ? 'member' : 'members'}`,
          id === task ? undefined : otherFolderText(again, cli.io.cwd),
          ...(old ? listDownloadRemarks(old, begunUnixMs) : []),
          sent?.leftOut.length ? formatUploadSummary(sent, inside) : undefined,
          ...formatUploadWarnings(sent ?? {}),
          old && unfetchedText(old, again, onlyFailed, cli.io.now()),
          old && unreachableFilesText(old),
          again.afterRetries &&
            `the new task comes after task ${again.afterRetries.join(', ')}, the retry of its --after`,
          old?.reason === 'dependency_failed' && again.afterRetries === undefined
            ? 'warning: the new task does not wait for the tasks in --after; to wait, cancel it, retry those, and then retry it again'
            : undefined,
          retryText(again),
        ]
        // The JSON of the new task does not show what it lacks from the old one.
        for (const remark of remarks)
          if (remark !== undefined && (!cli.json || remark.startsWith('warning: ')))
            await cli.say(`populi: ${remark}\n`)
      },
    },
  )
    .argument('<id>', 'id or name of a task or array that has ended, or `last`')
    .option('--failed', 'repeat only what failed, was cancelled or never started')
    .option(
      '--force',
      'first give an unfinished task up, as `populi cancel --force` does; both may then run at once',
    )
  addRetryVariableOptions(command)
}

/** A name means the newest task, which may come from a copy of the current folder. */
function otherFolderText({ folder }: TaskView, cwd: string): string | undefined {
  if (folder === undefined || folder.isCopy) return undefined
  const isInside = [cwd, tryOrUndefined(() => realpathSync(cwd))].some((one) =>
    `${one}/`.startsWith(`${folder.path}/`),
  )
  return isInside
    ? undefined
    : `warning: the task runs the folder ${printable(folder.path)}, not the current one`
}

/** At home, a command that is started again finds what it had written before it was interrupted. */
function unfetchedText(
  old: TaskView,
  again: TaskView,
  onlyFailed: boolean,
  nowUnixMs: number,
): string | undefined {
  const id = old.taskId
  const waiting = findWaitingResults(old, nowUnixMs)
  const checkpoints = old.folder?.checkpoint?.home
  if (waiting === undefined) return undefined
  const recent = findRecentCheckpoint(old)
  if (recent === undefined && waiting.files === checkpoints?.files && waiting.bytes === checkpoints.bytes)
    return undefined
  const except = checkpoints === undefined ? '' : ', except the checkpoints that are in this folder'
  const newest = recent === undefined ? '' : `, and without its newest checkpoint ${recent}`
  const commands = `populi cancel ${again.taskId}; populi files ${id} --get && populi retry ${onlyFailed ? '--failed ' : ''}${id}`
  // Another cancel would bring newer checkpoints, and leave the log of those steps on the worker in turn.
  const advice =
    checkpoints === undefined
      ? `to continue from them, type \`${commands}\``
      : `after its end, \`populi files ${id} --get\` puts them beside its results, such as the earlier rows of a log`
  return `warning: the new task starts without the files that task ${id} has left on ${waiting.node}${except}${newest}; ${advice}`
}

/** Lists the files that the retry has downloaded, and warns of a server's files that are never downloaded. */
function listDownloadRemarks(old: TaskView, begunUnixMs: number): readonly (string | undefined)[] {
  const { folder, restartsAlways } = old
  if (folder?.home?.state !== 'home') return []
  if ((folder.home.atUnixMs ?? 0) >= begunUnixMs)
    return [formatDownloadSummary(old), ...formatDownloadRemarks(old)]
  return restartsAlways ? formatDownloadRemarks({ ...old, folder: { ...folder, home: undefined } }) : []
}

/** Warns of files on an unreachable worker or keeper, which has not reported them. */
function unreachableFilesText(old: TaskView): string | undefined {
  const { taskId, folder, submitter, node = 'its worker', mayBeRunning } = old
  if (folder === undefined || folder.home?.state === 'home') return undefined
  const { checkpoint, home, unfetched } = folder
  if (submitter !== undefined && checkpoint !== undefined && checkpoint.home === undefined)
    return `warning: the new task starts without the checkpoints and other files of task ${taskId}; its checkpoints are only on ${submitter}`
  if (mayBeRunning !== true || (home ?? unfetched) !== undefined) return undefined
  const except = checkpoint?.home === undefined ? '' : ', except its checkpoints'
  return `warning: the new task may start without the files that task ${taskId} has made on ${node}${except}; \`populi files ${taskId} --get\` fetches them when that machine is back`
}

function retryText(task: TaskView): string | undefined {
  const { typedOn, folder, noKeeper } = task
  if (folder?.isCopy === true)
    return `the task has the files that ${typedOn} uploaded last to the keeper; \`populi retry\` on ${typedOn} would upload its edits`
  if (noKeeper !== undefined)
    return `this machine has to stay on, because no other machine keeps the task (${noKeeper})`
  return typedOn && formatKeeperNote(task)
}

async function giveUp(cli: Cli, id: TaskId): Promise<void> {
  try {
    await cli.client.cancel(id, { force: true })
  } catch (thrown) {
    if (toCodedError(thrown).code !== 'task.ended') throw thrown
  }
}
