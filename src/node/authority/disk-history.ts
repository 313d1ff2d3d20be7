/**
 * Detects a data directory that was rolled back, lost or copied, using what peers remember about it (ADR 0027). Wires up the check with
 * each peer (`introductions.ts`), the state stored about peers (`peer-generations.ts`) and recovery (`rejoining.ts`).
 */
import type { Clock, Logger } from '../../base/index.ts'
import { CodedError, type NodeId, type PeerId, type Random } from '../../base/index.ts'
import type { MemberView, NodeRecord } from '../../membership/index.ts'
import type { RaftCore, SavedLog } from '../../raft/index.ts'
import type { NodeStores, RejoinReason } from '../../store/index.ts'
import type { NodeView } from '../control/index.ts'
import type { EventRecorder } from '../events/event-sources.ts'
import type { Identity } from '../identity/identity-file.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import type { MembershipDriver } from '../members/membership-driver.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { Scheduler, Transport } from '../transport/ports.ts'
import type { AuthorityClient } from './authority-client.ts'
import type { AuthorityDriver } from './authority-driver.ts'
import {
  buildDataDirWarnings,
  type DataDirWarning,
  type NodeRejoinState,
  readRejoinReason,
} from './disk-warnings.ts'
import { type DuplicateProcess, PeerIntroductions } from './introductions.ts'
import { DUPLICATE_WARNING_MS, type DuplicatedPeer, PeerProcessHistory } from './peer-generations.ts'
import type { RaftDriver } from './raft-driver.ts'
import { RejoinDriver } from './rejoining.ts'

interface DiskHistoryParts {
  readonly core: RaftCore
  readonly rpc: Rpc
  readonly raft: RaftDriver
  readonly client: AuthorityClient
  readonly authority: AuthorityDriver
  readonly events: EventRecorder
  /** A getter, because the membership driver is created after this object. */
  readonly membership: () => Pick<MembershipDriver, 'members' | 'member'>
}

interface DiskHistoryInit {
  readonly identity: Pick<Identity, 'peerId' | 'nodeId'>
  readonly dataDir?: string
  readonly stores: NodeStores
  readonly savedLog: SavedLog
  readonly transport: Transport
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly random: Random
  readonly logger: Logger
  readonly life: number
  readonly registry: MemberRegistry
  readonly ownRecord: (runningTasks: number) => NodeRecord
  readonly fatal: (error: CodedError) => void
}

export class DiskRollbackGuard {
  readonly generations: PeerProcessHistory
  private readonly init: DiskHistoryInit
  private readonly introductions: PeerIntroductions
  private readonly rejoining: RejoinDriver
  private readonly parts: DiskHistoryParts
  /** Other nodes that are waiting to rejoin, with the reason that each last reported. */
  private readonly rejoiningPeers = new Map<PeerId, RejoinReason>()
  /** This node runs on a copy of another node's folder, and has to stop. */
  private isCopy = false
  /** Another process that ran on a copy of this node's data folder and had to stop. */
  private copy: DuplicateProcess | undefined
  private copyReportedUntil = 0

  constructor(init: DiskHistoryInit, parts: DiskHistoryParts) {
    this.init = init
    const { stores, fatal, registry } = init
    const { core, events, rpc } = parts
    const logger = init.logger.child({ room: 'disk' })
    this.parts = parts
    this.generations = new PeerProcessHistory({
      ...init,
      rpc,
      logger,
      core,
      meta: stores.meta,
      onDoubled: (doubled) => events.doubled(doubled.peer, doubled.addresses),
    })
    this.introductions = new PeerIntroductions({
      ...init,
      rpc,
      logger,
      addresses: () => init.ownRecord(0).addresses ?? [],
      core,
      onForgotten: (peer, pledge, othersVote) => this.rejoining.forgot(peer, pledge, othersVote),
      onDouble: (double) => this.doubled(double),
    })
    this.rejoining = new RejoinDriver({
      ...parts,
      stores,
      logger,
      introductions: this.introductions,
      fatal,
      registry,
    })
  }

  /** Returns a promise while Raft must wait for the rollback check with `peer`, otherwise `undefined` (`RaftDriverInit.untilMet`). */
  untilMet(peer: PeerId): Promise<void> | undefined {
    return this.introductions.untilMet(peer)
  }

  /** See `RaftDriverInit.hasForgotten`. */
  hasForgotten(leader: PeerId): void {
    this.rejoining.forgot(leader)
  }

  /** Why this node must rejoin the authority before it may vote, if it must. */
  get reason(): RejoinReason | undefined {
    return this.rejoining.reason
  }

  /** The address of a recent duplicate of this node. It goes into the node record, because the duplicate exits as soon as one peer detects it. */
  get copyAddress(): readonly string[] | undefined {
    return this.init.clock.now() < this.copyReportedUntil ? this.copy?.addresses.slice(0, 1) : undefined
  }

  /** Records an event for the user when `peer` reports data loss on its disk, and another when it has rejoined. */
  heardRecord(peer: PeerId, { rejoining }: NodeRecord): void {
    const { events } = this.parts
    const before = this.rejoiningPeers.get(peer)
    if (rejoining === 'older' || rejoining === 'lost') {
      this.rejoiningPeers.set(peer, rejoining)
      if (before === undefined) events.rejoining(peer, rejoining)
    } else if (this.rejoiningPeers.delete(peer)) events.rejoined(peer)
  }

  start(): void {
    this.rejoining.start()
  }

  stop(): void {
    this.rejoining.stop()
  }

  /** Nodes that are waiting to rejoin the authority, and cannot vote until then. */
  barred(): readonly PeerId[] {
    return this.members()
      .filter(({ rejoins }) => rejoins !== undefined)
      .map(({ peer }) => peer)
  }

  stateOf(peer: PeerId): NodeView['disk'] {
    if (this.isDoubled(peer)) return 'doubled'
    return peer === this.init.identity.peerId
      ? this.reason
      : readRejoinReason(this.parts.membership().member(peer))
  }

  warnings(nameOf: (peer: PeerId) => NodeId | undefined): readonly DataDirWarning[] {
    const { rejoining, copy, init } = this
    const doubled = this.doubledPeers(this.parts.membership().members())
    return buildDataDirWarnings({
      self: init.identity.peerId,
      nameOf,
      copy,
      doubled,
      members: this.members(),
      isOldAndAlone: rejoining.isOldAndAlone,
    })
  }

  private isDoubled(peer: PeerId): boolean {
    if (peer === this.init.identity.peerId) return this.copy !== undefined
    return this.doubledPeers([this.parts.membership().member(peer) ?? []].flat()).some(
      (doubled) => doubled.peer === peer,
    )
  }

  /** The peers that run twice from a copied data directory, as detected by this node or reported in the records of `members`. */
  private doubledPeers(members: readonly MemberView[]): readonly DuplicatedPeer[] {
    const met = this.generations.doubled()
    const told = members.flatMap(({ peer, self, status, record }): DuplicatedPeer[] =>
      record?.copy_at && status === 'alive' && !self && !met.some((one) => one.peer === peer)
        ? [{ peer, addresses: [record.addresses ?? [], record.copy_at] }]
        : [],
    )
    return [...met, ...told]
  }

  private members(): readonly NodeRejoinState[] {
    const { peerId } = this.init.identity
    const members = this.parts.membership().members()
    return members.map((member) => ({
      peer: member.peer,
      rejoins: member.peer === peerId ? this.reason : readRejoinReason(member),
    }))
  }

  private doubled(double: DuplicateProcess): void {
    const { identity, dataDir = 'its folder', fatal } = this.init
    const { nodeId: node, peerId } = identity
    if (this.isCopy) return
    if (!double.isFirst) {
      this.isCopy = true
      const at = double.addresses.join(' ') || 'an unknown address'
      return fatal(new CodedError('node.doubled', { node, at, path: dataDir }))
    }
    const own = this.init.ownRecord(0).addresses ?? []
    if (this.copy === undefined) {
      this.parts.events.doubled(peerId, [own, double.addresses])
      this.copyReportedUntil = this.init.clock.now() + DUPLICATE_WARNING_MS
    }
    this.copy = double
  }
}
