/**
 * Deduplication by (client id, sequence), after the Raft thesis §6.3. A request that is sent again, because its answer
 * was lost or the leader changed, is not executed a second time but gets the first answer.
 *
 * An entry of its own opens a session, and its index becomes the session's name. The client says below which sequence
 * all answers have arrived, so a session remembers only the answers in flight. A request of a forgotten session is
 * refused, because it may have been executed before.
 *
 * Answers are stored in pages of `ANSWERS_PER_PAGE` successive sequences, so that the cost of a request does not depend
 * on the others in flight. Rejected: all answers in the session's record (one request would rewrite up to 256 answers),
 * and a record for each answer (two changes of the store per request; a page costs an eighth of a change when requests
 * come in bursts, and the same when they come one by one).
 */
import { LIMITS } from '../base/index.ts'
import { type AuthorityAnswer, acceptedAnswer, refusedAnswer } from './answers.ts'
import type { ApplyContext } from './apply-context.ts'
import type { RequestId } from './commands.ts'
import { ANSWERS_PER_PAGE, answerPageKey, answerPageNumber } from './rows.ts'
import type { AuthorityTables } from './tables.ts'

/** The maximum number of pages with answers of one session, counted from the page that contains `answeredBelow`. */
const PAGES_PER_SESSION = Math.ceil(LIMITS.sessionInFlightMax / ANSWERS_PER_PAGE) + 1

export function openSession(context: ApplyContext): AuthorityAnswer {
  const { tables, index } = context
  if (tables.sessions.size >= LIMITS.sessionsMax) forgetLongestUnused(tables)
  const { requester } = context.proposal
  tables.sessions.putLast(index, { lastUsed: index, requester, answeredBelow: 1 })
  return acceptedAnswer(index)
}

/** Deduplicates a request. Returns its cached answer or a refusal, or `undefined` if the request is new and must be executed. */
export function findCachedAnswer(context: ApplyContext, request: RequestId): AuthorityAnswer | undefined {
  const { tables, proposal } = context
  const { sequence } = request
  const session = tables.sessions.get(request.session)
  const isKnown = session !== undefined && session.requester === proposal.requester
  if (!isKnown || sequence < session.answeredBelow) {
    return refusedAnswer('authority.session_expired', { max: LIMITS.sessionsMax })
  }
  const page = tables.answers.get(answerPageKey(request.session, answerPageNumber(sequence)))
  const remembered = page?.find((one) => one.sequence === sequence)
  if (remembered !== undefined) return remembered.answer
  if (sequence - request.answeredBelow >= LIMITS.sessionInFlightMax)
    return refusedAnswer('authority.overloaded')
  return undefined
}

export function cacheSessionAnswer(context: ApplyContext, request: RequestId, answer: AuthorityAnswer): void {
  const { tables, index } = context
  const { sequence } = request
  const session = tables.sessions.get(request.session)
  if (session === undefined) return
  const answeredBelow = Math.max(session.answeredBelow, Math.min(request.answeredBelow, sequence))
  if (answeredBelow > session.answeredBelow) {
    dropAnswers(tables, request.session, session.answeredBelow, answeredBelow)
  }
  const key = answerPageKey(request.session, answerPageNumber(sequence))
  const page = tables.answers.get(key) ?? []
  const place = page.findLastIndex((one) => one.sequence < sequence) + 1
  tables.answers.put(key, page.toSpliced(place, 0, { sequence, answer }))
  tables.answersRemembered += 1
  tables.sessions.putLast(request.session, { ...session, lastUsed: index, answeredBelow })
  while (tables.answersRemembered > LIMITS.answersRememberedMax) forgetLongestUnused(tables)
}

/** Deletes a session's cached answers with sequence numbers below `to`. Those below `from` are already deleted. */
function dropAnswers(tables: AuthorityTables, session: string | number, from: number, to: number): void {
  const first = answerPageNumber(from)
  const last = Math.min(answerPageNumber(to), first + PAGES_PER_SESSION - 1)
  for (let number = first; number <= last; number++) {
    const key = answerPageKey(session, number)
    const page = tables.answers.get(key)
    if (page === undefined) continue
    const kept = page.findIndex(({ sequence }) => sequence >= to)
    if (kept === 0) continue
    if (kept === -1) tables.answers.delete(key)
    else tables.answers.put(key, page.slice(kept))
    tables.answersRemembered -= kept === -1 ? page.length : kept
  }
}

function forgetLongestUnused(tables: AuthorityTables): void {
  const [oldest] = tables.sessions.entries()
  if (oldest === undefined) return
  const [key, { answeredBelow }] = oldest
  dropAnswers(tables, key, answeredBelow, Number.POSITIVE_INFINITY)
  tables.sessions.delete(key)
}
