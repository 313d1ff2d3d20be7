/** Resolves the GPU kind of a new task once, so that all its attempts, array members and ranks use the same kind. */
import { GPU_KINDS, type GpuKind, needsNvidia } from '../base/index.ts'
import { chooseGroup } from './group-choice.ts'
import type { Candidate, PlacementPolicy, PlacementTask } from './plan.ts'

/** @returns `undefined` when the requirements of the task stay as they are. */
export function resolveGpuKind(
  task: PlacementTask,
  candidates: readonly Candidate[],
  policy: PlacementPolicy,
): GpuKind | undefined {
  const { resources, group } = task
  if (resources.gpu_kind === undefined)
    return hasOnlyAmd(candidates) && !needsNvidia(resources) ? 'amd' : undefined
  if (resources.gpu_kind !== 'any' || group === undefined) return undefined
  const choices = GPU_KINDS.map((kind) => {
    const choice = chooseGroup({ ...task, resources: { ...resources, gpu_kind: kind } }, candidates, policy)
    return { kind, ...choice }
  })
  const now = choices.find(({ surface }) => surface !== 'none')
  return (now ?? choices.find(({ reason }) => reason !== 'too_few_machines'))?.kind ?? 'nvidia'
}

/** A worker that has never reported its hardware counts as NVIDIA, because it may have the GPU that the task was written for. */
function hasOnlyAmd(candidates: readonly Candidate[]): boolean {
  const workers = candidates.filter(({ isSubmitter, barredBy }) => !isSubmitter && barredBy !== 'retired')
  const kinds = new Set(
    workers.flatMap(({ machine, lastGpuKinds = ['nvidia'] }) =>
      machine ? (machine.gpuKinds ?? []) : lastGpuKinds,
    ),
  )
  return kinds.has('amd') && !kinds.has('nvidia')
}
