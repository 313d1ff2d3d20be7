/**
 * node/control: the channel between a running node and its owner on the same machine: a unix socket in the data
 * directory. `NodeControl` is what a node offers, the server exposes it, the client calls it. `views/` declares what crosses it.
 */

export { ControlClient } from './control-client.ts'
export { type ControlServer, createControlServer } from './control-server.ts'
export { controlSocketPath } from './control-socket.ts'
export { toJson } from './json.ts'
export type { NodeControl, NodeControlClient } from './node-control.ts'
export { OutputLines } from './output-lines.ts'
export { readArtifact } from './read-artifact.ts'
export type { AbsenceView } from './views/absence-view.ts'
export type { ArtifactView } from './views/artifact-view.ts'
export type { CopyNotice, CopyRequestView } from './views/copy-view.ts'
export type { DependsView, Need } from './views/depends-view.ts'
export type {
  AddressTrialView,
  CallBackView,
  DoctorView,
  ExaminedMember,
  FirewallView,
  MachineView,
} from './views/doctor-view.ts'
export type { EventNotice, EventQuery, NodeEvent } from './views/event-view.ts'
export type { ExplanationView, NodeVerdictView } from './views/explanation-view.ts'
export type { ExpulsionPlanView, ExpulsionView } from './views/expulsion-view.ts'
export type { ForwardNotice, ForwardRequest } from './views/forward-view.ts'
export type { GpuView, NodeGpusView } from './views/gpu-view.ts'
export type { InviteRequest, InviteView } from './views/invite-view.ts'
export type { KeptRequest, KeptView } from './views/kept-view.ts'
export type { LeaseView, RevokeRequest } from './views/lease-view.ts'
export type { LendView } from './views/lend-view.ts'
export type { ModelsView, ModelView } from './views/models-view.ts'
export type { AuthorityView, BannerView, NodeOrdersView, NodeView, StatusView } from './views/node-view.ts'
export type { OrderRequest, OrderView } from './views/order-view.ts'
export type {
  MeshMachineView,
  MeshTaskView,
  OverviewView,
} from './views/overview-view.ts'
export type { BrowserView, PageCalls, PageLinkRequest, PageLinkView } from './views/page-view.ts'
export { PAGE_RIGHTS } from './views/page-view.ts'
export type { ReactionsView, ReplayView } from './views/reaction-view.ts'
export {
  type Canary,
  type CanaryWish,
  GATED_FEATURES,
  type GateView,
  isReaction,
  type RolloutRequest,
  type RolloutView,
  type StageView,
  TASK_CHANNELS,
  type Verdict,
  wrongIds,
} from './views/rollout-view.ts'
export type {
  GivenSchedule,
  ScheduleLogRequest,
  SchedulePlanView,
  ScheduleRequest,
  ScheduleRunView,
  SchedulesView,
  ScheduleVersionView,
  ScheduleView,
} from './views/schedule-view.ts'
export {
  DRILL_FILE,
  type DrillView,
  SWITCH_NAMES,
  type SwitchChange,
  type SwitchesView,
  type SwitchName,
  type SwitchRequest,
  type TrialView,
} from './views/switch-view.ts'
export {
  type ComeHomeView,
  type FilesMoved,
  type LeftOutView,
  type LogEvent,
  type LogRequest,
  type RunEvent,
  type RunRequest,
  TASK_STATES,
  type TaskDetailView,
  type TaskState,
  type TaskView,
  type WindowSize,
} from './views/task-view.ts'
export type { WordsRequest, WordsView } from './views/words-view.ts'
