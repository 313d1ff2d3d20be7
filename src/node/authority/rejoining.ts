/**
 * Rejoins the authority after this node's disk has lost data (ADR 0009, ADR 0027). The node leaves consensus, asks to be removed from the
 * Raft configuration, and starts again as a learner.
 */
import { type CodedError, type Logger, type PeerId, type Term, term, toCodedError } from '../../base/index.ts'
import { buildLogBase, type DurabilityPledge, isSoleVoter, type RaftCore } from '../../raft/index.ts'
import type { NodeStores, RejoinReason } from '../../store/index.ts'
import type { EventRecorder } from '../events/event-sources.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import type { AuthorityClient } from './authority-client.ts'
import type { AuthorityDriver } from './authority-driver.ts'
import type { PeerIntroductions } from './introductions.ts'
import type { RaftDriver } from './raft-driver.ts'

/** Deadline of one rejoin attempt. Attempts are repeated until a leader answers. */
const REJOIN_DEADLINE_MS = 10_000

type Vouched = Awaited<ReturnType<AuthorityClient['rejoin']>>

interface RejoiningInit {
  readonly stores: NodeStores
  readonly logger: Logger
  readonly core: RaftCore
  readonly raft: Pick<RaftDriver, 'start' | 'pause'>
  readonly client: Pick<AuthorityClient, 'rejoin'>
  readonly authority: Pick<AuthorityDriver, 'machine' | 'save'>
  readonly introductions: Pick<PeerIntroductions, 'beganAnew' | 'firstMeetings'>
  readonly registry: Pick<MemberRegistry, 'list'>
  readonly events: Pick<EventRecorder, 'rejoining' | 'rejoined'>
  readonly fatal: (error: CodedError) => void
}

export class RejoinDriver {
  private readonly init: RejoiningInit
  private isStarted = false
  /** Evidence of data loss that was passed to `forgot()` before `start()`. `start()` then replays that call. */
  private proof: Parameters<RejoinDriver['forgot']> | undefined
  private isUnderWay = false
  private isStopped = false
  /** The highest term in which any peer has received a message from this node. */
  private heardIn: Term = term(0)
  /** True if this node's disk was rolled back but it is the only voter. The mesh then continues from the old state. */
  isOldAndAlone = false

  constructor(init: RejoiningInit) {
    this.init = init
  }

  get reason(): RejoinReason | undefined {
    return this.init.stores.rejoin.reason
  }

  /** Starts Raft on this node. If its disk has lost data, the node rejoins the authority first. */
  start(): void {
    const { stores, logger } = this.init
    this.isStarted = true
    if (!stores.rejoin.isPending) {
      if (this.proof !== undefined) this.forgot(...this.proof)
      if (!this.isUnderWay) this.startWhenMet()
      return
    }
    logger.warn(
      { reason: this.reason },
      'this node has lost votes or log entries, so it asks the other nodes to take it back',
    )
    this.run(() => this.beginAnew())
  }

  stop(): void {
    this.isStopped = true
  }

  /** Starts Raft. A sole voter would become leader at once, so it first waits for its peers, which may know of voters that a rolled-back disk lacks. */
  private startWhenMet(): void {
    const { core, raft, registry, introductions } = this.init
    const { self, configuration } = core.status
    if (!isSoleVoter(configuration, self) || registry.list().length < 2) return raft.start()
    void introductions.firstMeetings().then(() => {
      if (!this.isUnderWay && !this.isStopped) raft.start()
    })
  }

  /**
   * Handles proof from `peer` that this node's disk has lost data.
   * @param pledge the highest state that the peer received from this node, if reported.
   * @param othersVote there are other voters, even if the disk lists none.
   */
  forgot(peer: PeerId, pledge?: DurabilityPledge, othersVote = false): void {
    const { stores, raft, core, logger, events } = this.init
    if (pledge !== undefined && pledge.term > this.heardIn) this.heardIn = pledge.term
    if (!this.isStarted) this.proof = [peer, pledge, othersVote]
    if (!this.isStarted || this.isUnderWay || this.isStopped) return
    const { self, configuration } = core.status
    if (!othersVote && isSoleVoter(configuration, self)) {
      if (!this.isOldAndAlone)
        logger.warn(
          { peer, pledge },
          'this node uses an old copy of its data directory, and no other node votes',
        )
      this.isOldAndAlone = true
      return
    }
    logger.warn(
      { peer, pledge },
      'this node uses an old copy of its data directory, so it has no vote until the other nodes take it back',
    )
    const paused = raft.pause()
    this.run(async () => {
      await paused
      await stores.rejoin.begin()
      events.rejoining(self, 'older')
      await this.beginAnew()
    })
  }

  private run(work: () => Promise<void>): void {
    this.isUnderWay = true
    work()
      .catch((thrown: unknown) => this.init.fatal(toCodedError(thrown)))
      .finally(() => {
        this.isUnderWay = false
      })
  }

  private async beginAnew(): Promise<void> {
    const { stores, core, raft, authority, introductions, events, logger } = this.init
    const vouched = await this.askUntilTakenBack()
    if (vouched === undefined) return
    const { machine } = authority
    if (machine.appliedIndex > 0) await authority.save()
    const saved = await stores.log.load()
    const base = buildLogBase(saved, machine.appliedIndex)
    const { term: ownTerm = term(0), vote } = saved.hardState ?? {}
    const newest = term(Math.max(vouched.term, ownTerm, this.heardIn))
    const hardState = {
      term: newest,
      vote: newest === ownTerm ? vote : undefined,
      commitIndex: base.index,
      votesFrom: vouched.index,
    }
    await stores.rejoin.done(hardState, base)
    core.rejoined(hardState, base)
    introductions.beganAnew({ hardState, base, entries: [] })
    logger.info({ ...vouched }, 'the other nodes have taken this node back')
    events.rejoined(core.status.self)
    raft.start()
  }

  /** Sends rejoin requests until a leader accepts one. Returns `undefined` if this node stops first. */
  private async askUntilTakenBack(): Promise<Vouched | undefined> {
    const { client, logger } = this.init
    while (!this.isStopped) {
      try {
        return await client.rejoin(REJOIN_DEADLINE_MS)
      } catch (thrown) {
        if (!this.isStopped)
          logger.warn(
            { err: toCodedError(thrown) },
            'no other node could take this node back yet; it will try again',
          )
      }
    }
    return undefined
  }
}
