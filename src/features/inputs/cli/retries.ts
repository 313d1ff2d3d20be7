/** What a retry takes from the shell in which it is typed. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { looksLikeCredential, type Notice, notice, readOutsidePaths } from '../../../base/index.ts'
import { type Cli, type CliFeature, resolveHomeFolder, resolveTaskVariables } from '../../../cli/index.ts'
import type { TaskView } from '../../../node/control/index.ts'
import { FILES_CALLS } from '../../files/spec.ts'
import { RUN_CALLS } from '../../runs/spec.ts'
import { listTravellingPaths, listVariableTerms, planInputs, planVariables } from '../core/plan.ts'
import { formatPath } from '../core/render.ts'
import { StoredAnswers } from './answers.ts'
import { checkHubExpiry, refuseExpiredLogin } from './hub-expiry.ts'
import { listShellVariables, listSurveyedVariables, readLevelVariable } from './plan-task.ts'

export const readLogins: NonNullable<CliFeature['readLogins']> = async (io) => {
  const { findLogins, readHubLogin } = await import('./logins.ts')
  const all = Object.assign({}, ...findLogins(io).map((login) => login.read()))
  const hub = readHubLogin(io)
  if (hub.expiry === undefined) return all
  return {
    ...all,
    // A retry reads only the secrets of its task, so an expired token stops no task without it.
    get HF_TOKEN() {
      refuseExpiredLogin(io, hub)
      return hub.token
    },
  }
}

/** A retry has the paths of the first submission. The user may have changed a path since, in order to fix the task. */
export const listRetryNotices: NonNullable<CliFeature['listRetryNotices']> = async (cli, task) => [
  ...(await listNewPaths(cli, task).catch(() => [])),
  ...(await listLoginNotices(cli, task).catch(() => [])),
]

/** Only the details of a task have its timeout. */
const listLoginNotices = async (cli: Cli, { secrets, taskId }: TaskView): Promise<Notice[]> =>
  secrets === undefined ? [] : checkHubExpiry(cli.io, await cli.client.task(taskId))

async function listNewPaths(cli: Cli, { folder, argv, restartsAlways }: TaskView): Promise<Notice[]> {
  const stored = new StoredAnswers(cli.dataDir)
  const level = readLevelVariable(cli) ?? stored.readLevel()
  if (folder === undefined || restartsAlways || level === 'git' || !existsSync(folder.path)) return []
  const { path, inside = '', outside = [] } = folder
  const place = { folder: path, cwd: join(path, inside), home: resolveHomeFolder(cli.io) }
  const survey = await cli.clientOf(FILES_CALLS).survey({
    ...{ folder: path, inside, home: place.home, argv, command: argv, outside },
    ...{ variables: [], terms: [], also: [], keep: [], decided: [] },
  })
  const rows = planInputs({
    ...{ ...place, level: 'all', answers: stored.readProject(path), isForUntrusted: false, survey },
    ...{ repository: undefined, claimed: [], variables: [], logins: [] },
  })
  const names = listTravellingPaths(rows).flatMap(({ kind, name, found }) =>
    kind === 'outside' && found?.type !== 'absent' ? formatPath(name, place) : [],
  )
  return notice('inputs.stay', {
    names,
    cause: 'a retry keeps the paths of its task; `--with PATH` adds one',
  })
}

/** A retry uploads the folder as it is now, so it takes the variables of now too, by the rules of a new submission. */
export const readRetryVariables: NonNullable<CliFeature['readRetryVariables']> = async (
  cli,
  task,
  changes,
) => {
  const { folder, argv: oldArgv } = await cli.client.task(task)
  if (folder === undefined || folder.isCopy || !existsSync(folder.path)) return undefined
  const runs = cli.clientOf(RUN_CALLS)
  const { env, secrets, exported } = await runs.variables({ task })
  if (exported === undefined) return undefined
  const { path, inside = '' } = folder
  const argv = changes?.argv ?? oldArgv
  const outside = [...(folder.outside ?? []), ...readOutsidePaths(changes?.demand?.resources).paths]
  const place = { folder: path, cwd: join(path, inside), home: resolveHomeFolder(cli.io) }
  const variables = listShellVariables(
    cli,
    Object.keys({ ...env, ...secrets, ...changes?.env, ...changes?.secrets }),
  )
  const survey = await cli.clientOf(FILES_CALLS).survey({
    ...{ folder: path, inside, home: place.home, argv, command: argv, outside },
    variables: listSurveyedVariables(variables),
    terms: [...new Set(variables.flatMap(({ name }) => listVariableTerms(name)))],
    ...{ also: [], keep: [], decided: [] },
  })
  const stored = new StoredAnswers(cli.dataDir)
  // The task has had the consent for variables, if only from `--inputs`.
  const level = (readLevelVariable(cli) ?? stored.readLevel()) === 'all' ? 'all' : 'project'
  const accepted = Object.fromEntries(exported.map((name) => [`variable\0${name}`, 'variable'] as const))
  const rows = planVariables(
    {
      ...{ ...place, level, answers: { ...stored.readProject(path), ...accepted }, survey, variables },
      ...{ isForUntrusted: false, repository: undefined, claimed: [], logins: [] },
    },
    [
      ...outside.map((name) => ({ name, way: 'upload' }) as const),
      ...survey.paths.map(({ path: name }) => ({ name, way: 'stays' }) as const),
    ],
  )
  const { exportedValues: values = {} } = await resolveTaskVariables(cli.io, {
    exported: {
      ...(await readLoginSettings(cli, exported)),
      ...Object.fromEntries(
        rows.flatMap(({ name, way, value = '' }) => (way === 'variable' ? [[name, value]] : [])),
      ),
    },
  })
  const { names } = await runs.listOtherVariables({ task, values })
  if (names.length === 0) return undefined
  const leftOut = rows.filter(({ name }) => exported.includes(name) && !Object.hasOwn(values, name))
  return {
    values,
    notices: [
      ...notice('task.variables_changed', { names, task }),
      ...leftOut.flatMap(({ name, cause }) => notice('task.variables_left_out', { names: name, cause })),
    ],
  }
}

/** The settings of a login, such as the address of its server, are among the exported variables of a task. */
async function readLoginSettings({ io }: Cli, names: readonly string[]): Promise<Record<string, string>> {
  const { findLogins } = await import('./logins.ts')
  const all = findLogins(io).flatMap((login) => Object.entries(login.read()))
  return Object.fromEntries(
    all.filter(([name, value]) => names.includes(name) && !looksLikeCredential(name, value)),
  )
}
