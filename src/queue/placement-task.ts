/** Translates a task's record into the input for placement. */

import { nodeId, workTypeOf } from '../base/index.ts'
import {
  type Candidate,
  choosePlacement,
  type PlacementPolicy,
  type PlacementTask,
} from '../placement/index.ts'
import {
  asksForResources,
  commandOf,
  functionCallOf,
  hasSecrets,
  isInteractiveOrNested,
  listPrivateInputs,
  type PrivateFiles,
  readAttemptResources,
  readGroupRankInfo,
  type TaskRecord,
  uploadedFolderOf,
} from '../task/index.ts'

/** The part of the record that placement needs. */
export type PlacementFields = Pick<
  TaskRecord,
  | 'taskId'
  | 'on'
  | 'work'
  | 'demand'
  | 'gpuPlan'
  | 'channel'
  | 'group'
  | 'returnsTo'
  | 'enteredOn'
  | 'typedOn'
  | 'isFiller'
  | 'partOf'
  | 'array'
  | 'fallback'
  | 'mayBind'
> & { readonly folder?: PrivateFiles | undefined }

/** Whether the task may restart on another machine when its worker is lost. */
function movesOf(about: PlacementFields): PlacementTask['moves'] {
  const { on, group, fallback, mayBind, work } = about
  if (group !== undefined || fallback === 'none' || isInteractiveOrNested(work)) return undefined
  if (on === undefined) return mayBind === true ? 'unless-bound' : 'always'
  return fallback === 'local' && !asksForResources(about) ? 'always' : undefined
}

export function buildPlacementTask(about: PlacementFields): PlacementTask {
  const {
    taskId,
    returnsTo,
    enteredOn,
    on = enteredOn ?? returnsTo,
    work,
    demand,
    group,
    typedOn,
    isFiller,
  } = about
  const resources = readAttemptResources(about) ?? {}
  const privateInputs = listPrivateInputs(commandOf(work), about.folder)
  const imageOn = commandOf(work)?.image_build?.on
  return {
    id: taskId,
    on: on === undefined ? undefined : nodeId(on),
    ...(on !== about.on && { isOnImplied: true }),
    group,
    rankOf: readGroupRankInfo(work)?.taskId,
    ...(typedOn && { typedOn }),
    ...(isFiller && { isFiller }),
    ...(imageOn?.length && { imageOn }),
    function: functionCallOf(work)?.name,
    workType: workTypeOf(demand),
    ...(demand.trustedOnly && { trustedOnly: true }),
    ...(demand.adminsOnly && { adminsOnly: true }),
    resources,
    moves: movesOf(about),
    ...(hasSecrets(work) && { hasSecrets: true }),
    ...(privateInputs.length > 0 && { privateInputs, trustedWorkers: demand.trustedWorkers }),
    filesBytes: uploadedFolderOf(work)?.bytes ?? 0,
  }
}

/** Adds the nodes where the task has failed to the policy's exclusions, if another one that lends itself is free. The machine may have caused the failure. */
export function excludeFailedNodes(
  { retries, diskErrorsOn = [] }: Pick<TaskRecord, 'retries' | 'diskErrorsOn'>,
  task: PlacementTask,
  candidates: readonly Candidate[],
  policy: PlacementPolicy,
): PlacementPolicy {
  const failedOn = [...(retries?.failedOn ?? []), ...diskErrorsOn]
  if (failedOn.length === 0) return policy
  const avoiding = { ...policy, exclude: new Set([...policy.exclude, ...failedOn]) }
  const { surface } = choosePlacement(task, candidates, avoiding)
  const lends = candidates.some(({ self, remoteExecute }) => self && remoteExecute)
  const isSpared = task.typedOn === undefined && !(lends && task.resources.gpus)
  return surface === 'none' || (surface === 'local' && isSpared) ? policy : avoiding
}

/** How many array members run at once on a mesh with fewer cores than this. Exceeding the cores pays off, since many tasks wait for I/O. */
export const SMALL_MESH_ARRAY_CONCURRENCY = 4

/** How an array member reserves resources. `asked`: as requested. `filler`: one core on top of that. `few`: no core, as the mesh is too small. */
export type ArrayReservationMode = 'asked' | 'filler' | 'few'

/** Decides what the next array member reserves. Members with exclusive GPUs are already limited by the number of GPUs. */
export function chooseArrayReservationMode(
  whole: PlacementFields,
  coresFor: (member: PlacementFields) => number,
): ArrayReservationMode {
  const { array, demand } = whole
  const { resources = {} } = demand
  const hasOwnGpus = (resources.gpus ?? 0) > 0 && resources.share_gpu !== true
  if (array === undefined || array.atOnce !== undefined || resources.cores !== undefined || hasOwnGpus)
    return 'asked'
  return coresFor({ ...asFiller(whole), array: undefined }) < SMALL_MESH_ARRAY_CONCURRENCY ? 'few' : 'filler'
}

/** A member that reserves cores only because its array has asked for none. */
export const asFiller = <About extends PlacementFields>(whole: About, cores = 1): About => ({
  ...whole,
  isFiller: true,
  demand: { ...whole.demand, resources: { ...whole.demand.resources, cores } },
})
