import { realpathSync } from 'node:fs'
import { CodedError, includesTask, rangesOfTask, toCodedError, tryOrUndefined } from '../../../base/index.ts'
import { absolutePath, type CliFeature, checkNodeSupportsOptions } from '../../../cli/index.ts'
import { CORE_CALLS } from '../../../node/control/index.ts'
import { readMemberLabel, readSweep } from '../../anywhere/index.ts'
import { ANYWHERE_CALLS } from '../../anywhere/spec.ts'
import { RUN_CALLS } from '../spec.ts'

export const findMaker: NonNullable<CliFeature['findMaker']> = async (cli, typed) => {
  await checkNodeSupportsOptions(cli, { '--made': typed }, '0.5')
  const given = absolutePath(cli.io, typed)
  const runs = cli.clientOf(RUN_CALLS)
  const { taskId, path } = await runs.findMaker({ path: tryOrUndefined(() => realpathSync(given)) ?? given })
  await cli.client.task(taskId).catch((cause: unknown) => {
    throw new CodedError('task.maker_unread', { taskId, path, why: toCodedError(cause).message }, { cause })
  })
  return { taskId, path, env: (await runs.variables({ task: taskId })).env }
}

export const repeatWithSameCode: NonNullable<CliFeature['repeatWithSameCode']> = async (
  cli,
  task,
  readSecrets,
  changes,
) => {
  const runs = cli.clientOf(RUN_CALLS)
  const { secrets } = await runs.variables({ task })
  return await runs.repeatRun({ task, changes, ...(await readSecrets(secrets)) })
}

export const listRetriedMembers: NonNullable<CliFeature['listRetriedMembers']> = async (cli, array) => {
  const { tasks, members } = await readSweep(cli.clientOf({ ...CORE_CALLS, ...ANYWHERE_CALLS }), array)
  const later = tasks
    .slice(tasks.findIndex(({ taskId }) => taskId === array.taskId) + 1)
    .flatMap(rangesOfTask)
  return members
    .filter(({ taskId, state }) => includesTask(later, taskId) && state !== 'failed' && state !== 'cancelled')
    .map((one) => Number(readMemberLabel(one)))
    .filter(Number.isInteger)
}
