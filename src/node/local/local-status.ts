/** The control calls that report the state of this node and of the mesh. */

import type { Clock, CodedError, NodeId, PeerId, ScopeId } from '../../base/index.ts'
import type { NodeConfig } from '../config/index.ts'
import type { LeaseView } from '../control/views/lease-view.ts'
import type { AuthorityView, BannerView, NodeView, StatusView } from '../control/views/node-view.ts'
import type { OrderView } from '../control/views/order-view.ts'
import type { DeviceWatch } from '../devices/device-watch.ts'
import { gpusOfMesh } from '../devices/gpu-views.ts'
import type { Gpus } from '../devices/gpus.ts'
import { withheldView } from '../devices/withheld-devices.ts'
import { orderView } from '../members/order-views.ts'
import type { RosterBook } from '../members/roster-book.ts'
import type { MeshNode } from '../mesh/mesh-node.ts'
import { bannersOf } from './banners.ts'
import {
  authorityView,
  clocksApart,
  countMembers,
  distantAuthorityView,
  endWarnings,
  leaseViews,
  legacyNodeViews,
  nodeView,
  remoteExecuteView,
} from './views.ts'
import { warningsOf } from './warnings.ts'

/** Longer than an election, and short enough for a person who waits. */
export const VIEW_DEADLINE_MS = 2000

export interface LocalStatusInit {
  readonly devices: Pick<DeviceWatch, 'withheld'>
  readonly gpus: Pick<Gpus, 'facts'>
  /** When a machine was last seen before this node started. */
  readonly seenBefore: (node: NodeId) => number | undefined
  readonly node: MeshNode
  readonly book: RosterBook
  readonly config: NodeConfig
  readonly clock: Clock
  readonly self: { readonly peerId: PeerId; readonly nodeId: NodeId; readonly scopeId: ScopeId }
  readonly version: string
  readonly dataDir: string
  readonly listening: { warnings(): readonly CodedError[] }
  readonly facadeUrls: () => readonly string[]
  readonly peerAddresses: () => readonly string[]
}

export class LocalStatus<Init extends LocalStatusInit> {
  protected readonly init: Init
  private readonly startedAt: number

  constructor(init: Init) {
    this.init = init
    this.startedAt = init.clock.now()
  }

  async status(deadlineMs = VIEW_DEADLINE_MS): Promise<StatusView> {
    const { node, config, clock, self, version, dataDir } = this.init
    const { nodeId, peerId, scopeId } = self
    const authority = await this.authority(deadlineMs)
    const warnings = [
      ...endWarnings(this.init),
      ...warningsOf(node, this.init.listening).map(({ text }) => text),
      ...node.hooks.all('warnings').flatMap((more) => more()),
    ]
    return {
      nodeId,
      peerId,
      scopeId,
      ...{ version, pid: process.pid, dataDir, role: node.rights.role },
      upMs: Math.round(clock.now() - this.startedAt),
      facadeUrls: this.init.facadeUrls(),
      peerAddresses: this.init.peerAddresses(),
      labels: this.init.config.labels,
      authority,
      members: countMembers(node.membership.members()),
      unfinishedTasks: node.submitter.unfinished().length,
      runningHere: node.worker.running,
      remoteExecute: remoteExecuteView(config),
      gpusWithheld: this.init.devices.withheld().map(withheldView),
      ...clocksApart(node),
      warnings,
      problems: this.problems({ authority, warnings }),
    }
  }

  async nodes(): Promise<readonly NodeView[]> {
    return this.nodesUnder(await this.authority(VIEW_DEADLINE_MS))
  }

  orders(): readonly OrderView[] {
    const { orders } = this.init.node
    return orders
      .list()
      .map(({ says }) => orderView({ says: orders.says(says.subject, says.field) ?? says }, this.nameOf))
  }

  private problems(status: Pick<StatusView, 'authority' | 'warnings'>): readonly BannerView[] {
    const { node, gpus, clock } = this.init
    const gpusOf = new Map(
      gpusOfMesh(node.membership.members(), gpus.facts).map((one) => [one.nodeId, one.gpus]),
    )
    const machines = this.nodesUnder(status.authority).map((one) => ({
      ...one,
      gpus: gpusOf.get(one.nodeId) ?? [],
    }))
    return [
      ...bannersOf({ now: clock.wall(), status, orders: this.orders(), machines }),
      ...node.hooks.all('problems').flatMap((more) => more()),
    ]
  }

  private nodesUnder(authority: AuthorityView): readonly NodeView[] {
    const { node, clock, book } = this.init
    const { standing } = node.orders
    const linkOf = (peer: PeerId) => node.links.linkOf(peer)
    const diskOf = (peer: PeerId) => node.disks.stateOf(peer)
    const updateOf = (peer: PeerId) => node.features.updateOf(peer)
    const losesLong = (peer: PeerId) => node.hooks.all('losesLongMessagesTo').some((loses) => loses(peer))
    const views = { linkOf, losesLong, standing, clocks: node.wallClocks, diskOf, updateOf, book }
    const mesh = { now: clock.now(), authority, runningHere: node.worker.running, ...views }
    const machines = node.membership.members().map((member) => {
      const view = nodeView(member, mesh)
      const seenUnixMs = view.lastSeenAgoMs === undefined ? this.init.seenBefore(view.nodeId) : undefined
      return seenUnixMs === undefined
        ? view
        : { ...view, lastSeenAgoMs: Math.max(0, clock.wall() - seenUnixMs) }
    })
    return [...machines, ...legacyNodeViews(node, machines, standing)]
  }

  async leases(): Promise<readonly LeaseView[]> {
    return leaseViews(await this.init.node.client.view(VIEW_DEADLINE_MS), this.nameOf)
  }

  /** A node that waits to be taken back has no vote, whatever the configuration says. */
  private async authority(deadlineMs: number): Promise<AuthorityView> {
    const view = await this.configuredAuthority(deadlineMs)
    const barred = new Set(this.init.node.disks.barred().map((peer) => this.nameOf(peer)))
    return { ...view, voters: view.voters.filter((name) => !barred.has(name)) }
  }

  private async configuredAuthority(deadlineMs: number): Promise<AuthorityView> {
    const { core, authority, autopilot, client } = this.init.node
    const { status } = core
    const { voters, learners } = status.configuration
    const isMember = [...voters, ...learners].includes(status.self)
    if (status.role === 'leader')
      return authorityView(status, authority.machine.appliedIndex, autopilot.advice, this.nameOf)
    if (isMember && status.leader === undefined)
      return authorityView(status, authority.machine.appliedIndex, undefined, this.nameOf)
    const view = await client.view(deadlineMs).catch(() => undefined)
    if (isMember) return authorityView(status, authority.machine.appliedIndex, view?.advice, this.nameOf)
    return distantAuthorityView(view, this.nameOf)
  }

  protected readonly nameOf = (peer: PeerId): NodeId | undefined => this.init.node.orders.nameOf(peer)
}
