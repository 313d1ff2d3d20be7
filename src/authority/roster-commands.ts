import { LIMITS } from '../base/index.ts'
import { type AuthorityAnswer, acceptedAnswer, refusedAnswer } from './answers.ts'
import type { ApplyContext } from './apply-context.ts'
import { type CommandOf, encodeRosterEntry, type RosterEntry } from './commands.ts'

export function createInvite(context: ApplyContext, command: CommandOf<'invite.create'>): AuthorityAnswer {
  const { tables, proposal } = context
  for (const [key, invite] of [...tables.invites.entries()]) {
    if (invite.expiresUnixMs <= proposal.atUnixMs) tables.invites.delete(key)
  }
  if (tables.invites.size >= LIMITS.invitesMax) {
    return refusedAnswer('limit.exceeded', {
      what: 'number of open invites',
      got: tables.invites.size + 1,
      max: LIMITS.invitesMax,
    })
  }
  const { inviteId, derivedKey, expiresUnixMs, admits } = command
  const ofOwnKey = admits && { admits, by: proposal.requester }
  tables.invites.put(inviteId, { inviteId, derivedKey, expiresUnixMs, ...ofOwnKey })
  return acceptedAnswer()
}

/**
 * Uses up an invite for one peer. If the same peer asks again with the same invite, because the first answer was lost,
 * it gets the entry that was admitted the first time. With another invite, a known peer gets a new entry; in this way a
 * retired machine gives up its node id (ADR 0029).
 */
export function admitPeer(context: ApplyContext, command: CommandOf<'roster.admit'>): AuthorityAnswer {
  const { tables, proposal } = context
  const { entry, inviteId } = command
  const invite = tables.invites.get(inviteId)
  if (invite === undefined) return refusedAnswer('enrol.invite_unknown')
  if (invite.usedBy !== undefined) {
    const admitted = tables.roster.get(entry.peer)
    if (invite.usedBy !== entry.peer || admitted === undefined) return refusedAnswer('enrol.invite_used')
    return acceptedAnswer(0, { data: encodeRosterEntry(admitted) })
  }
  if (invite.expiresUnixMs <= proposal.atUnixMs) return refusedAnswer('enrol.invite_expired')
  for (const other of tables.roster.values()) {
    if (other.nodeId === entry.nodeId && other.peer !== entry.peer) {
      return refusedAnswer('enrol.node_id_taken', { node: entry.nodeId })
    }
  }
  if (tables.roster.size >= LIMITS.rosterMax) {
    return refusedAnswer('limit.exceeded', {
      what: 'number of machines',
      got: tables.roster.size + 1,
      max: LIMITS.rosterMax,
    })
  }
  tables.invites.put(inviteId, { ...invite, usedBy: entry.peer })
  admit(context, entry)
  return acceptedAnswer(0, { data: encodeRosterEntry(entry) })
}

/** Adds the founding machine to the roster. Refused unless the roster is empty, so a scope can have only one founder. */
export function admitFounder(context: ApplyContext, command: CommandOf<'roster.found'>): AuthorityAnswer {
  if (context.tables.roster.size > 0) return refusedAnswer('internal', { reason: 'the scope has a founder' })
  admit(context, command.entry)
  return acceptedAnswer()
}

function admit(context: ApplyContext, entry: RosterEntry): void {
  const { roster, peerOfName } = context.tables
  const former = roster.get(entry.peer)
  if (former !== undefined && former.nodeId !== entry.nodeId) peerOfName.delete(former.nodeId)
  roster.put(entry.peer, entry)
  peerOfName.set(entry.nodeId, entry.peer)
  context.events.push({ type: 'peer-admitted', entry })
}
