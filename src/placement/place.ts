/**
 * Chooses the node for a task.
 *
 * These functions are pure, and the order of the candidates does not change the result. `eligibility.ts` checks each candidate alone, and `score.ts` ranks
 * the eligible ones. `choose` returns only the decision. `place` also returns a verdict on every candidate, which takes longer and is needed only to
 * explain the decision. The task core carries the decision out.
 */

import { assert, type PeerId, type Reason } from '../base/index.ts'
import { describeRequiredChanges } from './conditions.ts'
import { findPlacementBlockers } from './eligibility.ts'
import { avoidLocalNodeIfPossible } from './filling.ts'
import { chooseGroupMachines } from './group-choice.ts'
import { isTransientReason } from './passing.ts'
import type {
  Candidate,
  PlacementChoice,
  PlacementPlan,
  PlacementPolicy,
  PlacementTask,
  PlacementVerdict,
} from './plan.ts'
import {
  compareRankedCandidates,
  isLastResort,
  lacksImage,
  type RankedCandidate,
  scoreCandidate,
  sumScorePoints,
  WORSE_SCORE_REASONS,
} from './score.ts'

/**
 * Chooses the named node if `task.on` is set. Otherwise it chooses the best eligible other node, or this node if there is none.
 *
 * @param candidates all nodes of the mesh. Exactly one of them must be `self`.
 */
export function choosePlacement(
  task: PlacementTask,
  candidates: readonly Candidate[],
  given: PlacementPolicy,
): PlacementChoice {
  if (task.group !== undefined) return chooseGroupMachines(task, candidates, given)
  const policy = policyFor(task, candidates, given)
  let best: RankedCandidate | undefined
  let nearest: BlockedCandidate | undefined
  let selves = 0
  for (const candidate of candidates) {
    if (candidate.self) selves += 1
    const against = findPlacementBlockers(task, candidate, policy)
    if (against.length === 0) {
      const ranked = { candidate, points: sumScorePoints(scoreCandidate(task, candidate, policy)) }
      if (best === undefined || compareRankedCandidates(task, ranked, best) < 0) best = ranked
    } else if (best === undefined && against.every(isTransientReason)) {
      const blocked = { candidate, against }
      if (nearest === undefined || compareDistance(blocked, nearest) < 0) nearest = blocked
    }
  }
  assert(selves === 1, 'one candidate is this node')
  if (best !== undefined) {
    const { surface, peer, nodeId } = best.candidate
    return { surface, peer, nodeId, reason: whyChosen(task, best.candidate, candidates, policy) }
  }
  const detail = nearest && describeOutOfReach(nearest)
  return {
    surface: 'none',
    reason: nearest?.against[0] ?? whyNever(task, candidates, policy),
    nearest: nearest && {
      nodeId: nearest.candidate.nodeId,
      reasons: nearest.against,
      ...(detail && { detail }),
    },
  }
}

/** Returns the decision with a verdict on every candidate. */
export function planPlacement(
  task: PlacementTask,
  candidates: readonly Candidate[],
  given: PlacementPolicy,
): PlacementPlan {
  const policy = policyFor(task, candidates, given)
  const choice = choosePlacement(task, candidates, policy)
  const chosen = choice.surface === 'none' ? undefined : candidates.find(({ peer }) => peer === choice.peer)
  // A node that fits a group is reported as eligible even while the group is incomplete.
  const isInGroup = ({ peer }: Candidate): boolean =>
    task.group !== undefined && (choice.group?.some((one) => one.peer === peer) ?? true)
  const verdicts = candidates
    .map((candidate) =>
      isInGroup(candidate)
        ? verdictOn(task, candidate, candidate, 'fits_group', policy)
        : verdictOn(task, candidate, chosen, choice.reason, policy),
    )
    .toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1))
  return { ...choice, verdicts }
}

/** Whether any node selected by `isAsked` could run the task, now or after a wait. */
export function mayRunOn(
  task: PlacementTask,
  candidates: readonly Candidate[],
  given: PlacementPolicy,
  isAsked: (peer: PeerId) => boolean,
): boolean {
  const policy = policyFor(task, candidates, given)
  return candidates.some(
    (one) => isAsked(one.peer) && findPlacementBlockers(task, one, policy).every(isTransientReason),
  )
}

/** Adds the policy fields that depend on the whole set of candidates. */
function policyFor(
  task: PlacementTask,
  candidates: readonly Candidate[],
  given: PlacementPolicy,
): PlacementPolicy {
  const policy = avoidLocalNodeIfPossible(task, candidates, given)
  const isFree = task.on === undefined && task.group === undefined
  if (!isFree || !candidates.some((one) => one.hasUnreliableClock)) return policy
  const [only, second] = candidates.filter(
    (one) =>
      one.machine !== undefined &&
      findPlacementBlockers(task, one, { ...policy, onlyMachine: one.peer }).every(isTransientReason),
  )
  return only === undefined || second !== undefined ? policy : { ...policy, onlyMachine: only.peer }
}

function verdictOn(
  task: PlacementTask,
  candidate: Candidate,
  chosen: Candidate | undefined,
  why: Reason,
  policy: PlacementPolicy,
): PlacementVerdict {
  const { peer, nodeId } = candidate
  const against = findPlacementBlockers(task, candidate, policy)
  if (against.length > 0 || chosen === undefined) {
    const conditions = describeRequiredChanges(task, candidate, against)
    return { peer, nodeId, eligible: false, reasons: against, conditions, score: undefined }
  }
  const reasons = candidate === chosen ? [why] : whyNotChosen(task, candidate, chosen, policy)
  const score = scoreCandidate(task, candidate, policy)
  return { peer, nodeId, eligible: true, reasons, conditions: [], score }
}

/** A node that cannot run the task at the moment, but only for transient reasons. */
interface BlockedCandidate {
  readonly candidate: Candidate
  readonly against: readonly Reason[]
}

const describeOutOfReach = ({ candidate, against }: BlockedCandidate): string | undefined =>
  candidate.otherProtocol ?? (against.includes('worker_not_connected') ? candidate.missingPath : undefined)

/** Sorts blocked nodes by how close they are to being eligible: fewest objections first, then by name. */
function compareDistance(one: BlockedCandidate, other: BlockedCandidate): number {
  return one.against.length - other.against.length || (one.candidate.nodeId < other.candidate.nodeId ? -1 : 1)
}

function whyChosen(
  task: PlacementTask,
  chosen: Candidate,
  candidates: readonly Candidate[],
  policy: PlacementPolicy,
): Reason {
  if (task.on !== undefined) return 'requested_node'
  if (!chosen.self || task.typedOn !== undefined) return 'populi_remote_lease_hold'
  if (policy.exclude.size > 0) return 'local_queue_fallback_after_remote_relay_error'
  if (task.resources.min_vram_mib === undefined) return 'local_queue_default'
  const lacksMemory = candidates.some(
    (candidate) =>
      findPlacementBlockers(task, candidate, policy).every((reason) => ABOUT_MEMORY.has(reason)) &&
      !candidate.self,
  )
  return lacksMemory ? 'local_queue_fallback_insufficient_vram' : 'local_queue_default'
}

/** The objections that count as "not enough GPU memory" when explaining why a task fell back to this node. */
const ABOUT_MEMORY: ReadonlySet<Reason> = new Set<Reason>([
  'gpu_missing',
  'gpu_kind_missing',
  'gpu_too_small',
  'gpu_memory_taken',
])

/** Explains why an eligible node lost: the score components in which the chosen node is better, or a tie-break. */
function whyNotChosen(
  task: PlacementTask,
  candidate: Candidate,
  chosen: Candidate,
  policy: PlacementPolicy,
): readonly Reason[] {
  if (lacksImage(task, candidate) && !lacksImage(task, chosen)) return ['image_absent']
  if (isLastResort(task, candidate)) return ['local_is_last_resort']
  const own = scoreCandidate(task, candidate, policy)
  const best = scoreCandidate(task, chosen, policy)
  if (sumScorePoints(own) === sumScorePoints(best)) return ['equal_to_chosen']
  return WORSE_SCORE_REASONS.flatMap(([part, reason]) =>
    (own[part] ?? 0) > (best[part] ?? 0) ? [reason] : [],
  )
}

/** The reason to report for a task that can never be placed: the requested node's permanent objection, or else `no_eligible_node`. */
function whyNever(task: PlacementTask, candidates: readonly Candidate[], policy: PlacementPolicy): Reason {
  if (task.on === undefined) return 'no_eligible_node'
  const requested = candidates.find(({ nodeId }) => nodeId === task.on)
  if (requested === undefined) return 'requested_node_unknown'
  return (
    findPlacementBlockers(task, requested, policy).find((reason) => !isTransientReason(reason)) ??
    'no_eligible_node'
  )
}
