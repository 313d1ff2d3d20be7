/**
 * Manages one rank of a group (a "seat") on its worker. Holds the command back until the submitter reports that all ranks are ready. Then
 * watches the other ranks, so that the whole group ends together even if the submitter is offline.
 */

import { CodedError, LIMITS, type PeerId, present } from '../../base/index.ts'
import type { PeerConnectionInfo } from '../../net/index.ts'
import {
  type GroupMember,
  type GroupRankInfo,
  type GroupRendezvous,
  type OfferRecord,
  type RankStatusAnswer,
  rankStatusAnswerSchema,
  rankStatusRequestSchema,
  readGroupRankInfo,
  type StopCause,
} from '../../task/index.ts'
import { peerRequest } from '../peers/request.ts'
import type { Rpc } from '../peers/rpc.ts'
import { EXECUTING_ROLES, SUBMITTING_ROLES } from '../roles/role-table.ts'
import type { Scheduler, StopTimer, Transport } from '../transport/ports.ts'

const POLL_MS = 1000
const ANSWER_MS = 5000

export interface GroupRankContext {
  readonly rpc: Rpc
  readonly transport: Transport
  readonly scheduler: Scheduler
}

const ABOUT_SEAT = { input: rankStatusRequestSchema, output: rankStatusAnswerSchema }
/** Sent by the group's submitter to poll or start a rank. */
export const POLL_OR_START_RANK_RPC = peerRequest('group.lead', { roles: SUBMITTING_ROLES, ...ABOUT_SEAT })
/** Sent by the worker of another rank to check this rank's state. */
export const WATCH_RANK_RPC = peerRequest('group.watch', { roles: EXECUTING_ROLES, ...ABOUT_SEAT })

/** @returns `undefined` when the worker does not answer. */
export async function requestRankStatus(
  rpc: Rpc,
  request: typeof POLL_OR_START_RANK_RPC,
  { peer, taskId }: GroupMember,
  meeting?: GroupRendezvous,
): Promise<RankStatusAnswer | undefined> {
  try {
    return await rpc.request(peer, request, { taskId, ...(meeting && { meeting }) }, ANSWER_MS)
  } catch (thrown) {
    if (!(thrown instanceof CodedError)) throw thrown
    return undefined
  }
}

export class WorkerGroupRank {
  readonly submitter: PeerId
  /** The command's environment variables; `undefined` until the group starts. */
  variables: Readonly<Record<string, string>> | undefined
  private readonly context: GroupRankContext
  private readonly membership: GroupRankInfo
  private readonly gpus: number
  private readonly stop: (cause: StopCause) => void
  private readonly stopPolling: StopTimer
  private readonly takenAt: number
  /** The other ranks that have not completed, with the time of their last answer. */
  private readonly others: Map<GroupMember, number>
  private ledAt: number
  private launch: (() => void) | undefined
  private agreedEnd: PeerConnectionInfo['local']

  constructor(context: GroupRankContext, record: OfferRecord, stop: (cause: StopCause) => void) {
    this.context = context
    this.submitter = record.submitter
    this.membership = present(record.work && readGroupRankInfo(record.work), 'the group of a member')
    this.gpus = record.resources?.gpus ?? 0
    this.stop = stop
    this.takenAt = context.scheduler.now()
    this.ledAt = this.takenAt
    const { members, rank } = this.membership
    this.others = new Map(members.toSpliced(rank, 1).map((other) => [other, this.takenAt]))
    this.stopPolling = context.scheduler.every(POLL_MS, () => this.poll())
    this.poll()
  }

  /** Marks the command as ready on this machine, and defers `launch` until `start`. */
  hold(launch: () => void): void {
    this.launch = launch
  }

  /** Stops watching the group. A command that still waits never starts. */
  close(): void {
    this.launch = undefined
    this.stopPolling()
    this.others.clear()
  }

  /** Answers the submitter's poll on whether this rank is ready. @param port a free port on this machine. */
  agree(port: number): RankStatusAnswer {
    const { scheduler, transport } = this.context
    this.ledAt = scheduler.now()
    const links: PeerConnectionInfo[] = []
    for (const { peer, nodeId } of this.others.keys()) {
      const link = transport.linkOf(peer)
      if (link === undefined)
        return this.isLongAgo(this.takenAt) ? unfit(`cannot connect to ${nodeId}`) : { state: 'preparing' }
      if (link.path !== 'lan' && link.path !== 'loopback')
        return unfit(`does not reach ${nodeId} over a local network (the path is "${link.path}")`)
      links.push(link)
    }
    if (this.launch === undefined) return { state: 'preparing' }
    // Prefer a LAN address: two nodes on one machine connect over loopback, which a third machine cannot reach.
    this.agreedEnd = (links.find(({ path }) => path === 'lan') ?? links[0])?.local
    if (this.agreedEnd === undefined) return unfit('cannot tell which network interface leads to the others')
    return { state: 'agreed', meeting: { address: this.agreedEnd.address, port } }
  }

  start({ address, port }: GroupRendezvous): void {
    const { launch, agreedEnd, membership, gpus } = this
    if (launch === undefined || agreedEnd === undefined) return
    this.launch = undefined
    for (const other of this.others.keys()) this.others.set(other, this.context.scheduler.now())
    this.variables = {
      POPULI_MACHINES: String(membership.members.length),
      POPULI_RANK: String(membership.rank),
      POPULI_HEAD: address,
      POPULI_PORT: String(port),
      PET_NNODES: String(membership.members.length),
      PET_NODE_RANK: String(membership.rank),
      PET_NPROC_PER_NODE: String(Math.max(1, gpus)),
      PET_MASTER_ADDR: address,
      PET_MASTER_PORT: String(port),
      // Without the equals sign, NCCL takes `eth1` as a prefix that also matches `eth10`.
      NCCL_SOCKET_IFNAME: `=${agreedEnd.interfaceName}`,
      GLOO_SOCKET_IFNAME: agreedEnd.interfaceName,
    }
    launch()
  }

  private poll(): void {
    for (const { peer } of this.others.keys()) this.context.transport.want(peer, ANSWER_MS)
    if (this.variables !== undefined) for (const other of this.others.keys()) void this.watch(other)
    else if (this.isLongAgo(this.ledAt)) this.stop('submitter-lost')
  }

  private async watch(other: GroupMember): Promise<void> {
    const { rpc, scheduler } = this.context
    const answer = await requestRankStatus(rpc, WATCH_RANK_RPC, other)
    const heardAt = this.others.get(other)
    if (heardAt === undefined) return
    if (answer?.state === 'absent') this.stop('member-ended')
    else if (answer?.state === 'completed') this.others.delete(other)
    else if (answer !== undefined) this.others.set(other, scheduler.now())
    else if (this.isLongAgo(heardAt)) this.stop('member-silent')
  }

  private isLongAgo(at: number): boolean {
    return this.context.scheduler.now() - at >= LIMITS.groupSilenceMsMax
  }
}

const unfit = (why: string): RankStatusAnswer => ({ state: 'unfit', why })
