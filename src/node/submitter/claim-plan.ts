/** Chooses the waiting tasks that queue at each worker. Only the first few do, so that messages do not grow with the queue. */

import { LIMITS, type PeerId, reservationOf, type TaskId, ZERO_RESOURCES } from '../../base/index.ts'
import {
  type Candidate,
  findGpuLines,
  findWorkersToQueueAt,
  type PlacementPolicy,
  type TaskAwaitingPlacement,
} from '../../placement/index.ts'
import {
  isGroupRankWork,
  isPastPlacement,
  listGroupRanks,
  readShare,
  readTaskPriority,
  type TaskRecord,
} from '../../task/index.ts'
import type { CapacityClaim } from '../worker/claim-messages.ts'

/** The delay before a task queues for cores. Most tasks get them sooner, when another task of this node ends. */
export const CLAIM_AFTER_MS = 100

export interface PlannedClaim {
  readonly claim: CapacityClaim
  readonly peer: PeerId
  readonly fromUnixMs: number
  readonly isPlaced?: boolean
}

export interface ClaimingTask extends TaskAwaitingPlacement {
  readonly letsOthersPass?: (peer: PeerId) => boolean
}

interface ScanResult {
  /** The tasks that still wait, in queue order. */
  readonly unplaced: readonly ClaimingTask[]
  readonly records: readonly TaskRecord[]
  readonly candidates: readonly Candidate[]
  readonly policy: Omit<PlacementPolicy, 'exclude'>
  readonly nowUnixMs: number
}

export function planClaims(scan: ScanResult): readonly PlannedClaim[] {
  const forGpus = planGpuClaims(scan)
  return [
    ...planPlacedClaims(scan, new Set(forGpus.map(({ peer }) => peer))),
    ...planCoreClaims(scan),
    ...forGpus,
  ]
}

export function planGpuClaims({
  unplaced,
  records,
  candidates,
  policy,
}: Omit<ScanResult, 'nowUnixMs'>): readonly PlannedClaim[] {
  const running = Map.groupBy(
    records.filter((one) => isPastPlacement(one) && one.attempt !== undefined),
    readShare,
  )
  const counts = new Map<string, number>()
  const planned = unplaced.flatMap(({ task, priority, session: share, exclude, letsOthersPass }) => {
    const { id, resources } = task
    if (!resources.gpus) return []
    const possible = findGpuLines(task, candidates, { ...policy, exclude })
    const lines = task.group === undefined ? possible : chooseGroupLines(id, task.group.size, possible)
    const draining = lines.find(({ gpuLine }) => gpuLine?.draining.includes(id))
    const kind = JSON.stringify([share, priority, resources, task.group?.size])
    return lines.flatMap(({ peer, machine }) => {
      // Equal tasks need one place for each GPU, and one for a successor.
      const isPreparing = letsOthersPass?.(peer) === true
      const key = `${peer} ${kind} ${isPreparing}`
      const nth = counts.get(key) ?? 0
      if (nth > (machine?.gpus.length ?? 0)) return []
      counts.set(key, nth + 1)
      const usedElsewhere = (running.get(share) ?? [])
        .filter(({ attempt }) => attempt?.peer !== peer)
        .reduce((sum, { demand }) => sum + (demand.resources?.gpus ?? 0), 0)
      const gpus = {
        resources,
        share,
        usedElsewhere,
        isPreparing,
        drainsElsewhere: (draining?.peer ?? peer) !== peer,
      }
      const claim = { taskId: Number(id), need: reservationOf(resources) ?? ZERO_RESOURCES, priority, gpus }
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
function planPlacedClaims({ records }: ScanResult, peers: ReadonlySet<PeerId>): readonly PlannedClaim[] {
  return records.flatMap((record) => {
    const { resources } = record.demand
    if (!resources?.gpus || isGroupRankWork(record.work)) return []
    return listOfferTargets(record)
      .filter((peer) => peers.has(peer))
      .map((peer) => {
        const gpus = {
          resources,
          share: readShare(record),
          usedElsewhere: 0,
          drainsElsewhere: false,
          isPreparing: false,
        }
        const need = reservationOf(resources) ?? ZERO_RESOURCES
        return {
          claim: { taskId: Number(record.taskId), need, priority: readTaskPriority(record), gpus },
          peer,
          fromUnixMs: 0,
          isPlaced: true,
        }
      })
  })
}

/** The workers to which the task's offers are on their way. */
export const listOfferTargets = (record: TaskRecord): readonly PeerId[] =>
  record.state === 'leasing' || record.state === 'offered'
    ? [record.attempt, ...listGroupRanks(record)].flatMap((one) => one?.peer ?? [])
    : []

function planCoreClaims({
  unplaced,
  records,
  candidates,
  policy,
  nowUnixMs,
}: ScanResult): readonly PlannedClaim[] {
  const successors = new Set(records.flatMap(({ taskId, placeUnixMs }) => (placeUnixMs ? taskId : [])))
  return unplaced.flatMap(({ task, priority, waitedMs, exclude }) => {
    const need = reservationOf(task.resources)
    if (need === undefined) return []
    const fromUnixMs = nowUnixMs - Math.max(0, waitedMs) + CLAIM_AFTER_MS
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
