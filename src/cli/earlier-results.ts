/** Tells of the results of tasks that had ended before a command began to wait, and that it therefore does not cover. */

import { existsSync } from 'node:fs'
import type { TaskView } from '../node/control/index.ts'
import type { Cli } from './command.ts'
import { conflictRemarks, formatDownloadRemarks, hasArrivingResults } from './render/files.ts'
import { printable } from './render/text.ts'

export const RECENT_HOURS = 12

interface Options {
  /** Wait for results that are on their way, instead of naming them. */
  readonly waits?: boolean
  /** The tasks of a selection. With it, the open conflicts of the others are named too. */
  readonly told?: readonly TaskView[]
}

export async function mentionEarlierResults(cli: Cli, { waits = false, told }: Options = {}): Promise<void> {
  const tasks = await Promise.all([cli.client.status(), cli.client.tasks()]).then(
    ([{ nodeId }, all]) => all.filter(({ typedOn = nodeId, attached }) => typedOn === nodeId && !attached),
    // The exit code is that of the tasks, so a failed lookup must not change it.
    () => [],
  )
  const known = new Set(told?.map(({ taskId }) => taskId))
  for (const task of tasks) {
    const { taskId } = task
    const isArriving = hasArrivingResults(task, cli.io.now())
    const ended =
      isArriving && waits ? await cli.client.wait(taskId, cli.untilEnd).catch(() => undefined) : undefined
    const remarks = ended
      ? formatDownloadRemarks(ended)
      : isArriving
        ? [`its results are not here yet; \`populi wait ${taskId}\` waits for them`]
        : told && !known.has(taskId)
          ? listOpenConflicts(task, cli.io.now())
          : []
    for (const remark of remarks) await cli.say(`populi: about the earlier task ${taskId}: ${remark}\n`)
  }
}

function listOpenConflicts({ taskId, folder, partOf }: TaskView, nowUnixMs: number): string[] {
  const home = partOf === undefined ? folder?.home : undefined
  if (home === undefined || nowUnixMs - (home.atUnixMs ?? 0) > RECENT_HOURS * 3_600_000) return []
  const beside = home.beside.filter(({ as }) => existsSync(`${folder?.path}/${as}`))
  return beside.length === 0
    ? []
    : conflictRemarks({ ...home, beside }, taskId).map(
        (one) => `${one} (in ${printable(folder?.path ?? '')})`,
      )
}
