/**
 * Recovers a mesh that has permanently lost its voter majority, by starting a new log (ADR 0050). The node on which the machines were
 * expelled asks all others how recent their replica is, and the node with the newest one takes over (`raft/takeover.ts`).
 */

import {
  type Clock,
  CodedError,
  LIMITS,
  type LogIndex,
  type PeerId,
  type ScopeKey,
} from '../../base/index.ts'
import { type Configuration, firstIndexAfterTakeover, type RaftCore } from '../../raft/index.ts'
import type { EventRecorder } from '../events/event-sources.ts'
import type { MembershipDriver } from '../members/membership-driver.ts'
import type { OrdersDriver } from '../members/orders-driver.ts'
import type { Rpc } from '../peers/rpc.ts'
import { type Scheduler, sleep, type Transport } from '../transport/ports.ts'
import type { AuthorityDriver } from './authority-driver.ts'
import type { DiskRollbackGuard } from './disk-history.ts'
import { TakeoverKeyGuard } from './takeover-key-guard.ts'
import {
  BEGIN_TAKEOVER,
  type BeginTakeoverRequest,
  INSPECT_REPLICA,
  type ReplicaStatus,
} from './takeover-messages.ts'

const ANSWER_MS = 1000
/** Timeout for becoming the leader. It is long because the node first writes its whole state to disk. */
const LEAD_MS = 15_000
const POLL_MS = 20

export interface TakeoverPlan extends BeginTakeoverRequest {
  /** The node that takes over, because it has the newest replica. `undefined` if no node with a usable replica answered. */
  readonly by: PeerId | undefined
  /** The voters according to the newest replica. */
  readonly voters: readonly PeerId[]
}

interface TakeoversInit {
  readonly transport: Transport
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly config: { readonly leaseTtlMs: number; readonly driftRatio: number }
}

/** The node components that `TakeoverDriver` uses. Some are constructed after it. */
interface Mesh {
  readonly core: RaftCore
  readonly authority: AuthorityDriver
  readonly rpc: Rpc
  readonly disks: Pick<DiskRollbackGuard, 'reason'>
  readonly membership: Pick<MembershipDriver, 'members'>
  readonly orders: Pick<OrdersDriver, 'isOut' | 'adminState'>
  readonly submitter: { isNew(key: ScopeKey): boolean }
}

export class TakeoverDriver {
  readonly keys: TakeoverKeyGuard
  private readonly init: TakeoversInit
  private readonly mesh: Mesh
  private readonly events: Pick<EventRecorder, 'tookOver'>
  private readonly kick: () => void
  /** When the last connection to a peer closed. */
  private readonly partedAt = new Map<PeerId, number>()
  private readonly startedAt: number

  /** @param kick wakes the Raft driver after a call into the core. */
  constructor(init: TakeoversInit, mesh: Mesh, events: Pick<EventRecorder, 'tookOver'>, kick: () => void) {
    this.init = init
    this.mesh = mesh
    this.events = events
    this.kick = kick
    this.keys = new TakeoverKeyGuard(mesh)
    const { transport, clock } = init
    const { rpc } = mesh
    this.startedAt = clock.now()
    transport.onPeer(({ type, peer }) => {
      if (type === 'disconnected') this.partedAt.set(peer, clock.now())
    })
    rpc.handle(INSPECT_REPLICA, ({ without }) => this.copyState(without))
    rpc.handle(BEGIN_TAKEOVER, (order) => this.begin(order))
  }

  /** Plans the takeover that expelling the machines in `without` would require. @returns `undefined` if no takeover is needed. */
  async plan(without: readonly PeerId[]): Promise<TakeoverPlan | undefined> {
    if (this.hasLeader(without)) return undefined
    const others = this.others(without)
    const asked = [this.init.transport.self, ...others]
    const answers = await Promise.all(asked.map((peer) => this.poll(peer, without)))
    const copies = answers.flatMap((copy, at) => {
      const peer = asked[at]
      return copy === undefined || peer === undefined ? [] : [{ ...copy, peer }]
    })
    const silent = others.filter((_, at) => answers[at + 1] === undefined)
    const [newest] = copies
      .filter(({ isUsable }) => isUsable)
      .sort((one, other) => other.lastTerm - one.lastTerm || other.lastIndex - one.lastIndex)
    // No takeover if a voter majority remains.
    if (newest?.isStopped === false) return undefined
    return { by: newest?.peer, voters: newest?.voters ?? [], waitMs: this.waitMs(copies), silent }
  }

  /**
   * Runs the takeover after the machines have been expelled. Resolves when there is a leader again.
   * @throws CodedError `authority.no_takeover`, `operation.timeout`, or as `Rpc.request`
   */
  async carryOut({ by, waitMs, silent }: TakeoverPlan): Promise<void> {
    if (by === undefined) return
    try {
      await this.mesh.rpc.request(by, BEGIN_TAKEOVER, { waitMs, silent }, LEAD_MS)
    } catch (thrown) {
      // Ignore the error if a takeover is no longer needed: the command may have been run on two machines.
      if ((await this.plan([])) !== undefined) throw thrown
    }
  }

  /** True if the leader is reachable and both it and a voter majority remain after the expulsion. No peer needs to be asked then. */
  private hasLeader(without: readonly PeerId[]): boolean {
    const { leader, status } = this.mesh.core
    const isOut = this.isOutWith(without)
    if (leader === undefined || isOut(leader) || isStopped(status.configuration, isOut)) return false
    return leader === status.self || this.init.transport.isConnected(leader)
  }

  private others(without: readonly PeerId[]): readonly PeerId[] {
    const { orders, membership } = this.mesh
    return membership
      .members()
      .filter(({ self, peer }) => !self && !without.includes(peer) && !orders.isOut(peer))
      .filter(({ peer }) => !orders.adminState(peer).isRetired)
      .map(({ peer }) => peer)
  }

  /** Returns `undefined` if the node does not answer. */
  private async poll(peer: PeerId, without: readonly PeerId[]): Promise<ReplicaStatus | undefined> {
    try {
      return await this.mesh.rpc.request(peer, INSPECT_REPLICA, { without }, ANSWER_MS)
    } catch {
      return undefined
    }
  }

  private copyState(without: readonly PeerId[]): ReplicaStatus {
    const { config } = this.init
    const { core, authority, disks } = this.mesh
    const { configuration, lastIndex, lastTerm, isOutdated, leader } = core.status
    const { machine } = authority
    const isOut = this.isOutWith(without)
    const gone = [...configuration.voters, ...configuration.votersOutgoing].filter(isOut)
    return {
      isUsable: configuration.voters.length > 0 && disks.reason === undefined,
      lastTerm,
      lastIndex,
      // The log is also stuck if it is outdated and has no leader: an expelled machine may have taken over, and no node follows it.
      isStopped: isStopped(configuration, isOut) || (isOutdated && leader === undefined),
      voters: configuration.voters,
      contactAgoMs: this.contactAgoMs(gone),
      ttlMs: Math.max(config.leaseTtlMs, ...machine.leases().map(({ ttlMs }) => ttlMs)),
    }
  }

  private isOutWith(without: readonly PeerId[]): (peer: PeerId) => boolean {
    const { orders } = this.mesh
    return (peer) => without.includes(peer) || orders.isOut(peer)
  }

  /** Time since the last connection to one of `voters`. 0 if there are legacy clients, which may get leases directly from the old leader. */
  private contactAgoMs(voters: readonly PeerId[]): number {
    const { transport, clock } = this.init
    const hasClients = !this.mesh.authority.machine.legacy.nodes.values().next().done
    if (hasClients || voters.some((peer) => transport.isConnected(peer))) return 0
    const last = Math.max(this.startedAt, ...voters.map((peer) => this.partedAt.get(peer) ?? 0))
    return Math.max(0, clock.now() - last)
  }

  /**
   * How long leases unknown to the new leader may remain valid. Such a lease was renewed no later than its holder's last contact with the
   * old leader. The holder's clock may run slower by the drift ratio, which the expiry of the wait allows for.
   */
  private waitMs(copies: readonly ReplicaStatus[]): number {
    const ttlMs = Math.max(...copies.map((copy) => copy.ttlMs))
    const agoMs = Math.min(...copies.map((copy) => copy.contactAgoMs))
    return Math.max(0, Math.ceil(ttlMs - agoMs / (1 + this.init.config.driftRatio)))
  }

  /** @throws CodedError `authority.no_takeover`, `operation.timeout` */
  private async begin(order: BeginTakeoverRequest): Promise<void> {
    const { core, authority } = this.mesh
    const { isUsable, isStopped: isNeeded } = this.copyState([])
    // Refuse if no takeover is needed or possible here, for example because another one finished first or this node has not accepted the expulsions.
    if (!isNeeded || !isUsable) throw new CodedError('authority.no_takeover')
    const { voters } = core.status.configuration
    await this.until(() => !core.status.isInstalling)
    const index = this.startLog(order)
    // Check the term too, because this node may already have been the leader of the old log.
    await this.until(() => authority.governs && core.role === 'leader' && core.status.term > index)
    this.events.tookOver(core.status.self, { ...order, voters })
  }

  private startLog({ waitMs }: BeginTakeoverRequest): LogIndex {
    const { core, authority } = this.mesh
    const now = this.init.clock.wall()
    const { self, configuration } = core.status
    const copy = authority.machine.copy()
    // Apply all remaining log entries, even those not known to be committed: the old leader may have committed and acknowledged them.
    for (const entry of core.entriesAfter(copy.appliedIndex)) {
      if (entry.kind === 'command') copy.apply(entry.index, entry.term, entry.data)
      else copy.skip(entry.index)
    }
    const index = firstIndexAfterTakeover(core.status, now)
    const ttlMs = Math.max(waitMs, LIMITS.leaseTtlMsMin)
    const wait = waitMs === 0 ? undefined : { holder: self, ttlMs, grantedUnixMs: now }
    const { voters, votersOutgoing, learners } = configuration
    const isOut = this.isOutWith([])
    const others = [...new Set([...voters, ...votersOutgoing, ...learners])].filter((peer) => !isOut(peer))
    core.takeOver({ index, learners: others, data: copy.snapshotForTakeover(index, wait, now) })
    this.kick()
    return index
  }

  private async until(isSo: () => boolean): Promise<void> {
    const { clock, scheduler } = this.init
    const end = clock.now() + LEAD_MS
    while (!isSo()) {
      if (clock.now() >= end) throw new CodedError('operation.timeout', { what: 'the takeover', ms: LEAD_MS })
      await sleep(scheduler, POLL_MS)
    }
  }
}

/** Whether the current or the outgoing voters have permanently lost their majority. */
function isStopped({ voters, votersOutgoing }: Configuration, isOut: (peer: PeerId) => boolean): boolean {
  const hasLost = (half: readonly PeerId[]): boolean =>
    half.length > 0 && 2 * half.filter((peer) => !isOut(peer)).length <= half.length
  return hasLost(voters) || hasLost(votersOutgoing)
}
