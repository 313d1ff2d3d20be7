/** placement: a pure core that chooses the node for a task, with the reasons for and against every candidate. */

export { largestMachine, withReservation } from './capacity.ts'
export { type Device, deviceObjections, fitDevices, kindOf } from './devices.ts'
export { explain } from './explain.ts'
export { coresFor, lacksOnlyFree, linesFor } from './filling.ts'
export { settledKind } from './gpu-kind.ts'
export { type ModelCandidate, type ModelVerdict, mayAnswer, rankModels } from './model-choice.ts'
export { gpusToClear, hasModelOnGpu, serverToStop } from './model-space.ts'
export { referenceOf, samenessOf, type VariantFacts } from './model-variants.ts'
export { canPass } from './passing.ts'
export { choose, mayRunOn, place } from './place.ts'
export type {
  Candidate,
  Capacity,
  Choice,
  Machine,
  PlacementPlan,
  PlacementPolicy,
  PlacementTask,
  Sleep,
} from './plan.ts'
export { missingSwitches } from './switches.ts'
export { placeWaiting, type Share, type Waiting, weightOf, withGpusOf } from './waiting.ts'
export { machinesToWake } from './waking.ts'
export { fitsMatrix, RULES, SURFACES, type Surface, WORK_TYPE_MATRIX } from './work-types.ts'
