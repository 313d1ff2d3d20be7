/** queue: a pure core with the rules of a submitter's queue (ADR 0138). Begin with `plan-queue.ts`. Its driver is `node/submitter/queue-driver.ts`. */

export { applyReply, type QueueReply } from './apply-reply.ts'
export { listCandidates } from './candidates.ts'
export type { GpuClaimInput } from './claim-plan.ts'
export { dropPlaceholder, planPlaceholder } from './claims.ts'
export { forecastQueue } from './forecast/forecast.ts'
export { describeOutlook, type Outlook, outlookSchema } from './forecast/outlook.ts'
export { chooseMemberCoreShare } from './gpu-memory.ts'
export * from './messages.ts'
export {
  type ArrayReservationMode,
  asFiller,
  buildPlacementTask,
  chooseArrayReservationMode,
  SMALL_MESH_ARRAY_CONCURRENCY,
} from './placement-task.ts'
export { planQueue } from './plan-queue.ts'
export { planTask, SOON_MS } from './plan-task.ts'
export { describeForPreparation } from './preparation-plan.ts'
export { listOpenPreparations } from './preparations.ts'
export type { PlacementFilter, Preparation, QueueEffect, QueuePlan, QueueView } from './state.ts'
export { EMPTY_QUEUE } from './state.ts'
export { applyFilters, countCoresFor, hasOtherReservations, withGpuDefaults } from './turns.ts'
export * from './views.ts'
export { describeWait } from './waits.ts'
