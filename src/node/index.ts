/**
 * node: composes a running node. Drivers carry out the decisions of the pure cores over the adapters. `mesh/mesh-node.ts`
 * shows how the parts are connected, `start-node.ts` how a node starts on a real machine, and `host.ts` what a feature gets.
 */

export { AuditRecorder } from './audit/audit.ts'
export { AuthorityClient } from './authority/authority-client.ts'
export { AuthorityDriver } from './authority/authority-driver.ts'
export { isSleepLockDenied, needsPolkitRule } from './awake/sleep-locks.ts'
export { ControlServer } from './control/control-server.ts'
export { VERSION } from './control/version.ts'
export { type ArchivedFolder, archiveDataDir, readStoppedNodeInfo } from './data-dir/archive.ts'
export {
  eventsPath,
  initNode,
  joinNode,
  type MadeFolder,
  readMeshCredential,
  saveSettingsFromFlags,
  storePath,
} from './data-dir/folder.ts'
export { checkDataDirAccess } from './data-dir/folder-access.ts'
export { checkStore, isStoreInUse, resetStoreForRejoin } from './data-dir/store-care.ts'
export { endSurvivingTasks } from './data-dir/surviving-tasks.ts'
export { FOREIGN_USE_COOLDOWN_MS } from './devices/foreign-use.ts'
export { GpuAssignmentTable } from './devices/gpu-assignments.ts'
export { GpuManager } from './devices/gpu-manager.ts'
export {
  type ClassifiedGpuProcess,
  classifyGpuProcesses,
  exceedsDesktopMemory,
  formatGpuProcess,
} from './devices/gpu-users.ts'
export { buildMeshGpuViews } from './devices/gpu-views.ts'
export { mayHaveTaskLoad } from './devices/idle-drawing.ts'
export { type Gpu, listProcessesOnGpu } from './devices/inventory.ts'
export type { OfferedGpu, UnloadableModelServers } from './devices/offered-gpus.ts'
export { listNodeRecordGpus } from './devices/recorded-gpu.ts'
export { EventCounts } from './events/event-counts.ts'
export { EventLog } from './events/event-log.ts'
export type { TaskTracer } from './events/event-sources.ts'
export {
  Histogram,
  type MetricFamily,
  type MetricLabels,
  type MetricSample,
  type OutcomeCounts,
  samplesByOutcome,
} from './events/metric-family.ts'
export type { EventSink } from './events/node-events.ts'
export { defaultTaskNameOf } from './events/task-facts.ts'
export { buildPeerContext, type FeatureParts, type Host, type NodeFeature } from './host.ts'
export { saveInvalidatedInvites } from './joining/expulsion-duties.ts'
export { exchangeWordsForInvite } from './joining/invite-for-words.ts'
export { ListenerManager } from './listening.ts'
export { countMembers } from './local/views.ts'
export { AddressTable, saveAddresses } from './members/address-table.ts'
export { loadOrders, saveOrders } from './members/create-orders.ts'
export { generationAfterLoss, saveGeneration } from './members/generation-store.ts'
export { createNoSuchNodeError, MemberRegistry } from './members/member-registry.ts'
export { MembershipDriver } from './members/membership-driver.ts'
export type { AdminOrderDraft } from './members/new-order.ts'
export { adminBlockReasonOfError } from './members/order-bars.ts'
export type { AdminOrderSigner } from './members/order-judge.ts'
export { OrdersDriver } from './members/orders-driver.ts'
export { LIST_ROSTER_REQUEST } from './members/roster-exchange.ts'
export { saveRoster } from './members/roster-store.ts'
export {
  type GuestShare,
  loadGuestShares,
  loadTrustedSubmitters,
  loadTrustedWorkers,
  saveGuestShares,
  saveTrustedSubmitters,
  saveTrustedWorkers,
} from './members/trust-store.ts'
export { ExpulsionCommands } from './mesh/expulsion-commands.ts'
export { type GuestSandboxPolicy, HookSet, type Hooks, type TaskLoopback } from './mesh/hooks.ts'
export type { MeshNodeInit } from './mesh/mesh-node.ts'
export { MeshNode } from './mesh/mesh-node.ts'
export { applyMeshSwitch } from './networking.ts'
export type { MigrationContext, OpenNodeResources } from './open-node.ts'
export { Rpc } from './peers/rpc.ts'
export { ClockSkewTracker } from './peers/wall-clocks.ts'
export { READ_CLOCK } from './peers/worker-clocks.ts'
export {
  ACCESS_CHECK_MS,
  type AccessRuleContext,
  findAdminOrderAccessError,
  findInboundAccessError,
  findOutboundAccessError,
  KEEP_CONNECTED_MS,
  type PeerAccessContext,
} from './policy/access-rules.ts'
export { runLendCommandOffline, runSwitchCommandOffline } from './policy/at-rest.ts'
export { SwitchControl } from './policy/switch-control.ts'
export { KillSwitches } from './policy/switches.ts'
export { type EmbeddableNode, startNode } from './start-node.ts'
export { addRunningMembers } from './submitter/array-members.ts'
export { parseKnownReason } from './submitter/candidates.ts'
export { describeTaskState } from './submitter/explaining.ts'
export { openExported } from './submitter/exported-variables.ts'
export { withArrayLine } from './submitter/member-task.ts'
export { buildBatchTaskFields, type NewTask } from './submitter/new-task.ts'
export { buildPlacementPolicy, checkRequestedNode, resolveFallbackPolicy } from './submitter/placing.ts'
export { buildRetryRequest } from './submitter/repeated-task.ts'
export { applyRetryChanges } from './submitter/retry-changes.ts'
export { type ResultWaiter, Submission } from './submitter/submission.ts'
export { COPIED_LOG_PREFIX, Submitter } from './submitter/submitter.ts'
export { PEER_CONNECT_GRACE_MS, type RescannedFolder } from './submitter/submitter-context.ts'
export { findDatasetOwner, recordTakenDataset } from './submitter/task-datasets.ts'
export { newTaskNames, type TaskIdGenerator, unpredictableTaskIds } from './submitter/task-ids.ts'
export { findTailOffset, readNextLogPart, readTaskLog } from './submitter/task-log-reader.ts'
export {
  NO_SECRETS,
  type SecretsLookup,
  storeSecretsAndSubmit,
  type TaskSecretStore,
} from './submitter/task-secrets.ts'
export { buildTaskView } from './submitter/task-views.ts'
export { buildTaskWork, checkWorkSize, hashFolderPath } from './submitter/task-work.ts'
export { createBinaryFrameParser, encodeFrameHeader, readUpTo } from './transport/bytes.ts'
export { CancellableScheduler } from './transport/ending-scheduler.ts'
export { fromJson, toJson } from './transport/json.ts'
export { requestExternalUrl } from './transport/outbound-http.ts'
export {
  type PeerEvent,
  type Scheduler,
  type SendResult,
  type StopTimer,
  SystemScheduler,
  sleep,
  type Transport,
} from './transport/ports.ts'
export { executionIdOf } from './worker/execution-spec.ts'
export { abbreviatePeerId } from './worker/reservations.ts'
export { buildSecretPatterns, maskSecretsInText } from './worker/secret-mask.ts'
export {
  type AttemptStep,
  type EarlierOutput,
  StepFailure,
  type StepInit,
  type StepOutput,
  type TaskCopy,
  untilAborted,
} from './worker/steps/step.ts'
export { Worker } from './worker/worker.ts'
export type { WorkerAttempt } from './worker/worker-attempt.ts'
export type { Executor, TaskGpuAllocator } from './worker/worker-context.ts'
export { renumberCudaDevices, renumberRocmDevices } from './worker/worker-context.ts'
