/**
 * Before this node uses Raft with a peer, it asks what the peer remembers of it (ADR 0027).
 *
 * A disk that was replaced by an older copy of itself looks sound, and its node cannot know what it has lost: votes
 * that it gave, entries that it acknowledged. The peers that heard them know. So Raft messages from a peer wait, and
 * none are sent to it, until it has answered. At first they wait until all connected peers have answered, because one
 * peer may know of a vote that must not be given again to another.
 *
 * A peer that does not answer in time, or does not know the question, is used all the same. A mesh must be able to
 * elect a leader with a silent machine in it, and waiting does not bring back what no connected peer remembers.
 */

import { type Clock, CodedError, type Logger, type PeerId, toCodedError } from '../../base/index.ts'
import { DiskOutline, isSoleVoter, type Pledge, type RaftCore, type SavedLog } from '../../raft/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import { type Scheduler, sleep, type Transport } from '../transport/ports.ts'
import {
  INTRODUCE,
  PROCESS_NAME,
  type ProcessName,
  type Recollection,
  type VersionFacts,
} from './introduction-messages.ts'

/** Many round trips, and less than an election takes. */
const ANSWER_MS = 1000
/**
 * Another process with this identity was there a moment ago. This is the pause between two questions whether it still
 * is.
 */
const SUCCESSION_POLL_MS = 1000
/** The other process takes this node's connections away, so the next answer may be late. */
const SUCCESSION_MS = 4000
/** Machines at home are connected within a second. */
const FIRST_MEETING_MS = 2000
/** Enough for the peer's waiting time (`peer-generations.ts`) and some answers that went to the other process. */
const TRIES = 8

const VERSION_0_1: VersionFacts = { knows: [], uses: [] }

export type Double = NonNullable<Recollection['double']>

interface IntroductionsInit {
  readonly rpc: Rpc
  readonly transport: Transport
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly logger: Logger
  /** The number of this run of the node: higher than in every earlier one, as far as its disk knows. */
  readonly life: number
  readonly savedLog: SavedLog
  readonly core: Pick<RaftCore, 'status'>
  /** The addresses on which this node listens. */
  readonly addresses: () => readonly string[]
  /** `peer` knows more of this node than its disk does. @param othersVote although the disk knows no other voter. */
  readonly onForgotten: (peer: PeerId, pledge: Pledge, othersVote: boolean) => void
  readonly onDouble: (peer: PeerId, double: Double) => void
  /** Called with what `peer` reports about its version, and with `undefined` when the connection has closed. */
  readonly onVersion: (peer: PeerId, facts: VersionFacts | undefined) => void
}

/** One connection, until its peer has answered. */
interface Meeting {
  readonly over: Promise<void>
}

export class Introductions {
  readonly process: ProcessName
  private readonly init: IntroductionsInit
  private readonly startedAt: number
  private readonly meetings = new Map<PeerId, Meeting>()
  private disk: DiskOutline
  /** At some moment, all connected peers had answered. */
  private hasMetAll = false
  private readonly metAll = Promise.withResolvers<void>()
  /** An older process with this identity was there a moment ago, and may still run. */
  private succeedsUntil = 0

  constructor(init: IntroductionsInit) {
    this.init = init
    const { clock, life, savedLog, rpc, transport } = init
    this.startedAt = clock.now()
    this.process = `${life}-${clock.wall()}-${this.startedAt}`
    this.disk = new DiskOutline(savedLog)
    rpc.handle(PROCESS_NAME, () => this.process)
    transport.onPeer(({ type, peer }) => {
      if (type === 'connected') this.meet(peer)
      else this.leave(peer)
    })
  }

  /** `undefined`: Raft can be used with `peer`. Otherwise resolves when it is worth asking again. */
  untilMet(peer: PeerId): Promise<void> | undefined {
    if (this.hasMetAll) return this.meetings.get(peer)?.over
    const all = [...this.meetings.values()].map(({ over }) => over)
    return all.length === 0 ? undefined : Promise.all(all).then(() => undefined)
  }

  /** Resolves when a peer has answered, or when there is none. */
  async firstMeetings(): Promise<void> {
    await Promise.race([this.metAll.promise, sleep(this.init.scheduler, FIRST_MEETING_MS)])
    for (;;) {
      const leftMs = this.succeedsUntil - this.init.clock.now()
      if (leftMs > 0) await sleep(this.init.scheduler, leftMs)
      else if (this.meetings.size > 0) await Promise.all([...this.meetings.values()].map(({ over }) => over))
      else return
    }
  }

  /** The other nodes have taken this node back, and its disk is as it is now. */
  beganAnew(savedLog: SavedLog): void {
    this.disk = new DiskOutline(savedLog)
  }

  private leave(peer: PeerId): void {
    this.meetings.delete(peer)
    this.init.onVersion(peer, undefined)
  }

  private meet(peer: PeerId): void {
    const isPresent = (): boolean => this.meetings.get(peer) === meeting
    const over = this.ask(peer, isPresent).then(() => {
      if (!isPresent()) return
      this.meetings.delete(peer)
      if (this.meetings.size > 0) return
      this.hasMetAll = true
      this.metAll.resolve()
    })
    const meeting: Meeting = { over }
    this.meetings.set(peer, meeting)
  }

  private async ask(peer: PeerId, isPresent: () => boolean): Promise<void> {
    // The constructor adds the meeting to the map only after this.
    await Promise.resolve()
    for (let tries = 0; tries < TRIES && isPresent(); tries++) {
      const answer = await this.answerOf(peer)
      if (answer === undefined) return
      if (isPresent()) this.init.onVersion(peer, answer.version)
      if (answer.process !== this.process || !isPresent()) continue
      if (answer.double !== undefined) this.init.onDouble(peer, answer.double)
      if (!answer.isSucceeding) return this.compare(peer, answer)
      this.succeedsUntil = this.init.clock.now() + SUCCESSION_MS
      await sleep(this.init.scheduler, SUCCESSION_POLL_MS)
    }
  }

  private compare(peer: PeerId, { pledge, othersVoteAt }: Recollection): void {
    const { self, configuration, configurationIndex } = this.init.core.status
    // While a machine is the only voter, no other one can get a vote without an entry on its own disk.
    const hasForgottenVoters = isSoleVoter(configuration, self) && othersVoteAt > configurationIndex
    if (hasForgottenVoters || !this.disk.keeps(pledge))
      this.init.onForgotten(peer, pledge, hasForgottenVoters)
  }

  /** `undefined`: there is no answer to wait for. */
  private async answerOf(peer: PeerId): Promise<Recollection | undefined> {
    const { rpc, clock, addresses, logger } = this.init
    const upMs = clock.now() - this.startedAt
    const introduction = { process: this.process, upMs, addresses: addresses() }
    try {
      return await rpc.request(peer, INTRODUCE, introduction, ANSWER_MS)
    } catch (thrown) {
      const error = toCodedError(thrown)
      if (!(thrown instanceof CodedError)) throw error
      logger.debug({ peer, err: error }, 'this peer did not tell what it remembers of this node')
      if (error.code === 'wire.unknown_type') this.init.onVersion(peer, VERSION_0_1)
      return undefined
    }
  }
}
