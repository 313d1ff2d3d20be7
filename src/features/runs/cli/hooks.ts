import { realpathSync } from 'node:fs'
import { tryOrUndefined } from '../../../base/index.ts'
import { absolutePath, type CliFeature, checkNodeSupportsOptions } from '../../../cli/index.ts'
import { RUN_CALLS } from '../spec.ts'

export const findMaker: NonNullable<CliFeature['findMaker']> = async (cli, typed) => {
  await checkNodeSupportsOptions(cli, { '--made': typed }, '0.5')
  const given = absolutePath(cli.io, typed)
  const runs = cli.clientOf(RUN_CALLS)
  const { taskId, path } = await runs.findMaker({ path: tryOrUndefined(() => realpathSync(given)) ?? given })
  return { taskId, path, env: (await runs.variables({ task: taskId })).env }
}

export const repeatWithSameCode: NonNullable<CliFeature['repeatWithSameCode']> = async (
  cli,
  task,
  readSecrets,
) => {
  const runs = cli.clientOf(RUN_CALLS)
  const { secrets } = await runs.variables({ task })
  return await runs.repeatRun({ task, ...(await readSecrets(secrets)) })
}
