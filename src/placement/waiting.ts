/**
 * Chooses the order in which waiting tasks are placed.
 *
 * Tasks with the highest priority come first. Among them, sessions take turns: first the session that uses the fewest GPUs (max-min fairness),
 * and of several the one whose last turn was longest ago (round robin). So a session with a hundred tasks does not delay a session with one task. Within a
 * session, the oldest task comes first. Deficit round robin was rejected, because its credits depend on past use, which people do not see.
 *
 * A task that fits on no node is skipped, so that no GPU stays idle for it. The queue at each worker keeps smaller tasks from overtaking it for ever
 * (`node/worker/reservation-queue.ts`).
 */

import type { PeerId, Resources } from '../base/index.ts'
import { listGpusFor, withReservation } from './capacity.ts'
import { chooseGpusForTask, withGpusTaken } from './devices.ts'
import { choosePlacement } from './place.ts'
import type { Candidate, PlacementChoice, PlacementPolicy, PlacementTask } from './plan.ts'

export interface TaskAwaitingPlacement {
  readonly task: PlacementTask
  readonly priority: number
  readonly session: string
  readonly waitedMs: number
  /** Peers that refused the task and have not reported a change after that. */
  readonly exclude: ReadonlySet<PeerId>
}

/** A session's current usage, for fair scheduling. */
export interface SessionShare {
  /** The number of GPUs that the session's running tasks use. A task without GPUs counts as one. */
  readonly atWork: number
  /** The sequence number of the session's latest placement; 0 if it had none. */
  readonly lastTurn: number
}

export interface PlacementTurn {
  readonly waiting: TaskAwaitingPlacement
  readonly choice: PlacementChoice
}

/** Tries to place all waiting tasks in scheduling order. @param shares by session; a missing session has no share yet. */
export function placeWaitingTasks(
  waiting: readonly TaskAwaitingPlacement[],
  candidates: readonly Candidate[],
  policy: Omit<PlacementPolicy, 'exclude'>,
  shares: ReadonlyMap<string, SessionShare>,
): readonly PlacementTurn[] {
  const nodes = [...candidates]
  const currentShares = new Map(shares)
  let turn = Math.max(0, ...Array.from(shares.values(), ({ lastTurn }) => lastTurn))
  const nextLast = (one: TaskAwaitingPlacement, other: TaskAwaitingPlacement): number =>
    compareTurns(other, one, currentShares)
  const queue = waiting.toSorted(nextLast)
  const hasSessions = waiting.some(({ session }) => session !== waiting[0]?.session)
  const turns: PlacementTurn[] = []
  for (let next = queue.pop(); next !== undefined; next = queue.pop()) {
    const { task, session, exclude } = next
    const choice = choosePlacement(task, nodes, { ...policy, exclude })
    turns.push({ waiting: next, choice })
    if (choice.surface === 'none') continue
    const { atWork } = currentShares.get(session) ?? NO_SHARE
    currentShares.set(session, {
      atWork: atWork + fairShareWeightOf(task.resources) * (task.group?.size ?? 1),
      lastTurn: ++turn,
    })
    // Only a placement changes the order of the sessions.
    if (hasSessions) queue.sort(nextLast)
    const chosen = choice.group ?? [choice]
    for (const [at, node] of nodes.entries())
      if (chosen.some(({ nodeId }) => nodeId === node.nodeId)) nodes[at] = withTaskPlaced(node, task)
  }
  return turns
}

/** How much a task adds to the share of its session. */
export const fairShareWeightOf = (resources: Resources | undefined): number =>
  Math.max(1, resources?.gpus ?? 0)

/** The node as it will be when it also runs the task. */
export function withTaskPlaced(node: Candidate, task: PlacementTask): Candidate {
  const { capacity } = node
  return { ...withTaskGpusTaken(node, task), ...(capacity && { capacity: withReservation(capacity, task) }) }
}

/** Like `withTaskPlaced`, but without reserving the task's cores and memory. */
export function withTaskGpusTaken(node: Candidate, task: PlacementTask): Candidate {
  const { id, resources } = task
  const { machine } = node
  const runningTasks = node.runningTasks + 1
  if (machine === undefined) return { ...node, runningTasks }
  const taken = chooseGpusForTask(resources, listGpusFor(task, node))?.devices ?? []
  const gpus = withGpusTaken(machine.gpus, taken, id, resources)
  return { ...node, runningTasks, machine: { ...machine, gpus } }
}

const NO_SHARE: SessionShare = { atWork: 0, lastTurn: 0 }

function compareTurns(
  one: TaskAwaitingPlacement,
  other: TaskAwaitingPlacement,
  currentShares: ReadonlyMap<string, SessionShare>,
): number {
  const [own, others] = [
    currentShares.get(one.session) ?? NO_SHARE,
    currentShares.get(other.session) ?? NO_SHARE,
  ]
  return (
    other.priority - one.priority ||
    own.atWork - others.atWork ||
    own.lastTurn - others.lastTurn ||
    compareAges(one, other)
  )
}

const compareAges = (one: TaskAwaitingPlacement, other: TaskAwaitingPlacement): number =>
  other.waitedMs - one.waitedMs || (one.task.id < other.task.id ? -1 : 1)
