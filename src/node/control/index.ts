/**
 * node/control: the local control API of a running node, served on a unix socket in the data directory. `call.ts` defines how calls are
 * declared, and `views/` has the request and response schemas.
 */

export { toJson } from '../transport/json.ts'
export {
  type AuditEntry,
  askTaskSource,
  BYTE_STREAM_INPUT,
  type Call,
  type Calls,
  type Client,
  defineCall,
  defineStreamCall,
  type EventCallback,
  interruptionWithStatusHint,
  NO_AUDIT,
  type TaskSource,
  takesTaskId,
} from './call.ts'
export { sanitizeAgentName } from './calling-task.ts'
export { ControlDispatcher } from './control.ts'
export { callOverStream, createControlClient } from './control-client.ts'
export { controlSocketPath, findControlSocket, isSocketListening, systemErrorCode } from './control-socket.ts'
export { CORE_CALLS, type CoreClient } from './core-calls.ts'
export { describeMissingGpuRemedy } from './mesh-problems.ts'
export { buildCaution, buildProblem, buildProblemViews, buildWarning, type Problem } from './problem.ts'
export { UPGRADE_CALLS } from './upgrade-calls.ts'
export type { PeerAccessView } from './views/allow-view.ts'
export { type EventQuery, type EventStreamItem, eventSchema, type NodeEvent } from './views/event-view.ts'
export type { NodeVerdictView, PlacementExplanationView } from './views/explanation-view.ts'
export type { ExpulsionPlanView, ExpulsionView } from './views/expulsion-view.ts'
export {
  absent,
  count,
  leaseIdField,
  list,
  nodeIdField,
  number,
  optional,
  peerIdField,
  scopeIdField,
  taskIdField,
  text,
  unixMsField,
} from './views/fields.ts'
export {
  type ExpectedTime,
  type ForecastView,
  forecastSchema,
  type TaskForecast,
} from './views/forecast-view.ts'
export {
  type GpuLastHourMetrics,
  type GpuView,
  gpuLastHourMetricsSchema,
  gpuSchema,
  type NodeGpusView,
  nodeGpusSchema,
} from './views/gpu-view.ts'
export type { InviteRequest, InviteView } from './views/invite-view.ts'
export type { LeaseView } from './views/lease-view.ts'
export type { LendingStatusView } from './views/lend-view.ts'
export {
  type AuthorityView,
  authoritySchema,
  type MemberStatus,
  type NodeView,
  nodeSchema,
  type ProblemView,
  problemSchema,
  type StatusView,
} from './views/node-view.ts'
export { type OrderRequest, type OrderView, RESTART_ORDER_REASON } from './views/order-view.ts'
export {
  SWITCH_NAMES,
  type SwitchChange,
  type SwitchesView,
  type SwitchName,
  type SwitchRequest,
} from './views/switch-view.ts'
export {
  type FoundTask,
  foundTaskSchema,
  type TaskCursor,
  type TaskLookupRequest,
  type TaskPage,
  type TaskQuery,
  type TaskUse,
  taskLookupRequestSchema,
  taskPageSchema,
  taskQuerySchema,
  type UnqueriedNode,
} from './views/task-list-view.ts'
export {
  type CancelOptions,
  type ExcludedPathView,
  type FileTransferProgress,
  type LimitsRequest,
  type LogEvent,
  type LogRequest,
  logEventSchema,
  logRequestSchema,
  type RetryChanges,
  type RetryRequest,
  type RunEvent,
  type RunRequest,
  retryChangesSchema,
  runRequestSchema,
  type SteerRequest,
  secretNameSchema,
  secretValueSchema,
  steerRequestSchema,
  type TaskDetailView,
  type TaskState,
  type TaskView,
  taskSchema,
  taskState,
  type WindowSize,
} from './views/task-view.ts'
export type { JoinCodeView } from './views/words-view.ts'
