/** Chooses the sleeping machines to wake for tasks that no node can take now. */
import type { PeerId } from '../base/index.ts'
import { choosePlacement } from './place.ts'
import type { Candidate, PlacementPolicy, PlacementTask } from './plan.ts'
import { withTaskPlaced } from './waiting.ts'

/** Chooses the sleeping machines to wake. Machines that are already waking are used first, so that one task never wakes a second machine. */
export function machinesToWake(
  unplaced: readonly PlacementTask[],
  candidates: readonly Candidate[],
  policy: PlacementPolicy,
): readonly PeerId[] {
  const isAsleep = ({ sleep }: Candidate): boolean => sleep?.state === 'asleep'
  const wanted: PeerId[] = []
  let nodes = candidates.map((node) => (node.sleep?.state === 'waking' ? awake(node) : node))
  for (const task of unplaced) {
    if (!nodes.some(isAsleep)) break
    let choice = choosePlacement(task, nodes, policy)
    if (choice.surface === 'none') {
      const allAwake = nodes.map((node) => (isAsleep(node) ? awake(node) : node))
      choice = choosePlacement(task, allAwake, policy)
    }
    if (choice.surface === 'none') continue
    const chosen = new Set((choice.group ?? [choice]).map(({ peer }) => peer))
    wanted.push(...nodes.filter((node) => chosen.has(node.peer) && isAsleep(node)).map(({ peer }) => peer))
    nodes = nodes.map((node) => (chosen.has(node.peer) ? withTaskPlaced(awake(node), task) : node))
  }
  return wanted
}

const awake = (node: Candidate): Candidate => ({
  ...node,
  status: 'alive',
  connected: true,
  sleep: undefined,
})
