import type { ExecutionId, Logger } from '../base/index.ts'
import type { ProcessIdentity } from '../os/index.ts'
import { CommandGroup } from './command-group.ts'
import { closeGate, containerNameOf, containersFolder, gateMarkOf, namesIn } from './containers/places.ts'
import type { ExecutionJournal, StartedExecution } from './journal.ts'
import { executionMarker, ownerMarker } from './markers.ts'
import { endProcesses, ProcessSearch } from './termination.ts'

/** An execution that was still running when its guardian was lost. */
export interface Leftover {
  readonly executionId: ExecutionId
  /** Whether it is proven that no process of it is left. */
  readonly quiet: boolean
  /** Processes that are known to have belonged to it. */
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

type Trace = Omit<StartedExecution, 'leader'> & { readonly leader: StartedExecution['leader'] | undefined }

/**
 * Ends everything that guardians of this node have started, and such a guardian itself. It runs when the node starts
 * and after a guardian was lost. Each execution is searched for by its record, its groups and its mark. One more
 * search, by the owner's mark, finds processes that no record names.
 *
 * @param traces executions that the node remembers, in addition to the journal; `undefined` at its start.
 */
export async function endLeftovers(
  { journal, directory, owner, logger, delegated }: LeftoversInit,
  traces: readonly Trace[] | undefined,
): Promise<Leftover[]> {
  const recorded = journal.load((path) => logger.warn({ path }, 'a damaged record of a command was removed'))
  const byId = new Map<ExecutionId, Trace>(traces?.map((trace) => [trace.executionId, trace]))
  for (const record of recorded) byId.set(record.executionId, record)
  // A running node may be creating containers for the next guardian.
  const lost = Array.from(byId.keys(), (executionId) => containerNameOf(owner, executionId))
  const containers = namesIn(containersFolder(directory)).filter(
    (name) => traces === undefined || lost.includes(name),
  )
  const areClosed = containers.map((name) => closeGate(directory, name)).every(Boolean)
  // This search comes first: while the parents live, it also finds children that cleared their environment.
  const everything = endProcesses(
    new ProcessSearch({
      leader: undefined,
      marker: ownerMarker(owner),
      mounts: containers.map(gateMarkOf),
      groupOutlivesLeader: false,
    }),
  )
  const groupOf = (executionId: ExecutionId): CommandGroup | undefined =>
    delegated === undefined ? undefined : new CommandGroup(delegated, executionId)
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
  // Nothing tells which execution a process belongs to that only the owner's mark found. So while one is left, none is
  // proven terminated.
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
