import type { MachineKind, VoterPolicy } from '../../authority/index.ts'
import { type AdminState, findNewWorkBlocker, type NodeRecord } from '../../membership/index.ts'

/** A node's voting preference, as stated in its record. */
export interface VoterPreference {
  readonly policy: VoterPolicy
  readonly isWitness: boolean
}

/** The voting preference that the autopilot uses: the node's own, except that a retired node never votes. */
export function effectiveVoterPreference(own: VoterPreference, { isRetired }: AdminState): VoterPreference {
  return isRetired ? { policy: 'never', isWitness: false } : own
}

/** Reads the voting preference from a node record. Without one, it is `auto`. */
export function readVoterPreference(record: NodeRecord | undefined): VoterPreference {
  const text = record?.voter_policy
  const policy = text === 'always' || text === 'never' ? text : 'auto'
  return { policy, isWitness: record?.witness === true }
}

/**
 * Classifies a machine for voter selection. Only a permanent machine counts as a desktop, because a mesh that loses its only voter needs
 * `populi expel` to recover. A witness does not count: it was added to be the third voter.
 * @param record `undefined` for a machine that has been offline since this node started, or for a long time.
 * @param isTemporary whether its membership expires.
 */
export function classifyVoterCandidate(
  record: NodeRecord | undefined,
  adminState: AdminState,
  isTemporary: boolean,
): MachineKind {
  if (record === undefined) return 'other'
  if (record.witness) return 'other'
  const sleeps = record.laptop || Array.isArray(record.wake_cards)
  if (sleeps) return record.voter_policy_set || record.voter_policy === 'always' ? 'other' : 'laptop'
  return record.provider || isTemporary || findNewWorkBlocker(adminState) !== undefined ? 'other' : 'desktop'
}
