/** The events that a submitted task receives, and the effects that it asks for. */

import type { BootMs, LeaseId, NodeId, PeerId, Reason, UnixMs } from '../base/index.ts'
import type { Meeting } from './group-messages.ts'
import type { GrantedLease } from './lease-start.ts'
import type { FilesProgress, TaskMessage } from './messages.ts'
import type { Attempt, ComeHome, TaskChange, TaskRecord } from './task-record.ts'

/** The time of an event, by the wall clock for the history and by the boot clock for the span of a lease. */
export interface TaskTime {
  readonly wall: UnixMs
  readonly boot: BootMs
  /** How long this machine slept or stood still until a moment ago. A loss that is found now may come from that. */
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
  /** No node has room for the task now. The event `placed` follows when one has. Repeated while the task waits. */
  | { readonly type: 'must-wait'; readonly reason: Reason; readonly detail: string }
  | ({ readonly type: 'lease-granted' } & GrantedLease)
  /** The authority cannot be reached or has no leader. */
  | { readonly type: 'lease-unavailable'; readonly detail: string }
  /** This node gets no lease, because of an admin order or because it does not answer. */
  | { readonly type: 'holder-barred'; readonly reason: Reason; readonly detail: string }
  /** The key is still leased to the attempt that was lost. */
  | { readonly type: 'lease-held' }
  /** The authority has expired a lease of this task's key. Its holder is quiet, whether or not it can be reached. */
  | { readonly type: 'lease-expired'; readonly leaseId: LeaseId }
  | { readonly type: 'message'; readonly from: PeerId; readonly message: TaskMessage }
  /** The peer is connected, so messages that it may have missed can be repeated. */
  | { readonly type: 'peer-connected'; readonly peer: PeerId }
  | { readonly type: 'peer-lost'; readonly peer: PeerId }
  /** The offer under this lease was not sent, and will not be. */
  | { readonly type: 'offer-unsent'; readonly leaseId: LeaseId | undefined }
  /** The time of a `wake-at` effect has come. */
  | { readonly type: 'span-over' }
  | { readonly type: 'cancel-requested'; readonly replacedBy?: TaskRecord['taskId'] }
  /** Repeated while the task is held (`holds.ts`), because its pause or its deadline may have passed. */
  | { readonly type: 'hold-checked' }
  /** `failure` says why this task cannot start any more. */
  | {
      readonly type: 'dependency-ended'
      readonly taskId: TaskRecord['taskId']
      readonly failure: string | undefined
    }
  | {
      readonly type: 'member-ended'
      readonly position: number
      readonly isCompleted: boolean
      readonly how: string
    }
  /** All members of the group have their leases, GPUs and files, and reach each other. */
  | { readonly type: 'round-agreed'; readonly meeting: Meeting }
  | { readonly type: 'round-noted'; readonly detail: string }
  /** All members that were made have ended. */
  | {
      readonly type: 'round-ended'
      readonly members: readonly TaskRecord[]
      readonly obstacle: RoundObstacle | undefined
    }
  /** The results of the ended task are home, or it is known why they are not. */
  | { readonly type: 'files-home'; readonly home: ComeHome }
  /** The submitting node was restarted. `outputEnd`: where the log of the task ends on disk. */
  | { readonly type: 'recovered'; readonly outputEnd: number }

/** Why the members of a group did not agree. */
export interface RoundObstacle {
  readonly text: string
  /** The machine that the next round avoids. */
  readonly peer?: PeerId | undefined
  /** Another round would end in the same way. */
  readonly isLasting: boolean
}

export interface RefusedFiles {
  readonly worker: PeerId
  readonly leaseId: LeaseId | undefined
}

export type SubmitterEffect = PromptEffect | OrderedEffect

/** Effects that may begin at once, without waiting for the disk. */
type PromptEffect =
  /** `patient`: this node has just started and does not know all members yet. */
  | { readonly type: 'place'; readonly exclude: readonly PeerId[]; readonly patient: boolean }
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
  /** This many bytes of output before the next piece are lost. */
  | { readonly type: 'output-missing'; readonly bytes: number }
  /** The command has started, or its worker is back, and gets the input that was not read. */
  | { readonly type: 'give-input'; readonly to: Attempt }
  /** The command has read this many bytes of its input in all. */
  | { readonly type: 'input-read'; readonly bytes: number }
  /** The files of the task are on their way to its worker. */
  | { readonly type: 'files-going'; readonly progress: FilesProgress }
  /** The task entered a state, which is reported to the user. */
  | { readonly type: 'changed'; readonly change: TaskChange }
  /** Only the history has changed. */
  | { readonly type: 'noted'; readonly change: TaskChange }
  /** The record says what became of the results. `refused`: a worker has put some aside that the task does not accept. */
  | { readonly type: 'files-recorded'; readonly refused?: RefusedFiles }
  | { readonly type: 'cancelling' }
  | { readonly type: 'ended' }
