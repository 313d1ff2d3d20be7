/** Implements `populi expel` and `populi leave` on the node that receives the command. The orders that it issues take effect on every node (ADR 0047). */

import { expirySpanMs } from '../../authority/index.ts'
import { CodedError, invalidInput, LIMITS, type NodeId, type PeerId, type UnixMs } from '../../base/index.ts'
import { type Expulsion, type MemberView, resolveExpelledPeers } from '../../membership/index.ts'
import type { TakeoverPlan } from '../authority/takeovers.ts'
import type { ExpulsionPlanView, ExpulsionRequest, ExpulsionView } from '../control/views/expulsion-view.ts'
import { readMeshCredential } from '../data-dir/folder.ts'
import { createNoSuchNodeError } from '../members/member-registry.ts'
import { sleep } from '../transport/ports.ts'
import type { NodeParts } from './mesh-node.ts'

/** How long the command waits for machines to confirm. */
const CONFIRM_MS = 2000
/** How long a leaving voter waits to be replaced by another machine. */
const REPLACE_MS = 15_000
const POLL_MS = 100
const NEWCOMER_MS = 7 * 24 * 3_600_000
const NEWCOMERS_MAX = 10

export class ExpulsionCommands {
  private readonly init: NodeParts

  constructor(init: NodeParts) {
    this.init = init
  }

  /** @throws CodedError `task.no_such_node` */
  async plan({ nodes }: ExpulsionRequest): Promise<ExpulsionPlanView> {
    const subjects = this.find(nodes)
    const takeover = await this.init.node.takeovers.plan(subjects)
    return {
      machines: subjects.map((peer) => this.machine(peer)),
      newcomers: this.newcomers(subjects),
      returning: this.returning(subjects),
      ...this.votesWithout(subjects),
      takeover: takeover && this.takeoverView(takeover, subjects),
    }
  }

  /**
   * Expels machines, or lets this one leave. Resolves when every connected machine has confirmed it, or after two seconds. If
   * the machines had the majority of the votes, it also waits for the new leader.
   * @throws CodedError `task.no_such_node`, `role.not_allowed`, `order.sole_expulsion`, `leave.vote_needed`,
   *   `limit.exceeded`, or as `Takeovers.carryOut`
   */
  async expel(request: ExpulsionRequest): Promise<ExpulsionView> {
    const { node, identity } = this.init
    const subjects = this.find(request.nodes)
    const isLeaving = subjects.includes(identity.peerId)
    if (isLeaving) await this.handOverBeforeLeaving(subjects, request.force === true)
    const others = this.others(subjects)
    const effects = this.effectsOf(subjects)
    const about = { on: true, reason: undefined }
    // `retire` takes the vote and frees the node id. It is issued first, because a machine that has left cannot issue orders.
    if (isLeaving) await node.orders.give({ ...about, subject: identity.peerId, field: 'retire' })
    const told = await Promise.all(
      subjects.map(async (subject) => {
        const { having } = await node.orders.giveToAll({ ...about, subject, field: 'expel' }, CONFIRM_MS)
        if (subject !== identity.peerId) await node.orders.give({ ...about, subject, field: 'retire' })
        return having
      }),
    )
    const takeover = isLeaving ? undefined : await this.takeOver()
    const hasConfirmed = ({ peer }: MemberView): boolean => told.every((having) => having.includes(peer))
    const isOutdated = ({ peer }: MemberView): boolean => node.otherProtocols.greetingOf(peer) !== undefined
    const current = others.filter((member) => !isOutdated(member))
    return {
      expelled: this.names(subjects),
      confirmed: namesOf(current.filter(hasConfirmed)),
      silent: namesOf(current.filter((member) => !hasConfirmed(member))),
      outdated: namesOf(others.filter(isOutdated)),
      ...effects,
      ...this.reach(subjects, others, hasConfirmed),
      ...(takeover?.by === undefined ? this.votesWithout(subjects) : { votes: 'enough', missingVoters: [] }),
      takeover: takeover && this.takeoverView(takeover, subjects),
    }
  }

  private async takeOver(): Promise<TakeoverPlan | undefined> {
    const { takeovers } = this.init.node
    const plan = await takeovers.plan([])
    if (plan !== undefined) await takeovers.carryOut(plan)
    return plan
  }

  private takeoverView(
    { by, silent, waitMs, voters }: TakeoverPlan,
    subjects: readonly PeerId[],
  ): NonNullable<ExpulsionView['takeover']> {
    const { node, identity } = this.init
    const lost = voters.filter((peer) => subjects.includes(peer) || node.orders.isOut(peer))
    return {
      by: by && this.init.registry.nameOf(by),
      isHere: by === identity.peerId,
      silent: this.names(silent),
      waitMs,
      voters: this.names(voters),
      lostVoters: this.names(lost),
    }
  }

  /** Resolves names or peer ids to peers. Also finds machines that are already expelled, because the command may have to be repeated. */
  private find(names: readonly string[]): readonly PeerId[] {
    const all = this.init.registry.everyone()
    const found = names.map((name) => {
      const typed = name.toLowerCase()
      const entry =
        all.find(({ peer, nodeId }) => nodeId === typed && this.init.registry.isAdmitted(peer)) ??
        all.find(({ peer, nodeId }) => nodeId === typed || peer === name)
      if (entry !== undefined) return entry.peer
      throw createNoSuchNodeError(
        name,
        all.map(({ nodeId }) => nodeId),
      )
    })
    return [...new Set(found)]
  }

  private machine(peer: PeerId): ExpulsionPlanView['machines'][number] {
    const { node, registry, clock, identity } = this.init
    const member = node.membership.member(peer)
    const { lastSeen, record } = member ?? {}
    return {
      node: this.init.registry.nameOf(peer),
      self: peer === identity.peerId,
      isOut: node.orders.isOut(peer),
      isAdmin: registry.isAdmin(peer),
      isVoter: this.voters().includes(peer),
      lastSeenAgoMs: lastSeen === undefined ? undefined : Math.max(0, clock.now() - lastSeen),
      lastAddress: node.links.linkOf(peer)?.remoteAddress ?? record?.addresses?.[0],
    }
  }

  private newcomers(subjects: readonly PeerId[]): ExpulsionPlanView['newcomers'] {
    const { registry, identity, clock } = this.init
    const now = clock.wall()
    return registry
      .list()
      .filter(({ peer }) => peer !== identity.peerId && !subjects.includes(peer))
      .map((entry) => ({
        node: entry.nodeId as NodeId,
        atUnixMs: (readMeshCredential(identity, entry).notBeforeUnixMs +
          LIMITS.credentialClockSkewMs) as UnixMs,
      }))
      .filter(({ atUnixMs }) => now - atUnixMs < NEWCOMER_MS)
      .sort((one, other) => other.atUnixMs - one.atUnixMs)
      .slice(0, NEWCOMERS_MAX)
  }

  /** Lists the machines that would be readmitted, because expelling `subjects` voids the expulsions that they issued. */
  private returning(subjects: readonly PeerId[]): readonly NodeId[] {
    const { node, identity } = this.init
    const self = identity.peerId
    const known = node.orders.expulsions()
    const next = [...known, ...subjects.map((subject) => ({ issuer: self, subject }))]
    const { out } = resolveExpelledPeers(next, self)
    return this.names([...resolveExpelledPeers(known, self).out].filter((peer) => !out.has(peer)))
  }

  private names(peers: readonly PeerId[]): NodeId[] {
    return peers.map((peer) => this.init.registry.nameOf(peer))
  }

  /** The nodes that should learn of the expulsion, online or not. */
  private others(subjects: readonly PeerId[]): readonly MemberView[] {
    const { membership, orders } = this.init.node
    return membership
      .members()
      .filter(({ self, peer }) => !self && !subjects.includes(peer) && !orders.adminState(peer).isRetired)
  }

  /**
   * The tasks, invites, leases and orders that the expulsion affects. Must be called before the expulsion, which ends tasks and
   * invites at once.
   */
  private effectsOf(
    subjects: readonly PeerId[],
  ): Pick<ExpulsionView, 'tasks' | 'invites' | 'leasesEndInMs' | 'orders' | 'returning'> {
    const { node, config, identity } = this.init
    const spans = node.authority.machine
      .leases()
      .filter(({ holder }) => subjects.includes(holder))
      .map(({ ttlMs }) => expirySpanMs(ttlMs, config.driftRatio))
    const others = subjects.filter((peer) => peer !== identity.peerId)
    return {
      tasks: others.reduce((sum, peer) => sum + node.worker.runningFor(peer).length, 0),
      invites: node.expulsions.openInvites().length,
      leasesEndInMs: Math.ceil(Math.max(0, ...spans)),
      orders: node.orders
        .list()
        .filter(({ says }) => says.field !== 'expel' && says.on)
        .filter(({ says }) => subjects.includes(says.issuer) && !subjects.includes(says.subject))
        .map(({ says }) => ({ node: this.init.registry.nameOf(says.subject), field: says.field })),
      returning: this.returning(subjects),
    }
  }

  /**
   * Checks whether other nodes accept the expulsion. They ignore this machine if it was itself expelled, which it may not know.
   * `repeatOn` then names an admin on which to repeat the command.
   */
  private reach(
    subjects: readonly PeerId[],
    others: readonly MemberView[],
    hasConfirmed: (member: MemberView) => boolean,
  ): Pick<ExpulsionView, 'isHeard' | 'repeatOn'> {
    const { node, registry } = this.init
    const known = node.orders.expulsions()
    const isOpen = (more: readonly Expulsion[]): boolean => {
      const { undecided } = resolveExpelledPeers([...known, ...more])
      return subjects.some((peer) => undecided.has(peer))
    }
    if (others.length === 0 || (others.some(hasConfirmed) && !isOpen([])))
      return { isHeard: true, repeatOn: undefined }
    const [judge] = others
      .filter(({ peer }) => registry.isAdmin(peer))
      .filter(({ peer }) => !isOpen(subjects.map((subject) => ({ issuer: peer, subject }))))
      .sort((one, other) => (other.lastSeen ?? 0) - (one.lastSeen ?? 0))
    return { isHeard: false, repeatOn: judge?.nodeId }
  }

  private async handOverBeforeLeaving(subjects: readonly PeerId[], isForced: boolean): Promise<void> {
    const { node, identity } = this.init
    const self = identity.peerId
    if (subjects.length > 1)
      throw invalidInput(
        'nodes',
        this.names(subjects).join(' '),
        'other machines; `populi leave` takes this one out of the mesh',
      )
    const returning = this.returning(subjects)
    if (returning.length > 0) throw new CodedError('order.sole_expulsion', { nodes: returning.join(' ') })
    const others = this.others(subjects)
    if (others.length === 0 || !this.voters().includes(self)) return
    const { isRetired } = node.orders.adminState(self)
    const hasHeir = others.some(({ status, peer }) => status === 'alive' && this.init.registry.isAdmin(peer))
    if (hasHeir) await this.handVoteOver(self)
    if (isForced || !this.voters().includes(self) || this.votesWithout(subjects).votes === 'enough') return
    if (hasHeir && !isRetired)
      await node.orders.give({ subject: self, field: 'retire', on: false, reason: undefined })
    throw new CodedError('leave.vote_needed', { node: this.init.registry.nameOf(self) })
  }

  private async handVoteOver(self: PeerId): Promise<void> {
    const { node, scheduler, clock } = this.init
    // Retire this node before leaving. The leader replaces a retired voter at once, and its vote still counts toward the quorum for that change.
    await node.orders.give({ subject: self, field: 'retire', on: true, reason: undefined })
    const until = clock.now() + REPLACE_MS
    while (this.voters().includes(self) && clock.now() < until) await sleep(scheduler, POLL_MS)
  }

  private voters(): readonly PeerId[] {
    return this.init.node.core.status.committedConfiguration.voters
  }

  /** Whether a quorum remains without `subjects`. A node that follows no log knows no voters, and assumes that a quorum remains. */
  private votesWithout(subjects: readonly PeerId[]): Pick<ExpulsionView, 'votes' | 'missingVoters'> {
    const { node, identity } = this.init
    const voters = this.voters()
    const others = voters.filter((peer) => !subjects.includes(peer) && !node.orders.isOut(peer))
    const missing = others.filter((peer) => peer !== identity.peerId && !node.membership.isReachable(peer))
    const isEnough = voters.length === 0 || 2 * (others.length - missing.length) > voters.length
    return {
      votes: isEnough ? 'enough' : 'stopped',
      missingVoters: this.names(missing),
    }
  }
}

const namesOf = (members: readonly MemberView[]): readonly NodeId[] => members.map(({ nodeId }) => nodeId)
