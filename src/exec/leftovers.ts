import type { ExecutionId, Logger } from '../base/index.ts'
import type { ProcessIdentity, ProcessInfo } from '../os/index.ts'
import { CommandCgroup } from './command-group.ts'
import {
  buildContainerName,
  containersFolder,
  gateMountSuffix,
  listFolderOrEmpty,
  removeContainerGate,
} from './containers/places.ts'
import { listDelegatedCgroups } from './delegation.ts'
import type { ExecutionJournal, StartedExecution } from './journal.ts'
import { buildExecutionEnvMarker, buildOwnerEnvMarker } from './markers.ts'
import type { ProcessTable } from './process-table.ts'
import { killMatchingProcesses, ProcessSearch } from './termination.ts'

/** An execution that was still running when its guardian was lost. */
export interface LeftoverExecution {
  readonly executionId: ExecutionId
  /** Whether all of the execution's processes are proven to have exited. */
  readonly quiet: boolean
  /** The known processes of the execution. */
  readonly processes: readonly ProcessIdentity[]
}

export interface LeftoverCleanupOptions {
  readonly journal: ExecutionJournal
  readonly directory: string
  readonly owner: string
  /** The path of the cgroup that systemd delegated to the node, if any. */
  readonly delegated: string | undefined
  readonly logger: Logger
}

/** The live guardians and their executions, which the cleanup of leftovers must not kill. */
export interface LiveGuardianWork {
  readonly isGuardian: (info: ProcessInfo) => boolean
  readonly executions: () => readonly ExecutionId[]
}

export type LostExecutionRecord = Omit<StartedExecution, 'leader'> & {
  readonly leader: StartedExecution['leader'] | undefined
}

/**
 * Kills this node's lost guardians and everything that they started. Runs at node startup and after a guardian is lost. Each execution
 * is found by its journal record, its groups and its marker. A further search by the owner marker finds unrecorded processes.
 *
 * @param traces executions that the node remembers in addition to the journal; `undefined` at startup.
 */
export async function killLeftoverExecutions(
  { journal, directory, owner, logger, delegated }: LeftoverCleanupOptions,
  traces: readonly LostExecutionRecord[] | undefined,
  guarded: LiveGuardianWork,
): Promise<LeftoverExecution[]> {
  const recorded = journal.load((path) => logger.warn({ path }, 'a damaged record of a command was removed'))
  const byId = new Map<ExecutionId, LostExecutionRecord>(traces?.map((trace) => [trace.executionId, trace]))
  const spared = guarded.executions()
  for (const record of recorded)
    if (!spared.includes(record.executionId)) byId.set(record.executionId, record)
  const sparedContainers = spared.map((executionId) => buildContainerName(owner, executionId))
  // Pick the containers to block from starting. On a running node, only the lost executions' qualify: others may be waiting for the next guardian.
  const lost = Array.from(byId.keys(), (executionId) => buildContainerName(owner, executionId))
  const containers = listFolderOrEmpty(containersFolder(directory)).filter((name) =>
    traces === undefined ? !sparedContainers.includes(name) : lost.includes(name),
  )
  const areClosed = containers.map((name) => removeContainerGate(directory, name)).every(Boolean)
  // Search by owner marker first. While the parents are alive, this also finds children that have cleared their environment.
  const everything = killMatchingProcesses(
    new ProcessSearch({
      leader: undefined,
      marker: buildOwnerEnvMarker(owner),
      mounts: containers.map(gateMountSuffix),
      spares: (info, table) => isGuarded(info, table, guarded),
      groupOutlivesLeader: false,
    }),
  )
  const parents = delegated === undefined ? [] : listDelegatedCgroups(delegated)
  const groupOf = (executionId: ExecutionId): CommandCgroup | undefined =>
    parents.map((parent) => new CommandCgroup(parent, executionId)).find((group) => group.exists)
  const searches = [...byId.values()].map(
    ({ executionId, leader, remaining: known = [] }) =>
      new ProcessSearch({
        leader,
        known,
        marker: buildExecutionEnvMarker(executionId),
        controlGroup: groupOf(executionId),
        groupOutlivesLeader: false,
      }),
  )
  const each = searches.map((search) => killMatchingProcesses(search))
  // A process found only by the owner marker could belong to any execution, so no execution is proven terminated while it survives.
  const nothingElse = (await everything) && areClosed
  const quiet = (await Promise.all(each)).map((proven) => proven && nothingElse)
  return [...byId.keys()].map((executionId, index) => {
    const processes = searches[index]?.members ?? []
    const leftover = { executionId, quiet: quiet[index] === true, processes }
    if (leftover.quiet) journal.remove(executionId)
    groupOf(executionId)?.remove()
    return leftover
  })
}

/** Whether a process belongs to a live guardian, by ancestry or by marker. Processes in Docker containers descend from the daemon, so need the marker. */
function isGuarded(
  info: ProcessInfo,
  table: ProcessTable,
  { isGuardian, executions }: LiveGuardianWork,
): boolean {
  const ancestors = new Set([info])
  for (const { parent } of ancestors) ancestors.add(table.get(parent) ?? info)
  return (
    [...ancestors].some(isGuardian) ||
    executions().some((id) => table.carries(info.pid, buildExecutionEnvMarker(id)))
  )
}
