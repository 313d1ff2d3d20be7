/** The input and the output of the autopilot. */
import type { PeerId } from '../base/index.ts'
import type { PeerHealthState } from './peer-health.ts'

/**
 * - `auto`: votes when the mesh needs another voter.
 * - `always`: gets a vote before machines with `auto`.
 * - `never`: follows as a learner and never votes. Meant for machines that are often off.
 */
export type VoterPolicy = 'auto' | 'always' | 'never'

/**
 * - `desktop`: has no battery and is expected to stay, so it may take the votes of laptops.
 * - `laptop`: has a battery or is wakeable, and its owner has set no policy. It votes only where the desktops need it.
 * - `other`: neither takes the votes of laptops nor gives way to desktops, such as a rented machine or an unknown one.
 */
export type MachineKind = 'desktop' | 'laptop' | 'other'

export interface VoterCandidate extends PeerHealthState {
  readonly peer: PeerId
  /** The node id, for use in messages. */
  readonly name: string
  readonly policy: VoterPolicy
  /** A witness votes but never executes tasks. It exists only to vote, so its policy counts as `always`. */
  readonly isWitness: boolean
  readonly kind: MachineKind
}

export interface AutopilotInput {
  /** The leader, which runs the autopilot. It counts as connected and caught up. */
  readonly self: PeerId
  readonly voters: readonly PeerId[]
  readonly learners: readonly PeerId[]
  /** Whether a membership change or a leadership transfer is still in progress. */
  readonly isPending: boolean
  /** Every admitted peer, including the leader. A voter or learner that is not listed is removed from the Raft group. */
  readonly peers: readonly VoterCandidate[]
}

export interface AutopilotOptions {
  /** How long a machine must have been connected and caught up before it votes. */
  readonly stabilizationMs: number
  /** After this time without a connection a voter is replaced, if there is a replacement. */
  readonly deadVoterDelayMs: number
  /** After this time without a connection a voter is removed without replacement. */
  readonly shrinkDelayMs: number
}

export type VoterPlan = {
  /** A one-sentence summary for `populi status` of who votes and how many voters may be offline. */
  readonly truth: string
} & (
  | {
      readonly type: 'change'
      readonly voters: readonly PeerId[]
      readonly learners: readonly PeerId[]
      readonly why: string
    }
  | { readonly type: 'transfer'; readonly to: PeerId; readonly why: string }
  | { readonly type: 'none'; readonly waitingFor?: string }
)
