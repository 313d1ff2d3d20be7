/** After an update, the CLI is newer than the running node until the node restarts. An older node ignores request fields that it does not know. */

import { CodedError, isErrorWithCode, type TaskId } from '../base/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import { findUsedOptions, optionName, type TaskOption } from '../node/task-options/index.ts'
import type { Cli } from './command.ts'
import { listGivenOptions } from './options.ts'

/** Options that an older version lacks, each with its value, or `undefined` if it was not given. */
type NewerOptions = Readonly<Record<string, unknown>>

const statuses = new WeakMap<Cli, ReturnType<Cli['client']['status']>>()

/** Whether the running node is older than version `than`. Its status is cached, because the call takes seconds while the mesh has no leader. */
export async function isOlderNode(cli: Cli, than: NonNullable<TaskOption['since']>): Promise<boolean> {
  const status = statuses.get(cli) ?? cli.client.status()
  statuses.set(cli, status)
  // Only version 0.1 reports no role.
  const { role, version } = await status
  return role === undefined || isOlderVersion(version, than)
}

const isOlderVersion = (version: string, than: NonNullable<TaskOption['since']>): boolean =>
  ['0.2', '0.3', '0.4', '0.5', '0.6'].some((old) => old < than && version.startsWith(`${old}.`))

/** Throws the error of a retry. A submitter or keeper before version 0.6 says of a task that waits only that it has not ended. */
export async function throwRetryError(cli: Cli, taskId: TaskId, thrown: unknown): Promise<never> {
  if (!isErrorWithCode(thrown, 'task.no_retry')) throw thrown
  const [task, nodes] = await Promise.all([cli.client.task(taskId), cli.client.nodes()]).catch(() => [])
  const node = nodes?.find(({ nodeId, self }) => (task?.submitter ? nodeId === task.submitter : self))
  if (task?.state !== 'queued' || !node?.version || !isOlderVersion(node.version, '0.6')) throw thrown
  const why = `it has not ended, and ${node.nodeId} needs an update from version ${node.version} to replace a task that waits`
  throw new CodedError('task.no_retry', { taskId, why })
}

/** Throws if the running node is too old for a given option. @param since the version that added the options. @throws CodedError `control.older_node` */
export async function checkNodeSupportsOptions(
  cli: Cli,
  newer: NewerOptions,
  since: NonNullable<TaskOption['since']> = '0.2',
): Promise<void> {
  const given = listGivenOptions(newer)
  if (given.length === 0 || !(await isOlderNode(cli, since))) return
  const { version } = await cli.client.status()
  throw new CodedError('control.older_node', { version, options: given.join(' and ') })
}

/** @throws CodedError `control.older_node` */
export async function checkNodeSupportsRequest(cli: Cli, request: Partial<RunRequest>): Promise<void> {
  const used = findUsedOptions(cli.taskOptions, request)
  for (const version of ['0.2', '0.3', '0.4', '0.5', '0.6', '0.7'] as const) {
    const flags = used
      .filter(({ since }) => since === version)
      .map((one) => [one.usedAs ?? `--${optionName(one)}`, true])
    await checkNodeSupportsOptions(cli, Object.fromEntries(flags), version)
  }
}
