/** Restarts a node that no service manager runs, as after `populi up --detach`. */

import { realpathSync } from 'node:fs'
import { getPriority, setPriority } from 'node:os'
import { isErrorWithCode, tryOrUndefined } from '../../base/index.ts'
import { UPGRADE_CALLS } from '../../node/control/index.ts'
import {
  hasOpenFileBelow,
  isAlive,
  type ProcessIdentity,
  readOomScoreAdj,
  readProcess,
  readProcessArguments,
  readProcessFolder,
  readProcessVariables,
  sendSignal,
  setOomScoreAdj,
} from '../../os/index.ts'
import type { Cli } from '../command.ts'
import { nodeLogPath } from '../detached-node.ts'
import { outsideOfTasks } from './outside-task.ts'

const POLL_MS = 100

/**
 * Finds the `populi up` that has this data directory open. The number that a node states can be that of another process here, if the
 * node runs in a container. The first process of a container does not count, because the container ends with it.
 */
export function findNodeProcess(dataDir: string, pid: number): ProcessIdentity | undefined {
  const isNode = pid > 1 && tryOrUndefined(() => hasOpenFileBelow(pid, realpathSync(dataDir)))
  return isNode && readProcessArguments(pid).includes('up') ? readProcess(pid) : undefined
}

/** Whether a guardian process waits for the next node with the tasks that it holds. */
export const hasGuardian = async (dataDir: string): Promise<boolean> =>
  (await import('../../exec/index.ts')).listGuardians(`${dataDir}/exec`).length > 0

/** Takes the priorities of the node for this process and its children, which may have the lower ones of a task. @returns whether that was allowed. */
export function adoptPriorities({ pid }: ProcessIdentity): boolean {
  setOomScoreAdj('self', readOomScoreAdj(pid))
  tryOrUndefined(() => setPriority(getPriority(pid)))
  return getPriority() <= getPriority(pid)
}

/** Starts this program in the background, with the settings, variables and folder of the node that it replaces. */
export async function replaceNodeProcess(cli: Cli, node: ProcessIdentity): Promise<void> {
  const { dataDir, deps } = cli
  const argv = ['up', '--json', '--data-dir', dataDir, ...(await readSettingFlags(cli, node))]
  const variables = (readProcessVariables(node.pid, '') ?? []).filter((one) => one.includes('='))
  const env = Object.fromEntries(variables.map((one) => one.split(/=(.*)/s, 2)))
  const cwd = readProcessFolder(node.pid) ?? '/'
  const client = cli.clientOf(UPGRADE_CALLS)
  await client.stopForRestart().catch(async (thrown: unknown) => {
    if (!isErrorWithCode(thrown, 'wire.unknown_type')) throw thrown
    // A node without this call ends its tasks when it stops, and leaves them to its guardian only in a crash.
    const hasTasks = (await client.status()).runningHere > 0 && (await hasGuardian(dataDir))
    sendSignal(node.pid, hasTasks ? 'SIGKILL' : 'SIGTERM')
  })
  while (isAlive(node) || (await deps.isInUse(dataDir))) await cli.io.pause(POLL_MS)
  await deps.startDetached(argv, nodeLogPath(dataDir), cli.untilEnd, outsideOfTasks(env), cwd)
}

/** Leaves out the options that set a machine up, such as `--new-key`, which must not be repeated. */
async function readSettingFlags(cli: Cli, { pid }: ProcessIdentity): Promise<readonly string[]> {
  const { allSettings } = await import('../../node/config/index.ts')
  const known = ['listen', ...Object.values(allSettings(cli.features)).map(({ flag }) => flag)]
  const words = readProcessArguments(pid).slice(0, -1)
  let isSetting = false
  return words.slice(words.indexOf('up')).filter((word) => {
    if (word.startsWith('--')) isSetting = known.includes(word.slice(2).replace(/=.*/s, ''))
    return isSetting
  })
}
