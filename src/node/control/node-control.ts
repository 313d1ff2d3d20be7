import type { TaskId } from '../../base/index.ts'
import type { AbsenceRequest, AbsenceView } from './views/absence-view.ts'
import type { ArtifactsRequest, ArtifactsView } from './views/artifact-view.ts'
import type { CopyNotice, CopyRequestView } from './views/copy-view.ts'
import type { DependsRequest, DependsView } from './views/depends-view.ts'
import type { DoctorRequest, DoctorView } from './views/doctor-view.ts'
import type { EventNotice, EventQuery, NodeEvent } from './views/event-view.ts'
import type { ExplanationView } from './views/explanation-view.ts'
import type { ExpulsionPlanView, ExpulsionRequest, ExpulsionView } from './views/expulsion-view.ts'
import type { ForwardNotice, ForwardRequest } from './views/forward-view.ts'
import type { GpuView, NodeGpusView } from './views/gpu-view.ts'
import type { HubImportRequest, HubOutcome } from './views/hub-item.ts'
import type { InviteRequest, InviteView } from './views/invite-view.ts'
import type { KeptRequest, KeptView, ResultsRequest } from './views/kept-view.ts'
import type { LeaseView, RevokeRequest } from './views/lease-view.ts'
import type { LendRequest, LendView } from './views/lend-view.ts'
import type { ModelsRequest, ModelsView } from './views/models-view.ts'
import type { NodeView, StatusView } from './views/node-view.ts'
import type { OrderRequest, OrderView } from './views/order-view.ts'
import type { CancelRequest, OverviewView } from './views/overview-view.ts'
import type { BrowsersRequest, BrowserView, PageLinkRequest, PageLinkView } from './views/page-view.ts'
import type { ReactionsRequest, ReactionsView, ReplayRequest, ReplayView } from './views/reaction-view.ts'
import type { RolloutRequest, RolloutView } from './views/rollout-view.ts'
import type { ScheduleLogRequest, ScheduleRequest, SchedulesView } from './views/schedule-view.ts'
import type { SwitchesView, SwitchRequest } from './views/switch-view.ts'
import type {
  CancelOptions,
  LogEvent,
  LogRequest,
  RetryRequest,
  RunEvent,
  RunRequest,
  TaskDetailView,
  TaskView,
  WindowSize,
} from './views/task-view.ts'
import type { WordsRequest, WordsView } from './views/words-view.ts'

/**
 * Everything that a running node offers to its owner over the local socket. `local-control.ts` implements it, the
 * control server exposes it, and the CLI calls it. Every method may throw a `CodedError`, which reaches the caller
 * unchanged.
 */
export interface NodeControl {
  /** A node without a vote asks the authority for its state. When it gets no answer, `leader` is undefined. */
  status(): Promise<StatusView>
  nodes(): Promise<readonly NodeView[]>
  /** Examines the connections to all members, or one member closely. @throws CodedError `task.no_such_node` */
  doctor(request: DoctorRequest): Promise<DoctorView>
  /**
   * What the whole mesh does: machines, GPUs, tasks, what waits and why, and what is wrong. The node asks the other machines, and waits for
   * them for a second at most. Call it every two seconds, and only while somebody looks.
   */
  overview(): Promise<OverviewView>
  /** Serves the page, and makes a link that signs one browser in. @throws CodedError `input.invalid`, `net.port_in_use`, `page.not_built` */
  pageLink(request: PageLinkRequest): Promise<PageLinkView>
  /** The browsers that may use the page, after those that the request names were signed out. @throws CodedError `input.invalid` */
  browsers(request: BrowsersRequest): Promise<readonly BrowserView[]>
  /** The live leases, as the authority lists them. @throws CodedError `authority.no_leader` */
  leases(): Promise<readonly LeaseView[]>
  tasks(): readonly TaskView[]
  /** @throws CodedError `task.unknown` */
  task(id: TaskId): Promise<TaskDetailView>
  /**
   * Takes a lease back. It can no longer be renewed, its holder is told to end the work, and the key is free when the
   * holder is quiet or the span of the lease is over. With `force` the key is free at once, and it is recorded that two
   * owners may have overlapped.
   * @throws CodedError `lease.unknown`, `role.not_allowed`, `authority.no_leader`
   */
  revoke(request: RevokeRequest): Promise<void>
  /**
   * Gives an admin order in this node's name. It counts here at once and reaches every reachable node without the
   * authority, and the others when they are back. Resolves when it is on this node's disk.
   * @throws CodedError `role.not_allowed`, `task.no_such_node`, `input.invalid`
   */
  order(request: OrderRequest): Promise<OrderView>
  /** The newest order for each node and field, including orders that lift another. */
  orders(): readonly OrderView[]
  /** What it would mean to expel these machines. @throws CodedError `task.no_such_node` */
  expulsionPlan(request: ExpulsionRequest): Promise<ExpulsionPlanView>
  /**
   * Expels machines in this node's name. This counts here at once, and is never lifted. A node that expels itself leaves the mesh, but
   * keeps running.
   * @throws CodedError `task.no_such_node`, `role.not_allowed`, `order.sole_expulsion`
   */
  expel(request: ExpulsionRequest): Promise<ExpulsionView>
  /**
   * Whether this node runs tasks of other nodes. With `on`, that changes here at once and in `populi.toml`, and the other nodes are told.
   * Running tasks may finish.
   * @throws CodedError `config.*`
   */
  lend(request: LendRequest): LendView
  /** Shows, reloads or mutes the rules, or sends a trial message. @throws CodedError `reaction.invalid`, `config.*`, `notify.*` */
  reactions(request: ReactionsRequest): Promise<ReactionsView>
  /** What the rules in the file would have done with past events. @throws CodedError `reaction.invalid`, `config.*` */
  replayRules(request: ReplayRequest): ReplayView
  /**
   * Passes standard input to the command of a task that was started by `run` with `input`. Resolves when the node has taken everything, or when
   * the task has ended.
   * @throws CodedError `task.unknown`
   */
  input(id: TaskId, pieces: AsyncIterable<Uint8Array>): Promise<void>
  /**
   * Passes on what a person types in the window of a task with a terminal, even if the standard input of its command comes from a pipe.
   * @throws CodedError `task.unknown`
   */
  keys(id: TaskId, pieces: AsyncIterable<Uint8Array>): Promise<void>
  /** The terminal of this task goes on when its window closes. @throws CodedError `task.unknown` */
  leave(id: TaskId): void
  /** The window in which a person sees the terminal of a task has this size. @throws CodedError `task.unknown` */
  window(id: TaskId, size: WindowSize): void
  /** @throws CodedError `task.unknown`, `task.ended`. Resolves when the task has ended. */
  cancel(id: TaskId, options?: CancelOptions): Promise<TaskView>
  /**
   * Cancels a task that was submitted on another machine. Resolves when that machine has taken the request.
   * @throws CodedError `task.unknown`, `task.ended`, `task.no_such_node`, `task.elsewhere`, `role.not_allowed`, `net.*`
   */
  cancelAt(request: CancelRequest): Promise<void>
  /**
   * Resolves when the task has ended, and at once when it already has.
   * @throws CodedError `task.unknown`; `node.stopping` when `signal` aborted first
   */
  wait(id: TaskId, signal: AbortSignal): Promise<TaskView>
  /**
   * Submits a detached task, which goes on without a reader and while this node is away. Resolves when it is on this
   * node's disk.
   * @throws as `run`
   */
  submit(request: RunRequest): Promise<TaskView>
  /**
   * Reports the output that is kept, in the order in which it arrived here, and with `follow` also the output that
   * comes until the task has ended. The next event waits until the promise that `report` returned has settled. The task
   * does not wait for this reader: output that was removed meanwhile is reported as `missing`.
   * @throws CodedError `task.unknown`, `limit.exceeded`; `node.stopping` when `signal` aborted before the end
   */
  logs(request: LogRequest, report: (event: LogEvent) => Promise<void>, signal: AbortSignal): Promise<void>
  /** What the task has written into `$POPULI_ARTIFACTS`. @throws CodedError `task.unknown`, `limit.exceeded`, `input.invalid` */
  artifacts(id: TaskId, request: ArtifactsRequest): Promise<ArtifactsView>
  /** The newest events that fit, in order. */
  events(query: EventQuery): readonly NodeEvent[]
  /**
   * Reports the same, and then every matching event when it happens, until `signal` aborts or the node stops. The next
   * event waits until the promise that `report` returned has settled. Events that were overwritten meanwhile are
   * reported as `missed`.
   */
  followEvents(
    query: EventQuery,
    report: (notice: EventNotice) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void>
  /**
   * Opens a port of another machine on the loopback of this one, until `signal` aborts or the task ends.
   * @throws CodedError `forward.*`, `task.no_such_node`, `task.unknown`, `task.ended`, `net.*`, `input.invalid`
   */
  forward(
    request: ForwardRequest,
    report: (notice: ForwardNotice) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void>
  /**
   * Copies a file or folder between two machines. Resolves when the copy is complete or `signal` aborts.
   * @throws CodedError `files.*`, `task.no_such_node`, `net.*`
   */
  copy(
    request: CopyRequestView,
    report: (notice: CopyNotice) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void>
  /** What a node keeps of the folders and results of tasks. @throws CodedError `files.*`, `task.no_such_node`, `net.*` */
  kept(request: KeptRequest): Promise<KeptView>
  /**
   * Brings the results of an ended task home that wait at its worker, or deletes them there.
   * @throws CodedError `task.unknown`, `files.none`, `net.*`
   */
  results(id: TaskId, request: ResultsRequest): Promise<TaskView>
  /** Submits an ended task, or members of an ended array, again as a new task. @throws CodedError `task.unknown`, `task.no_retry`, and as `submit` */
  retry(id: TaskId, request: RetryRequest): Promise<TaskView>
  /**
   * Takes over the content of a former hub. Returns one outcome for each item, in their order.
   * @throws CodedError `authority.no_leader`, `mail.full`: items before the error are taken, and a repetition continues
   * after them.
   */
  importHub(request: HubImportRequest): Promise<readonly HubOutcome[]>
  /**
   * The encoded state of the mesh for a backup, with everything that was acknowledged before the call.
   * @throws CodedError `authority.no_leader`, `operation.timeout`
   */
  backup(): Promise<Uint8Array>
  /**
   * Lists the schedules, or shows or changes one, which is then the only one in the answer.
   * @throws CodedError `schedule.*`, `input.invalid`; for a change also `authority.no_leader`, `authority.feature_off`
   */
  schedules(request: ScheduleRequest): Promise<SchedulesView>
  /** As `logs`, for a run on any machine. @throws CodedError `schedule.*` */
  scheduleLogs(
    request: ScheduleLogRequest,
    report: (event: LogEvent) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void>
  /** How a task stands, and what placement says of every node for it now. @throws CodedError `task.unknown` */
  explain(id: TaskId): ExplanationView
  /** The same for a command that is not submitted. @throws as `run` */
  plan(request: RunRequest): Promise<ExplanationView>
  /** The GPUs of the mesh. Those of this node are looked at now, if their driver answers soon. */
  gpus(): Promise<readonly NodeGpusView[]>
  /** The models of the mesh, after a look at every server. @throws CodedError `models.off`, `models.unknown`, `config.*` */
  models(request: ModelsRequest): Promise<ModelsView>
  /** Ends quarantine and probation of a GPU of this node. @throws CodedError `input.invalid` */
  releaseGpu(uuid: string): GpuView
  /** What needs a machine. It works without a leader, and for a machine that is off. @throws CodedError `task.no_such_node` */
  depends(request: DependsRequest): Promise<DependsView>
  /** Begins, shows or ends the absence of a machine. @throws CodedError `absence.*`, `task.no_such_node`, `role.not_allowed` */
  absence(request: AbsenceRequest): Promise<AbsenceView>
  /** The kill switches, after the change that the request names. @throws CodedError `role.not_allowed`, `switch.not_kept` */
  switches(request: SwitchRequest): Promise<SwitchesView>
  /** The gates and stages of a rollout, after the step that the request names. @throws CodedError `rollout.*` */
  rollout(request: RolloutRequest): Promise<RolloutView>
  /** @throws CodedError `authority.no_leader`, `enrol.no_root_key` */
  invite(request: InviteRequest): Promise<InviteView>
  /** Three words that stand for an invite of this node. Those of an earlier invite end. @throws CodedError `enrol.invite_malformed` */
  words(request: WordsRequest): Promise<WordsView>
  /**
   * Runs a command and reports its events until its single final result, which is the last event. The next event waits
   * until the promise that `report` returned has settled, so a slow reader slows the command. When `signal` aborts, the
   * task is cancelled, and `report` should accept and drop further events.
   */
  run(request: RunRequest, report: (event: RunEvent) => Promise<void>, signal: AbortSignal): Promise<void>
  /** Begins to stop the node in good order, and returns at once. */
  stop(): void
}

/** The same calls from another process. Each can also fail with the errors of a connection. */
export type NodeControlClient = {
  readonly [Call in keyof NodeControl]: (
    ...args: Parameters<NodeControl[Call]>
  ) => Promise<Awaited<ReturnType<NodeControl[Call]>>>
}
