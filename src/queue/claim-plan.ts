/** Chooses the waiting tasks that queue at each worker. Only the first few do, so that messages do not grow with the queue. */

import { LIMITS, type PeerId, reservationOf, type TaskId, ZERO_RESOURCES } from '../base/index.ts'
import {
  type Candidate,
  findGpuLines,
  findWorkersToQueueAt,
  type PlacementPolicy,
  type PlacementTurn,
  type TaskAwaitingPlacement,
} from '../placement/index.ts'
import {
  isGroupRankWork,
  isPastPlacement,
  readAttemptResources,
  readGraceMs,
  readShare,
  readTaskPriority,
  type TaskRecord,
  timeoutMsOf,
} from '../task/index.ts'
import type { CapacityClaim } from './messages.ts'
import { findSuccessors, isPrepared, letsOthersPass, listOfferTargets } from './preparations.ts'
import { type Pass, type PlannedClaim, type QueueView, updateState } from './state.ts'

/** The delay before a task queues for cores. Most tasks get them sooner, when another task of this node ends. */
export const CLAIM_AFTER_MS = 100

type GpuTerms = NonNullable<CapacityClaim['gpus']>

interface ClaimingTask extends TaskAwaitingPlacement {
  readonly describeAt?: (peer: PeerId) => Partial<GpuTerms>
}

export interface GpuClaimInput {
  /** The tasks that still wait, in queue order. */
  readonly unplaced: readonly ClaimingTask[]
  readonly candidates: readonly Candidate[]
  readonly policy: PlacementPolicy
}

export function planClaims(
  pass: Pass,
  turns: readonly PlacementTurn[],
  candidates: readonly Candidate[],
): void {
  const unplaced = turns.flatMap((turn) => listClaimingTasks(pass, turn))
  const forGpus = planGpuClaims({ unplaced, candidates, policy: pass.policy }, pass.tasks)
  const placed = planPlacedClaims(pass.tasks, new Set(forGpus.map(({ peer }) => peer)))
  updateState(pass, { plannedClaims: [...placed, ...planCoreClaims(pass, unplaced, candidates), ...forGpus] })
}

/** An array makes its next member only when the last one is placed. They queue ahead of that, since several GPUs can become free at once. */
function listClaimingTasks(view: QueueView, { waiting, choice }: PlacementTurn): readonly ClaimingTask[] {
  const record = view.findTask(waiting.task.id)
  if (record === undefined) return []
  const ids = [...(record.state === 'queued' ? [record.taskId] : []), ...findSuccessors(view, record).first]
  return ids.map((id) => ({
    ...waiting,
    task: { ...waiting.task, id },
    describeAt: (peer) => {
      // A group would wait for its other machines before its limit begins to count.
      const timeoutMs =
        isPrepared(view, record, peer) && record.group === undefined ? timeoutMsOf(record.work) : undefined
      const chosen = view.state.preemptions.get(id)
      const isOrdered = chosen?.isOrdered && chosen.peer === peer
      return {
        ...(id === record.taskId && record.starts > 0 && { hasRun: true }),
        isPreparing: letsOthersPass(view, record, choice, peer),
        ...(timeoutMs && { timeoutMs, graceMs: readGraceMs(record.work, record.demand.resources) }),
        ...(record.demand.preempts &&
          id === record.taskId && { preemption: isOrdered ? 'ordered' : 'wanted' }),
      }
    },
  }))
}

export function planGpuClaims(
  { unplaced, candidates, policy }: GpuClaimInput,
  records: readonly TaskRecord[],
): readonly PlannedClaim[] {
  const running = Map.groupBy(
    records.filter((one) => isPastPlacement(one) && one.attempt !== undefined),
    readShare,
  )
  const counts = new Map<string, number>()
  const planned = unplaced.flatMap(({ task, priority, session: share, exclude, describeAt }) => {
    const { id, resources } = task
    if (!resources.gpus) return []
    const possible = findGpuLines(task, candidates, { ...policy, exclude })
    const lines = task.group === undefined ? possible : chooseGroupLines(id, task.group.size, possible)
    const draining = lines.find(({ gpuLine }) => gpuLine?.draining.includes(id))
    const kind = JSON.stringify([share, priority, resources, task.group?.size])
    return lines.flatMap(({ peer, machine }) => {
      // Equal tasks need one place for each GPU, and one for a successor.
      const terms = { isPreparing: false, ...describeAt?.(peer) }
      const key = `${peer} ${kind} ${JSON.stringify(terms)}`
      const nth = counts.get(key) ?? 0
      if (nth > (machine?.gpus.length ?? 0)) return []
      counts.set(key, nth + 1)
      const usedElsewhere = (running.get(share) ?? [])
        .filter(({ attempt }) => attempt?.peer !== peer)
        .reduce((sum, { demand }) => sum + (demand.resources?.gpus ?? 0), 0)
      const drainsElsewhere = (draining?.peer ?? peer) !== peer
      const claim = buildGpuClaim(id, priority, {
        resources,
        share,
        usedElsewhere,
        ...terms,
        drainsElsewhere,
      })
      return { claim, peer, fromUnixMs: 0, nth }
    })
  })
  const byPeer = Map.groupBy(
    planned.toSorted((one, other) => one.nth - other.nth),
    ({ peer }) => peer,
  )
  const fitting = new Set([...byPeer.values()].flatMap((all) => all.slice(0, LIMITS.gpuClaimsMax)))
  return planned.filter((one) => fitting.has(one))
}

function buildGpuClaim(id: TaskId, priority: number, gpus: GpuTerms): CapacityClaim {
  return { taskId: Number(id), need: reservationOf(gpus.resources) ?? ZERO_RESOURCES, priority, gpus }
}

/**
 * A group queues at a machine only if it could get all that it then lacks from machines with higher peer ids. So the group that holds the
 * highest one never waits for another group.
 */
function chooseGroupLines(id: TaskId, size: number, lines: readonly Candidate[]): readonly Candidate[] {
  const chosen: Candidate[] = []
  let spare = lines.length - size
  for (const line of lines.toSorted((one, other) => (one.peer < other.peer ? -1 : 1))) {
    if (spare < 0) break
    chosen.push(line)
    if (line.gpuLine?.ready[id] === undefined) spare -= 1
  }
  return chosen
}

/** A task that was placed without a wait queues too, or a later one's claim would take its GPU before its offer arrives. */
function planPlacedClaims(
  records: readonly TaskRecord[],
  peers: ReadonlySet<PeerId>,
): readonly PlannedClaim[] {
  return records.flatMap((record) => {
    const resources = readAttemptResources(record)
    if (!resources?.gpus || isGroupRankWork(record.work)) return []
    const targets = listOfferTargets(record).filter((peer) => peers.has(peer))
    return targets.map((peer) => {
      const terms = { share: readShare(record), usedElsewhere: 0, drainsElsewhere: false, isPreparing: false }
      const claim = buildGpuClaim(record.taskId, readTaskPriority(record), { resources, ...terms })
      return { claim, peer, fromUnixMs: 0, isPlaced: true }
    })
  })
}

function planCoreClaims(
  { tasks, policy, time }: QueueView,
  unplaced: readonly ClaimingTask[],
  candidates: readonly Candidate[],
): readonly PlannedClaim[] {
  const successors = new Set(tasks.flatMap(({ taskId, placeUnixMs }) => (placeUnixMs ? taskId : [])))
  return unplaced.flatMap(({ task, priority, waitedMs, exclude }) => {
    const need = reservationOf(task.resources)
    if (need === undefined) return []
    const fromUnixMs = time.wall - Math.max(0, waitedMs) + CLAIM_AFTER_MS
    const claim = {
      taskId: Number(task.id),
      need,
      priority,
      ...(successors.has(task.id) && { isSuccessor: true }),
    }
    return findWorkersToQueueAt(task, candidates, { ...policy, exclude }).map((peer) => ({
      claim,
      peer,
      fromUnixMs,
    }))
  })
}
