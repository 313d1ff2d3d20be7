import type { AuthorityStateMachine } from '../../authority/index.ts'
import { type PeerId, type UnixMs, unixMs } from '../../base/index.ts'
import { parseInvite } from '../identity/index.ts'
import type { RosterBook } from '../members/roster-book.ts'
import type { ExpulsionDuties } from './expulsion-duties.ts'

interface Known {
  readonly self: PeerId
  readonly machine: AuthorityStateMachine
  readonly book: Pick<RosterBook, 'nameOf'>
  readonly expulsions: Pick<ExpulsionDuties, 'hasEnded'>
}

export interface InviteStanding {
  readonly expiresUnixMs: UnixMs
  /** The machine that has joined with it. */
  readonly usedBy: string | undefined
}

/** How an invite stands that this node has made. @throws CodedError `enrol.invite_malformed` */
export function standingOf(invite: string, { self, machine, book, expulsions }: Known): InviteStanding {
  const { inviteId, expiresUnixMs } = parseInvite(invite)
  // A follower may not have the invite yet, and then nobody has used it.
  const peer = machine.invite(inviteId)?.usedBy
  // After an expulsion, a member uses up all invites.
  if (peer === self || expulsions.hasEnded(inviteId)) return { expiresUnixMs: unixMs(0), usedBy: undefined }
  return { expiresUnixMs, usedBy: peer && book.nameOf(peer) }
}
