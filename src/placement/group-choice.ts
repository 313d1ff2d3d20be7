/** Chooses all machines of a task that needs several, or none. */
import { present } from '../base/index.ts'
import { findPlacementBlockers } from './eligibility.ts'
import { isTransientReason } from './passing.ts'
import type { Candidate, PlacementChoice, PlacementPolicy, PlacementTask } from './plan.ts'
import { compareRankedCandidates, scoreCandidate, sumScorePoints } from './score.ts'

export function chooseGroupMachines(
  task: PlacementTask,
  candidates: readonly Candidate[],
  policy: PlacementPolicy,
): PlacementChoice {
  const { size, on } = present(task.group, 'the machines of a group')
  const best = candidates
    .map((candidate) => ({ candidate, against: findPlacementBlockers(task, candidate, policy) }))
    .filter(({ against }) => against.every(isTransientReason))
    .map((one) => ({
      ...one,
      points: one.against.length === 0 ? sumScorePoints(scoreCandidate(task, one.candidate, policy)) : 0,
    }))
    .sort(
      (one, other) => one.against.length - other.against.length || compareRankedCandidates(task, one, other),
    )
    .slice(0, size)
  if (best.length < size) return { surface: 'none', reason: 'too_few_machines', nearest: undefined }
  const nodes = best.map(({ candidate }) => candidate)
  if (on !== undefined) nodes.sort((one, other) => on.indexOf(one.nodeId) - on.indexOf(other.nodeId))
  const group = nodes.map(({ peer, nodeId }) => ({ peer, nodeId }))
  for (const { candidate, against: reasons } of best) {
    const [reason] = reasons
    if (reason !== undefined)
      return { surface: 'none', reason, nearest: { nodeId: candidate.nodeId, reasons }, group }
  }
  const reason = on === undefined ? 'populi_remote_lease_hold' : 'requested_node'
  return { ...present(group[0], 'the first machine of a group'), surface: 'lan', reason, group }
}
