/** The points at which a feature plugs into the core. Hooks are called in the order of the feature list. */

import type { Socket } from 'node:net'
import type { AuthorityEvent } from '../../authority/index.ts'
import { assert, type CodedError, type PeerId, type Reason, type TaskId } from '../../base/index.ts'
import type { ExecutionSpec } from '../../exec/index.ts'
import type { FacadeDependencies } from '../../http/index.ts'
import type { NodeRecord } from '../../membership/index.ts'
import type { PlacementFilter, QueueView } from '../../queue/index.ts'
import type { FallbackPolicy, TaskRecord, WorkerTask } from '../../task/index.ts'
import type { Call } from '../control/call.ts'
import type { Problem } from '../control/problem.ts'
import type { RunEvent, RunRequest, TaskView } from '../control/views/task-view.ts'
import type { MetricFamily } from '../events/metric-family.ts'
import type { WakeableMachines } from '../submitter/candidates.ts'
import type { TaskResults, TaskSnapshots } from '../submitter/submission.ts'
import type { SubmitterContext } from '../submitter/submitter-context.ts'
import type { TaskSecretStore } from '../submitter/task-secrets.ts'
import type { AttemptStep, StepInit } from '../worker/steps/step.ts'
import type { UpgradeReattachState } from '../worker/surviving-attempts.ts'
import type { Executor, IdleCopies } from '../worker/worker-context.ts'

export interface Hooks {
  /** Called once the core has started and accepts work, before the HTTP façade listens. */
  readonly start?: () => void | Promise<void>
  /** Called once the node is listening on its ports. */
  readonly ready?: () => void | Promise<void>
  /** Called at startup, after the worker and the submitter have loaded their journals. */
  readonly onWorkStart?: () => void
  /** Called at shutdown, just before the node ends its tasks. Features are called in reverse order. */
  readonly onWorkStop?: () => void
  /** Called when remote execution is switched off, including for tasks that are already running. */
  readonly onRemoteWorkEnded?: () => void

  /** Called when the Raft role, leader or log progress may have changed. `leads` is true if this node is the active leader. */
  readonly onAuthorityChanged?: (leads: boolean) => void
  readonly onAuthorityEvent?: (event: AuthorityEvent) => void
  /** Called regularly while this node leads. */
  readonly onLeaderTick?: () => void
  /** Whether the voter should not become the leader. */
  readonly isUnfitToLead?: (peer: PeerId) => boolean

  /** Fields that the feature adds to this node's record. */
  readonly recordFields?: () => Partial<NodeRecord>
  /** The feature's current problems. Views poll it. Cautions are dropped unless `withCautions` is set, so skip those that are costly to find. */
  readonly problems?: (withCautions: boolean) => readonly Problem[]
  readonly metrics?: () => readonly MetricFamily[]
  /** The URLs on which the feature listens. */
  readonly urls?: () => readonly string[]
  /** Routes of the HTTP façade. */
  readonly facade?: Pick<FacadeDependencies, 'legacy' | 'metrics' | 'isOwnAccount' | 'refusal' | 'onRequest'>
  /** Called repeatedly while a waiting task needs these GPUs of a peer. */
  readonly onGpusWanted?: (peer: PeerId, uuids: readonly string[]) => void
  readonly losesLongMessagesTo?: (peer: PeerId) => boolean
  /** Whether this node runs the schedules that `author` created. */
  readonly runsSchedulesOf?: (author: PeerId) => boolean

  /** Completes a `run` or `submit` request, once, on the machine where it was typed. For a dry run, it stores nothing. */
  readonly completeRequest?: (request: RunRequest, isDryRun: boolean) => Promise<RunRequest>
  /** Validates or rewrites a `run` or `submit` request. Also runs for a dry run, and again on a machine that takes over the task. @throws CodedError */
  readonly admit?: (request: RunRequest) => RunRequest
  readonly filter?: PlacementFilter
  /** The feature's steps of an attempt or a preparation. The `phase` of each gives its order. */
  readonly steps?: (init: StepInit) => readonly AttemptStep[]

  /** Answers a call about a task that is not in this node's journal. The first feature to return a promise handles the call. */
  readonly answerForTask?: (id: TaskId, call: Call, args: unknown[]) => Promise<unknown> | undefined
  /** Tasks that were submitted here and handed over to another machine. */
  readonly handedTasks?: () => readonly TaskView[]
  /** Called when `populi secret` has set or removed a value. The command waits for it. */
  readonly onSecretChanged?: (name: string) => Promise<void>
  /** Called when a task that this node manages has its final result. */
  readonly onTaskEnded?: (id: TaskId) => void
  /** Called before these finished tasks are removed from the journal, which waits for it. */
  readonly onTasksForgotten?: (records: readonly TaskRecord[]) => Promise<void> | void

  // Each of the following hooks may be provided by at most one feature.
  /** Hands a new task over to another machine. If the task stays here, returns an explanation or `undefined`. */
  readonly handOver?: (request: RunRequest) => Promise<TaskView | string | undefined>
  /** Runs commands in place of `host.executor`. */
  readonly executor?: Executor
  readonly guests?: GuestSandboxPolicy
  /** Rewrites a request whose target is not a machine of the mesh, so that this node can submit it. */
  readonly redirect?: (
    request: RunRequest,
    target: string,
    fallback: FallbackPolicy,
  ) => RunRequest | undefined
  readonly idleCopies?: IdleCopies
  readonly folders?: TaskFolders
  readonly results?: TaskResults
  readonly secrets?: TaskSecretStore
  /** The machines with the role worker that get this machine's secrets without being named. */
  readonly trustedWorkers?: () => readonly PeerId[]
  readonly rankCommand?: SubmitterContext['rankCommand']
  /** Whether a rollout keeps the task from other machines. */
  readonly isOutsideCanary?: QueueView['isOutsideCanary']
  readonly upgradeReattachState?: UpgradeReattachState
  readonly sleepers?: WakeableMachines
  /** Lets a feature take this machine offline: while `isCut` is true, the node neither listens nor dials. */
  readonly absence?: { readonly isCut: boolean; warnings(): readonly CodedError[] }
}

/** Sandboxes the tasks of guest submitters, so that they do not get the privileges of the node's account. */
export interface GuestSandboxPolicy {
  /** The reason, if any, why this machine cannot run commands from `submitter`. */
  refusal(submitter: PeerId): Reason | undefined
  /** Returns `spec` with the confinement that its submitter requires. @throws CodedError `guest.*` */
  confine(record: WorkerTask, spec: ExecutionSpec): ExecutionSpec
  /** Lists the guests: the submitters whose tasks are sandboxed on this machine. */
  list(): readonly PeerId[]
  /** Whether a connection on loopback may come from the task of a guest. Never rejects. */
  mayBeGuest(socket: Socket): Promise<boolean>
  /** Finds where a forward of `user` leads. `undefined` means the machine's own loopback. @throws CodedError `guest.not_shared` */
  findLoopback(user: PeerId, port: number, taskId?: string): Promise<TaskLoopback | undefined>
}

/** A loopback port in the network namespace of a guest's task. */
export interface TaskLoopback {
  readonly listens: boolean
  connect(): Promise<Socket | undefined>
}

interface TaskFolders extends TaskSnapshots {
  /** Scans the folder of a new task, and takes its snapshot. A dry run stores nothing. */
  scan(request: RunRequest, isDryRun?: boolean): Promise<ScannedRequest>
}

export interface ScannedRequest {
  readonly request: RunRequest
  readonly sent?: Omit<Extract<RunEvent, { type: 'folder' }>, 'type'> | undefined
}

export class HookSet {
  private readonly byName = new Map<string, unknown[]>()

  add(hooks: Hooks): void {
    for (const [name, hook] of Object.entries(hooks))
      this.byName.set(name, [...(this.byName.get(name) ?? []), hook])
  }

  all<Name extends keyof Hooks>(name: Name): readonly NonNullable<Hooks[Name]>[] {
    return (this.byName.get(name) ?? []) as NonNullable<Hooks[Name]>[]
  }

  one<Name extends keyof Hooks>(name: Name): Hooks[Name] | undefined {
    const [first, second] = this.all(name)
    assert(second === undefined, `two features have the hook ${name}`)
    return first
  }
}
