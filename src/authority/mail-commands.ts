/** Messages between legacy agents. An agent may read or acknowledge a message without having claimed it. */
import { LIMITS, type UnixMs } from '../base/index.ts'
import { type AuthorityAnswer, acceptedAnswer, acceptedAnswerWithExpiry, refusedAnswer } from './answers.ts'
import type { ApplyContext } from './apply-context.ts'
import type { CommandOf } from './commands.ts'

export function deliverMessage(context: ApplyContext, command: CommandOf<'mail.deliver'>): AuthorityAnswer {
  const { origin } = command
  if (origin === undefined) return deliver(context, command, context.proposal.atUnixMs)
  const { taken } = context.tables.legacy.mailbox
  const last = taken.get(origin.source)
  if (origin.id <= (last ?? 0)) return acceptedAnswer()
  const max = LIMITS.mailSourcesMax
  if (last === undefined && taken.size >= max)
    return refusedAnswer('limit.exceeded', { what: 'number of former hubs', got: max + 1, max })
  const answer = deliver(context, command, origin.createdUnixMs)
  if (answer.ok) taken.put(origin.source, origin.id)
  return answer
}

function deliver(
  context: ApplyContext,
  command: CommandOf<'mail.deliver'>,
  createdUnixMs: UnixMs,
): AuthorityAnswer {
  const { mailbox } = context.tables.legacy
  const { receiver, priority, dedupeKey, privacyClass, taskKind, senderNodeId, content, rowsMax } = command
  const known = dedupeKey === undefined ? undefined : mailbox.idOf(dedupeKey)
  if (known !== undefined) return acceptedAnswer(known)
  const bytes = mailbox.bytesWith(content)
  if (bytes > LIMITS.mailboxBytesMax)
    return refusedAnswer('mail.full', { got: bytes, max: LIMITS.mailboxBytesMax })
  const about = { receiver, priority, createdUnixMs, dedupeKey, privacyClass, taskKind, senderNodeId }
  const id = mailbox.add({ ...about, content })
  const count = mailbox.trim(rowsMax)
  if (count > 0) context.events.push({ type: 'mail-dropped', count })
  return acceptedAnswer(id)
}

export function claimMessage(context: ApplyContext, command: CommandOf<'mail.claim'>): AuthorityAnswer {
  const { tables, proposal } = context
  const { receiver, claimer, ttlMs } = command
  if (tables.peerOf(claimer) === undefined) return refusedAnswer('claimer.unknown', { claimer })
  const now = proposal.atUnixMs
  tables.legacy.mailbox.advanceTime(now)
  const message = tables.legacy.nextMessage(receiver, claimer, now)
  if (message === undefined) return acceptedAnswer()
  return acceptedAnswerWithExpiry(message.id, tables.legacy.mailbox.claim(message.id, claimer, ttlMs, now))
}

export function renewMessageClaim(context: ApplyContext, command: CommandOf<'mail.renew'>): AuthorityAnswer {
  const { tables, proposal } = context
  const { receiver, messageId: id, claimer, ttlMs } = command
  const { mailbox } = tables.legacy
  if (tables.peerOf(claimer) === undefined) return refusedAnswer('claimer.unknown', { claimer })
  if (mailbox.open(id)?.receiver !== receiver) return refusedAnswer('mail.unknown', { receiver, id })
  const now = proposal.atUnixMs
  mailbox.advanceTime(now)
  if (mailbox.claimOf(id, now)?.nodeId !== claimer) return refusedAnswer('mail.not_claimer', { id, claimer })
  return acceptedAnswerWithExpiry(id, mailbox.claim(id, claimer, ttlMs, now))
}

/** Marks a message as handled. Idempotent: acknowledging it again also succeeds. */
export function acknowledgeMessage(
  context: ApplyContext,
  command: CommandOf<'mail.acknowledge'>,
): AuthorityAnswer {
  const { mailbox } = context.tables.legacy
  const { receiver, messageId: id } = command
  if (!mailbox.isKnown(receiver, id)) return refusedAnswer('mail.unknown', { receiver, id })
  const message = mailbox.open(id)
  if (message !== undefined) mailbox.acknowledge(message)
  return acceptedAnswer(id)
}
