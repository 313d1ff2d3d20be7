/** After an update, the command line is newer than the node until that is restarted. An older version drops the fields that it does not know. */
import { CodedError } from '../base/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import type { Cli } from './command.ts'

/** Options that an older version lacks, each with its value, or `undefined` if it was not given. */
type NewerOptions = Readonly<Record<string, unknown>>

const statuses = new WeakMap<Cli, ReturnType<Cli['client']['status']>>()

/** The node is asked once, because its answer takes seconds while the mesh has no leader. */
export async function isOlderNode(cli: Cli, than: '0.2' | '0.3' | '0.4'): Promise<boolean> {
  const status = statuses.get(cli) ?? cli.client.status()
  statuses.set(cli, status)
  // Only version 0.1 reports no role.
  const { role, version } = await status
  return role === undefined || ['0.2', '0.3'].some((old) => old < than && version.startsWith(`${old}.`))
}

/** @param since the version that introduced the options. @throws CodedError `control.older_node` */
export async function refuseOlderNode(
  cli: Cli,
  newer: NewerOptions,
  since: '0.2' | '0.3' | '0.4' = '0.2',
): Promise<void> {
  const given = Object.entries(newer).flatMap(([option, value]) => (value === undefined ? [] : [option]))
  if (given.length === 0 || !(await isOlderNode(cli, since))) return
  const { version } = await cli.client.status()
  throw new CodedError('control.older_node', { version, options: given.join(' and ') })
}

/** @throws CodedError `control.older_node` */
export async function refuseForOlderNode(cli: Cli, request: RunRequest): Promise<void> {
  await refuseOlderNode(cli, newerOptionsOf(request))
  await refuseOlderNode(cli, secretOptionsOf(request), '0.3')
  const newest = {
    '--fallback wait': request.fallback === 'wait' || undefined,
    '--image': request.demand?.resources?.image,
    ...kindOptionOf(request.demand),
    '--cores': request.demand?.resources?.cores,
    '--memory': request.demand?.resources?.memory_mib,
    '--each': request.array?.lines,
    '--everywhere': request.array?.machines,
    '--keep': request.folder?.keep,
    '--ray': request.ray,
    '--keeper': request.keeper === 'here' ? undefined : request.keeper,
  }
  await refuseOlderNode(cli, newest, '0.3')
  await refuseOlderNode(cli, { '--shared-folder': request.folder?.isShared }, '0.4')
}

/** An older node gives NVIDIA's GPUs to every task. */
export const kindOptionOf = (demand: RunRequest['demand']): NewerOptions => ({
  '--gpu-kind': (demand?.resources?.gpu_kind ?? 'nvidia') === 'nvidia' ? undefined : true,
})

export function secretOptionsOf({ secrets = {} }: Pick<RunRequest, 'secrets'>): NewerOptions {
  const optionOf = (source: string): string =>
    source === 'store' ? '--secret' : source === 'shell' ? '--env NAME' : '--env-file'
  return Object.fromEntries(Object.values(secrets).map((source) => [optionOf(source), true]))
}

/** The options without which a command would do something else than its owner wants. */
const newerOptionsOf = ({ demand, folder, machines, retries, after, array }: RunRequest): NewerOptions => ({
  '--files': folder,
  '--path': demand?.resources?.paths,
  '--max-memory': demand?.resources?.max_memory_mib,
  '--max-cores': demand?.resources?.max_cores,
  '--queue': demand?.queue,
  '--machines': machines,
  '--retries': retries,
  '--after': after,
  '--array': array,
})
