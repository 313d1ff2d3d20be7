/** What a retry takes from the shell in which it is typed. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { type Notice, notice } from '../../../base/index.ts'
import { type Cli, type CliFeature, resolveHomeFolder } from '../../../cli/index.ts'
import type { TaskView } from '../../../node/control/index.ts'
import { FILES_CALLS } from '../../files/spec.ts'
import { RUN_CALLS } from '../../runs/spec.ts'
import { listTravellingPaths, planInputs } from '../core/plan.ts'
import { formatPath } from '../core/render.ts'
import { classifyVariable } from '../core/variables.ts'
import { StoredAnswers } from './answers.ts'
import { checkHubExpiry, refuseExpiredLogin } from './hub-expiry.ts'
import { readLevelVariable } from './plan-task.ts'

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

/** A retry has the plan of the first submission. The user may have changed a path or a variable since, in order to fix the task. */
export const listRetryNotices: NonNullable<CliFeature['listRetryNotices']> = async (cli, task) => [
  ...(await listNewPaths(cli, task).catch(() => [])),
  ...(await listOtherVariables(cli, task)),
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

async function listOtherVariables(cli: Cli, { exported, taskId }: TaskView): Promise<Notice[]> {
  if (exported === undefined) return []
  // A new variable with a path might not have gone with a new submission either.
  const isCompared = (name: string, value: string): boolean =>
    exported.includes(name) ||
    (classifyVariable(name, value) === 'ordinary' && !/(^|[:=\s])(~|\.{0,2})\//.test(value))
  const values = Object.fromEntries(
    Object.entries(cli.io.env).flatMap(([name, value = '']) =>
      isCompared(name, value) ? [[name, value]] : [],
    ),
  )
  const { names } = await cli.clientOf(RUN_CALLS).listOtherVariables({ task: taskId, values })
  return notice('task.variables_kept', { names, first: names[0] })
}
