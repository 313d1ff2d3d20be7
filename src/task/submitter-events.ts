/** The events that a submitted task receives, and the effects that it asks for. */

import type { BootMs, LeaseId, NodeId, PeerId, Reason, UnixMs } from '../base/index.ts'
import type { AttemptName } from './attempt-name.ts'
import type { BindCause, Binding } from './binding.ts'
import type { GroupRendezvous } from './group-messages.ts'
import type { GrantedLease, LeaseTerms } from './lease-start.ts'
import type { FilesProgress, ImagePullProgress, TaskMessage, TaskMessageOf, Usage } from './messages.ts'
import type { Attempt, DownloadState, EarlierAttempt, TaskChange, TaskRecord } from './task-record.ts'

/** The time of an event, by the wall clock for the history and by the boot clock for the span of a lease. */
export interface TaskTime {
  readonly wall: UnixMs
  readonly boot: BootMs
  /** The length of a sleep or stall of this machine that has just ended. It may explain a loss detected now. */
  readonly sleptMs?: number | undefined
}

export type SubmitterEvent =
  | { readonly type: 'submitted' }
  | {
      readonly type: 'placed'
      readonly peer: PeerId
      readonly nodeId: NodeId
      readonly reason: Reason
      /** All machines of a group, by rank. */
      readonly group?: readonly { readonly peer: PeerId; readonly nodeId: NodeId }[] | undefined
      /** Additional text for people. */
      readonly detail?: string | undefined
    }
  | { readonly type: 'unplaceable'; readonly reason: Reason; readonly detail: string }
  /** Comes in place of a placement, because the value of a secret is missing. */
  | { readonly type: 'secret-missing'; readonly detail: string }
  /** No node has capacity for the task now. The event `placed` follows when one has. Repeated while the task waits. */
  | { readonly type: 'must-wait'; readonly reason: Reason; readonly detail: string }
  /** `binding` is absent when the attempt cannot be bound. */
  | ({ readonly type: 'lease-granted'; readonly binding?: Binding | undefined } & GrantedLease)
  /** The authority cannot be reached or has no leader. With `unleased`, a bound attempt can begin all the same. */
  | {
      readonly type: 'lease-unavailable'
      readonly detail: string
      readonly unleased?: UnleasedAttemptTerms | undefined
    }
  /** The intended holder gets no lease, because of an admin order or because it does not answer. */
  | { readonly type: 'holder-barred'; readonly reason: Reason; readonly detail: string }
  /** The key is still leased to the attempt that was lost, or `detail` says why another attempt may be running. */
  | { readonly type: 'lease-held'; readonly detail?: string }
  /** The authority has expired a lease of this task's key. The holder has stopped executing, whether or not it is reachable. */
  | { readonly type: 'lease-expired'; readonly leaseId: LeaseId }
  /** An admin has revoked a lease of this task's key. `isForced`: without waiting for its holder. */
  | { readonly type: 'lease-revoked'; readonly leaseId: LeaseId; readonly isForced: boolean }
  /** Repeated while a worker has a detached task. */
  | ({ readonly type: 'reviewed' } & BindingReview)
  | { readonly type: 'message'; readonly from: PeerId; readonly message: TaskMessage }
  /** The peer is connected, so messages that it may have missed can be repeated. */
  | { readonly type: 'peer-connected'; readonly peer: PeerId }
  | { readonly type: 'peer-lost'; readonly peer: PeerId }
  /** The offer of this attempt was not sent, and will not be. */
  | ({ readonly type: 'offer-unsent' } & AttemptName)
  /** The time of a `wake-at` effect has come. */
  | { readonly type: 'span-over' }
  | { readonly type: 'cancel-requested'; readonly replacedBy?: TaskRecord['taskId'] }
  /** Ctrl-C: a cancel that lets the command save its work first. It has no effect on a task that is cancelled already. */
  | { readonly type: 'interrupt-requested' }
  /** `cancel --force`: end a cancelled task without waiting for its worker. */
  | { readonly type: 'abandoned' }
  /** Repeated while the task is held (`holds.ts`), because its pause or its deadline may have passed. */
  | { readonly type: 'hold-checked' }
  /** `failure` says why this task cannot start any more. */
  | {
      readonly type: 'dependency-ended'
      readonly taskId: TaskRecord['taskId']
      readonly failure: string | undefined
    }
  /** The next member of an array was created. */
  | { readonly type: 'member-made' }
  /** Checks whether an array has ended: no more members to create, and none unfinished. */
  | { readonly type: 'members-checked' }
  | {
      readonly type: 'member-ended'
      readonly node?: NodeId | undefined
      readonly position: number
      readonly isCompleted: boolean
      readonly how: string
      readonly usage?: Usage | undefined
      readonly home?: DownloadState | undefined
    }
  | {
      readonly type: 'folder-updated'
      readonly change: Pick<
        NonNullable<TaskRecord['folder']>,
        'git' | 'checkpoint' | 'warnings' | 'home' | 'unfetched'
      >
    }
  /** All ranks of the group have their leases, GPUs and files, and can reach each other. */
  | { readonly type: 'round-agreed'; readonly meeting: GroupRendezvous }
  | { readonly type: 'round-reported'; readonly detail: string }
  /** All ranks created in this round have ended. */
  | {
      readonly type: 'round-ended'
      readonly members: readonly TaskRecord[]
      readonly blocker: RoundBlocker | undefined
    }
  /** The result files of the ended task (or of the earlier `attempt`) were downloaded, or `home` says why not. */
  | { readonly type: 'files-home'; readonly home: DownloadState; readonly attempt?: number | undefined }
  /** The submitting node was restarted. `outputEnd`: where the log of the task ends on disk. */
  | { readonly type: 'recovered'; readonly outputEnd: number }

/** Why the ranks of a group could not start together. */
export interface RoundBlocker {
  readonly text: string
  /** The machine that the next round avoids. */
  readonly peer?: PeerId | undefined
  /** Another round would end in the same way. */
  readonly isLasting: boolean
}

export interface UnleasedAttemptTerms extends LeaseTerms {
  readonly cause: BindCause
}

export interface BindingReview {
  /** `there`: the worker is connected, and may be told of a binding. */
  readonly worker: 'there' | 'unknown' | 'expelled'
  /** Why the attempt should be bound now. */
  readonly bindCause?: BindCause | undefined
}

export type SubmitterEffect = PromptEffect | OrderedEffect

/** A worker has refused a task for lack of free cores or memory. */
export interface Shortage {
  readonly peer: PeerId
  readonly reason: 'cores_taken' | 'memory_taken'
}

/** Effects that may begin at once, without waiting for the disk. */
type PromptEffect =
  /** `patient`: this node has just started and has not discovered all nodes yet. */
  | {
      readonly type: 'place'
      readonly exclude: readonly PeerId[]
      readonly patient: boolean
      readonly short?: Shortage
    }
  /** `again`: the last request failed. After a crash, a lease that belongs to no known task runs out by itself. */
  | { readonly type: 'request-lease'; readonly holder: PeerId; readonly again: boolean }
  | { readonly type: 'take-back-lease'; readonly leaseId: LeaseId }
  /** Ask for the event `span-over` at this time. */
  | { readonly type: 'wake-at'; readonly at: BootMs }
  /** Ask for the event `peer-connected`, or `peer-lost` when no connection is made in time. */
  | { readonly type: 'reach'; readonly peer: PeerId }

/** Effects that are carried out in order. A `journal` effect has to be on disk before the effects after it begin. */
export type OrderedEffect =
  /** At most one per event, and always the first effect. */
  | { readonly type: 'journal'; readonly record: TaskRecord }
  | { readonly type: 'send'; readonly to: PeerId; readonly message: TaskMessage }
  /** Keep the output and pass it on. After that, `acknowledgement` goes to the worker. */
  | {
      readonly type: 'output'
      readonly stream: 'stdout' | 'stderr'
      readonly chunk: Uint8Array
      readonly acknowledgement: { readonly to: PeerId; readonly message: TaskMessage } | undefined
    }
  /** Keep output of an earlier attempt, and then acknowledge it. */
  | {
      readonly type: 'late-output'
      readonly of: EarlierAttempt
      readonly message: TaskMessageOf<'remote_task_output'>
    }
  /** This many bytes of output before the next piece are lost. */
  | { readonly type: 'output-missing'; readonly bytes: number }
  /** Send the unread input, because the command has started or its worker has reconnected. */
  | { readonly type: 'give-input'; readonly to: Attempt }
  /** The command has read this many bytes of its input in all. */
  | { readonly type: 'input-read'; readonly bytes: number }
  /** The files of the task are on their way to its worker. */
  | { readonly type: 'files-going'; readonly progress: FilesProgress }
  | { readonly type: 'pulling'; readonly pull: ImagePullProgress }
  /** The task entered a state, which is reported to the user. */
  | { readonly type: 'changed'; readonly change: TaskChange }
  /** Only the history has changed. */
  | { readonly type: 'history-added'; readonly change: TaskChange }
  /** The download state of the result files was recorded. `attempt` is set for the files of an earlier attempt. */
  | { readonly type: 'files-recorded'; readonly attempt?: number }
  | { readonly type: 'cancelling' }
  | { readonly type: 'ended' }
