/**
 * Before this node uses Raft with a peer, it asks what the peer remembers of it (ADR 0027).
 *
 * A disk that was restored from an older copy is consistent, so the node cannot detect that votes and acknowledged entries are
 * missing. Only the peers that received them can. So until a peer has answered, its Raft messages are held and none are sent to it.
 * At startup, all connected peers must answer first, because one peer may remember a vote that this node must not cast again for
 * another peer.
 *
 * A peer that does not answer in time is used anyway. An unresponsive machine must not block
 * elections, and waiting cannot recover state that no connected peer remembers.
 */

import { type Clock, CodedError, type Logger, type PeerId, toCodedError } from '../../base/index.ts'
import {
  type DurabilityPledge,
  isSoleVoter,
  PersistedLogSummary,
  type RaftCore,
  type SavedLog,
} from '../../raft/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import { type Scheduler, sleep, type Transport } from '../transport/ports.ts'
import {
  INTRODUCE_PROCESS_RPC,
  type IntroductionReply,
  PROCESS_INSTANCE_ID_RPC,
  type ProcessInstanceId,
} from './introduction-messages.ts'

/** Timeout for a peer's reply: many round trips, but shorter than an election. */
const ANSWER_MS = 1000
/** How often to ask a peer whether an older process with this node's identity is still running. */
const SUCCESSION_POLL_MS = 1000
/** How long to wait after a peer reports an older process with the same peer id. The two compete for connections, so the next reply may be late. */
const SUCCESSION_MS = 4000
/** How long to wait for the first peers at startup. Machines on a LAN connect within a second. */
const FIRST_MEETING_MS = 2000
/** The maximum number of introduction attempts. Enough to outlast `SUCCESSION_MS` in `peer-generations.ts`, plus a few replies that go to the other process. */
const TRIES = 8

export type DuplicateProcess = NonNullable<IntroductionReply['double']>

interface IntroductionsInit {
  readonly rpc: Rpc
  readonly transport: Transport
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly logger: Logger
  /** The generation of this run of the node: higher than that of any earlier run recorded on its disk. */
  readonly life: number
  readonly savedLog: SavedLog
  readonly core: Pick<RaftCore, 'status'>
  /** The addresses on which this node listens. */
  readonly addresses: () => readonly string[]
  /** Called when `peer` has seen Raft state that is missing from this node's disk. @param othersVote true if other voters exist but the disk lists none. */
  readonly onForgotten: (peer: PeerId, pledge: DurabilityPledge, othersVote: boolean) => void
  readonly onDouble: (double: DuplicateProcess) => void
}

export class PeerIntroductions {
  readonly process: ProcessInstanceId
  private readonly init: IntroductionsInit
  private readonly startedAt: number
  /** For each peer with an introduction request in progress, a promise that resolves when the request finishes. */
  private readonly meetings = new Map<PeerId, Promise<void>>()
  private disk: PersistedLogSummary
  /** Set the first time that every connected peer has answered this node's introduction. Never reset. */
  private hasMetAll = false
  private readonly metAll = Promise.withResolvers<void>()
  /** Until this time, an older process with this node's identity may still be running. */
  private succeedsUntil = 0

  constructor(init: IntroductionsInit) {
    this.init = init
    const { clock, life, savedLog, rpc, transport } = init
    this.startedAt = clock.now()
    this.process = `${life}-${clock.wall()}-${this.startedAt}`
    this.disk = new PersistedLogSummary(savedLog)
    rpc.handle(PROCESS_INSTANCE_ID_RPC, () => this.process)
    transport.onPeer(({ type, peer }) => {
      if (type === 'connected') this.meet(peer)
      else this.meetings.delete(peer)
    })
  }

  /** Returns `undefined` if Raft may be used with `peer`. Otherwise returns a promise, after which the caller should check again. */
  untilMet(peer: PeerId): Promise<void> | undefined {
    if (this.hasMetAll) return this.meetings.get(peer)
    return this.meetings.size === 0 ? undefined : Promise.all(this.meetings.values()).then(() => undefined)
  }

  /** Resolves once the peers that connect at startup have answered, or after a timeout if none connects. */
  async firstMeetings(): Promise<void> {
    await Promise.race([this.metAll.promise, sleep(this.init.scheduler, FIRST_MEETING_MS)])
    for (;;) {
      const leftMs = this.succeedsUntil - this.init.clock.now()
      if (leftMs > 0) await sleep(this.init.scheduler, leftMs)
      else if (this.meetings.size > 0) await Promise.all(this.meetings.values())
      else return
    }
  }

  /** Makes `savedLog` the baseline for later rollback checks. Called after this node has rejoined. */
  beganAnew(savedLog: SavedLog): void {
    this.disk = new PersistedLogSummary(savedLog)
  }

  private meet(peer: PeerId): void {
    const isPresent = (): boolean => this.meetings.get(peer) === meeting
    const meeting: Promise<void> = this.ask(peer, isPresent).then(() => {
      if (!isPresent()) return
      this.meetings.delete(peer)
      if (this.meetings.size > 0) return
      this.hasMetAll = true
      this.metAll.resolve()
    })
    this.meetings.set(peer, meeting)
  }

  private async ask(peer: PeerId, isPresent: () => boolean): Promise<void> {
    // Yield first, so that `meet` can store this promise in `meetings` before `isPresent` looks for it.
    await Promise.resolve()
    for (let tries = 0; tries < TRIES && isPresent(); tries++) {
      const answer = await this.answerOf(peer)
      if (answer === undefined) return
      if (answer.process !== this.process || !isPresent()) continue
      if (answer.double !== undefined) this.init.onDouble(answer.double)
      if (!answer.isSucceeding) return this.compare(peer, answer)
      this.succeedsUntil = this.init.clock.now() + SUCCESSION_MS
      await sleep(this.init.scheduler, SUCCESSION_POLL_MS)
    }
  }

  private compare(peer: PeerId, { pledge, othersVoteAt }: IntroductionReply): void {
    const { self, configuration, configurationIndex } = this.init.core.status
    // If the disk says that this node is the only voter, a peer's newer configuration proves data loss: only this node could have written it.
    const hasForgottenVoters = isSoleVoter(configuration, self) && othersVoteAt > configurationIndex
    if (hasForgottenVoters || !this.disk.keeps(pledge))
      this.init.onForgotten(peer, pledge, hasForgottenVoters)
  }

  /** Returns `undefined` if the request fails or times out. */
  private async answerOf(peer: PeerId): Promise<IntroductionReply | undefined> {
    const { rpc, clock, addresses, logger } = this.init
    const upMs = clock.now() - this.startedAt
    const introduction = { process: this.process, upMs, addresses: addresses() }
    try {
      return await rpc.request(peer, INTRODUCE_PROCESS_RPC, introduction, ANSWER_MS)
    } catch (thrown) {
      const error = toCodedError(thrown)
      if (!(thrown instanceof CodedError)) throw error
      logger.debug({ peer, err: error }, 'this peer did not tell what it remembers of this node')
      return undefined
    }
  }
}
