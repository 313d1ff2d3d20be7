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
import { executionMarker, ownerMarker } from './markers.ts'
import type { ProcessTable } from './process-table.ts'
import { endProcesses, ProcessSearch } from './termination.ts'

/** An execution that was still running when its guardian was lost. */
export interface LeftoverExecution {
  readonly executionId: ExecutionId
  /** Whether all of the execution's processes are proven to have exited. */
  readonly quiet: boolean
  /** The known processes of the execution. */
  readonly processes: readonly ProcessIdentity[]
}

export interface LeftoversInit {
  readonly journal: ExecutionJournal
  readonly directory: string
  readonly owner: string
  /** See `Delegation.folder`. */
  readonly delegated: string | undefined
  readonly logger: Logger
}

/** The guardians that still work, and their executions. */
export interface GuardedWork {
  readonly isGuardian: (info: ProcessInfo) => boolean
  readonly executions: () => readonly ExecutionId[]
}

export type ExecutionTrace = Omit<StartedExecution, 'leader'> & {
  readonly leader: StartedExecution['leader'] | undefined
}

/**
 * Kills this node's lost guardians and everything that they started. Runs at node startup and after a guardian is lost. Each execution
 * is found by its journal record, its groups and its marker. A further search by the owner marker finds unrecorded processes.
 *
 * @param traces executions that the node remembers in addition to the journal; `undefined` at startup.
 */
export async function endLeftovers(
  { journal, directory, owner, logger, delegated }: LeftoversInit,
  traces: readonly ExecutionTrace[] | undefined,
  guarded: GuardedWork,
): Promise<LeftoverExecution[]> {
  const recorded = journal.load((path) => logger.warn({ path }, 'a damaged record of a command was removed'))
  const byId = new Map<ExecutionId, ExecutionTrace>(traces?.map((trace) => [trace.executionId, trace]))
  const spared = guarded.executions()
  for (const record of recorded)
    if (!spared.includes(record.executionId)) byId.set(record.executionId, record)
  const sparedContainers = spared.map((executionId) => buildContainerName(owner, executionId))
  // On a running node, close only the lost executions' gates, because other containers may be meant for the next guardian.
  const lost = Array.from(byId.keys(), (executionId) => buildContainerName(owner, executionId))
  const containers = listFolderOrEmpty(containersFolder(directory)).filter((name) =>
    traces === undefined ? !sparedContainers.includes(name) : lost.includes(name),
  )
  const areClosed = containers.map((name) => removeContainerGate(directory, name)).every(Boolean)
  // This search comes first: while the parents live, it also finds children that cleared their environment.
  const everything = endProcesses(
    new ProcessSearch({
      leader: undefined,
      marker: ownerMarker(owner),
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
        marker: executionMarker(executionId),
        controlGroup: groupOf(executionId),
        groupOutlivesLeader: false,
      }),
  )
  const each = searches.map((search) => endProcesses(search))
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

/** A process in a container of Docker descends from its daemon, so only its marker tells its execution. */
function isGuarded(info: ProcessInfo, table: ProcessTable, { isGuardian, executions }: GuardedWork): boolean {
  const ancestors = new Set([info])
  for (const { parent } of ancestors) ancestors.add(table.get(parent) ?? info)
  return (
    [...ancestors].some(isGuardian) || executions().some((id) => table.carries(info.pid, executionMarker(id)))
  )
}
