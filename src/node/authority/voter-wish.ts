import type { MachineKind, VoterPolicy } from '../../authority/index.ts'
import { type AdminState, blockerOf, knowsFeature, type NodeRecord } from '../../membership/index.ts'

/** The part in the authority that a node's record asks for. */
export interface VoterWish {
  readonly policy: VoterPolicy
  readonly isWitness: boolean
}

/** The wish that the autopilot sees: the node's own one, unless the node was retired. */
export function voterWish(own: VoterWish, { isRetired }: AdminState): VoterWish {
  return isRetired ? { policy: 'never', isWitness: false } : own
}

/** A policy that only a newer version knows counts as the default. */
export function wishOfRecord(record: NodeRecord | undefined): VoterWish {
  const text = record?.voter_policy
  const policy = text === 'always' || text === 'never' ? text : 'auto'
  return { policy, isWitness: record?.witness === true }
}

/**
 * Only a machine that will stay counts as a desktop, because a mesh that loses its only voter needs `populi expel` to go on.
 * A witness is none either: it was added to be the third voter.
 * @param record `undefined` for a machine that has been away since this node started, or for long.
 * @param isTemporary its membership has an end.
 */
export function kindOf(
  record: NodeRecord | undefined,
  adminState: AdminState,
  isTemporary: boolean,
): MachineKind {
  if (record === undefined) return 'other'
  if (!knowsFeature(record, 'laptop_votes')) return 'outdated'
  if (record.witness) return 'other'
  if (record.laptop) return record.voter_policy_set || record.voter_policy === 'always' ? 'other' : 'laptop'
  return record.provider || isTemporary || blockerOf(adminState) !== undefined ? 'other' : 'desktop'
}
