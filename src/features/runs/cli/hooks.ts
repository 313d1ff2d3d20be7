import { realpathSync } from 'node:fs'
import { CodedError, toCodedError, tryOrUndefined } from '../../../base/index.ts'
import { absolutePath, type CliFeature } from '../../../cli/index.ts'
import { RUN_CALLS } from '../spec.ts'

export const findMaker: NonNullable<CliFeature['findMaker']> = async (cli, typed) => {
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
