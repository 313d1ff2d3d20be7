/**
 * Sends a node's requests to the authority. It finds the leader, follows redirects, and retries until the deadline, also across a change
 * of leader. All attempts carry the same (session, sequence), so that a retry is not a second command.
 *
 * A lease's TTL counts from when the *first* attempt was sent, because a retry may get the cached answer to that first attempt.
 */

import {
  type AuthorityAnswer,
  type ClientCommand,
  type ClientRequest,
  unwrapAnswer,
} from '../../authority/index.ts'
import {
  type BootMs,
  type Clock,
  CodedError,
  type ErrorCode,
  LIMITS,
  type LogIndex,
  logIndex,
  type PeerId,
  type Random,
  type Term,
  term,
  toCodedError,
} from '../../base/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import { type Scheduler, sleep, type Transport } from '../transport/ports.ts'
import { AuthorityRequestBatcher, type LocalRequestHandler } from './authority-forwarding.ts'
import {
  AUTHORITY_VIEW_RPC,
  type AuthorityReply,
  type AuthorityStatusReply,
  READ_INDEX_RPC,
  REJOIN_AUTHORITY_RPC,
} from './authority-protocol.ts'

/** The timeout of one attempt, after which the request is resent. It must cover a commit: two round trips and two disk writes. */
const TRY_TIMEOUT_MS = 2000
/** Pause before the next try when there is no leader. An election takes some hundred milliseconds. */
const PAUSE_MS_MIN = 20
const PAUSE_MS_MAX = 120
const REDIRECTS_MAX = 2

/** Errors that are retried. Every other error is final. */
const RETRIED: ReadonlySet<ErrorCode> = new Set([
  'authority.no_leader',
  'authority.not_leader',
  'authority.dropped',
  'authority.overloaded',
  'net.disconnected',
  'net.peer_unreachable',
  'net.queue_full',
  'operation.timeout',
])

interface AuthorityClientInit {
  readonly rpc: Rpc
  readonly transport: Transport
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly random: Random
  /** The current leader according to the local Raft state. */
  readonly knownLeader: () => PeerId | undefined
  /** Resolves when a leader other than `notLeader` is known, or after `timeoutMs`. */
  readonly leaderUpdate: (notLeader: PeerId | undefined, timeoutMs: number) => Promise<void>
  /** Answers requests locally while this node is the leader. `undefined` if it never leads. */
  readonly answerHere?: LocalRequestHandler
  /** Whether the peer follows the Raft log, and so can name the leader. Defaults to true for all peers. */
  readonly mayKnowLeader?: (peer: PeerId) => boolean
}

interface Granted {
  readonly answer: Extract<AuthorityAnswer, { ok: true }>
  /** When the first try was sent; the lease counts from here. */
  readonly sentAt: BootMs
}

interface Session {
  /** Resolves to the session id, which is the log index of the `session.open` entry. */
  readonly id: Promise<number>
  nextSequence: number
  /** Sequence numbers of unanswered requests. They are added in ascending order, so the first is the lowest. */
  readonly inFlight: Set<number>
}

export class AuthorityClient {
  private readonly init: AuthorityClientInit
  private readonly forwarding: AuthorityRequestBatcher
  private session: Session | undefined
  private hint: PeerId | undefined
  /** The leader that the local Raft state last reported. When it changes, the redirect target in `hint` is stale and is cleared. */
  private lastKnown: PeerId | undefined
  private stopped = false

  constructor(init: AuthorityClientInit) {
    this.init = init
    this.forwarding = new AuthorityRequestBatcher(
      init.rpc,
      init.scheduler,
      init.transport.self,
      init.answerHere,
    )
  }

  /**
   * Sends a command to the leader, with retries.
   * @param deadlineMs how long to keep trying.
   * @throws CodedError if the state machine rejects the command; `authority.no_leader` if no leader is found in time.
   */
  async execute(command: ClientCommand, deadlineMs: number): Promise<Granted> {
    const until = this.init.clock.now() + deadlineMs
    const session = this.openSession(until)
    const id = await session.id
    if (session.inFlight.size >= LIMITS.sessionInFlightMax) throw new CodedError('authority.overloaded')
    const sequence = session.nextSequence++
    session.inFlight.add(sequence)
    try {
      const sentAt = this.init.clock.now()
      const answer = await this.ask(until, () => ({
        request: { session: id, sequence, answeredBelow: lowest(session, sequence) },
        command,
      }))
      if (!answer.ok && answer.code === 'authority.session_expired') this.forget(session)
      return { answer: unwrapAnswer(answer), sentAt }
    } finally {
      session.inFlight.delete(sequence)
    }
  }

  /** The leader's list of leases and voters. @throws CodedError `authority.no_leader` */
  async view(deadlineMs: number): Promise<AuthorityStatusReply> {
    return (await this.askLeader(AUTHORITY_VIEW_RPC, 'view', deadlineMs)).view
  }

  /** Asks the leader for a read index. A replica that has applied the log up to it can serve linearizable reads. @throws CodedError `authority.no_leader` */
  async readIndex(deadlineMs: number): Promise<LogIndex> {
    return logIndex((await this.askLeader(READ_INDEX_RPC, 'read', deadlineMs)).index)
  }

  /** Reports that this node has lost its Raft log. Resolves once the leader has removed it from the configuration. @throws CodedError `authority.no_leader` */
  async rejoin(deadlineMs: number): Promise<{ readonly index: LogIndex; readonly term: Term }> {
    const reply = await this.askLeader(REJOIN_AUTHORITY_RPC, 'forgotten', deadlineMs)
    return { index: logIndex(reply.index), term: term(reply.term) }
  }

  private async askLeader<Type extends AuthorityReply['type']>(
    request: typeof AUTHORITY_VIEW_RPC,
    type: Type,
    deadlineMs: number,
  ): Promise<Extract<AuthorityReply, { type: Type }>> {
    const reply = await this.tryUntil(this.init.clock.now() + deadlineMs, (leader, timeoutMs) =>
      this.init.rpc.request(leader, request, undefined, timeoutMs),
    )
    if (reply.type === type) return reply as Extract<AuthorityReply, { type: Type }>
    throw new CodedError('wire.malformed', { what: 'authority reply', reason: `its type is not ${type}` })
  }

  /** Signals that this leader's own requests were committed, so that the next batch is sent early (`AuthorityRequestBatcher.committed`). */
  committed(): void {
    this.forwarding.committed()
  }

  /** Makes pending requests fail with `node.stopping` at their next retry. */
  stop(): void {
    this.stopped = true
  }

  private openSession(until: number): Session {
    if (this.session !== undefined) return this.session
    const id = this.ask(until, () => ({ command: { type: 'session.open' } })).then(
      (answer) => unwrapAnswer(answer).id,
    )
    const session: Session = { id, nextSequence: 1, inFlight: new Set() }
    this.session = session
    id.catch(() => this.forget(session))
    return session
  }

  private forget(session: Session): void {
    if (this.session === session) this.session = undefined
  }

  private async ask(until: number, body: () => ClientRequest): Promise<AuthorityAnswer> {
    const reply = await this.tryUntil(until, (leader, timeoutMs) =>
      this.forwarding.ask(leader, body(), timeoutMs),
    )
    if (reply.type === 'answer') return reply.answer
    throw new CodedError('wire.malformed', { what: 'authority reply', reason: 'no answer' })
  }

  private async tryUntil(
    until: number,
    attempt: (leader: PeerId, timeoutMs: number) => Promise<AuthorityReply>,
  ): Promise<AuthorityReply> {
    for (let redirects = 0; ;) {
      if (this.stopped) throw new CodedError('node.stopping')
      const left = until - this.init.clock.now()
      if (left <= 0) throw new CodedError('authority.no_leader')
      const leader = this.whomToAsk()
      try {
        if (leader === undefined) throw new CodedError('authority.no_leader')
        const reply = await attempt(leader, Math.min(TRY_TIMEOUT_MS, left))
        if (reply.type !== 'redirect') return reply
        this.hint = reply.leader === leader ? undefined : reply.leader
        throw new CodedError('authority.not_leader', { peer: leader })
      } catch (thrown) {
        const error = toCodedError(thrown)
        if (!RETRIED.has(error.code)) throw error
        const redirected = error.code === 'authority.not_leader' && this.hint !== undefined
        if (leader === this.hint && !redirected) this.hint = undefined
        redirects = redirected ? redirects + 1 : 0
        // Avoid a tight loop between two nodes that redirect to each other.
        if (!redirected || redirects > REDIRECTS_MAX) await this.pause(leader)
      }
    }
  }

  /** Picks the leader named by the last redirect, else the locally known leader, else any peer that follows the log and can redirect. */
  private whomToAsk(): PeerId | undefined {
    const { transport, random, mayKnowLeader = () => true } = this.init
    const usable = (peer: PeerId | undefined): peer is PeerId =>
      peer !== undefined && (peer === transport.self || transport.canReach(peer))
    const known = this.init.knownLeader()
    if (known !== undefined && known !== this.lastKnown) {
      this.lastKnown = known
      this.hint = undefined
    }
    if (usable(this.hint)) return this.hint
    if (usable(known)) return known
    const peers = transport.connectedPeers().filter(mayKnowLeader)
    return peers.length === 0 ? undefined : peers[random.integer(0, peers.length - 1)]
  }

  /** Waits for a random delay, or until a leader other than `failed` is known. */
  private pause(failed: PeerId | undefined): Promise<void> {
    const { random, scheduler, leaderUpdate } = this.init
    const pauseMs = random.integer(PAUSE_MS_MIN, PAUSE_MS_MAX)
    const waited = sleep(scheduler, pauseMs)
    return Promise.race([waited, leaderUpdate(failed, pauseMs)])
  }
}

const lowest = ({ inFlight }: Session, own: number): number => inFlight.values().next().value ?? own
