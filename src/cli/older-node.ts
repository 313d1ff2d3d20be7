/** After an update, the command line is newer than the node until that is restarted. Version 0.1 drops the fields that it does not know. */
import { CodedError } from '../base/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import type { Cli } from './command.ts'

/** Options that version 0.1 lacks, each with its value, or `undefined` if it was not given. */
type NewerOptions = Readonly<Record<`--${string}`, unknown>>

/** @throws CodedError `control.older_node` */
export async function refuseOlderNode(cli: Cli, newer: NewerOptions): Promise<void> {
  const given = Object.entries(newer).flatMap(([option, value]) => (value === undefined ? [] : [option]))
  if (given.length === 0) return
  // Only that version reports no role.
  const { role, version } = await cli.client.status()
  if (role === undefined)
    throw new CodedError('control.older_node', { version, options: given.join(' and ') })
}

/** The options without which a command would do something else than its owner wants. */
export const newerOptionsOf = ({
  demand,
  folder,
  machines,
  retries,
  after,
  array,
}: RunRequest): NewerOptions => ({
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
