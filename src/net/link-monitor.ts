/**
 * Closes unused connections, so that a node among hundreds has only a few.
 *
 * Both sides can apply the rule without talking about it. A side keeps a connection to a neighbour, to a peer that it
 * wants, and any connection that recently carried a message of our protocols in either direction, which both sides see
 * alike. A node probes its neighbours more often than that, so the other side keeps those connections as well. If one
 * side closes a connection that the other still needs, the other dials again.
 *
 * The number of connections that this node does not keep itself is also limited. Beyond the limit the one that was
 * unused longest is closed. Rejected: refusing new connections, because idle ones could then block them.
 */
import type { PeerId } from '../base/index.ts'
import type { Link } from './link.ts'
import type { LinkTable } from './link-table.ts'
import type { NetSettings } from './settings.ts'

/** A use is noticed at the next check, so a connection is closed at most a quarter of the time late. */
const POLLS = 4

interface LinkMonitorInit {
  readonly links: LinkTable
  readonly settings: NetSettings
  readonly keeps: (peer: PeerId) => boolean
}

export class LinkMonitor {
  private readonly init: LinkMonitorInit
  private timer: NodeJS.Timeout | undefined

  constructor(init: LinkMonitorInit) {
    this.init = init
  }

  start(): void {
    this.timer = setInterval(() => this.poll(), this.init.settings.idleCloseMs / POLLS)
  }

  stop(): void {
    clearInterval(this.timer)
  }

  /** Called after a new link; closes an unused one if there are too many. */
  makeSpace(): void {
    const { links, settings } = this.init
    const spare = this.spare()
    if (spare.length <= settings.spareLinksMax) return
    const [longestUnused] = spare.sort((a, b) => b.idlePolls - a.idlePolls)
    if (longestUnused !== undefined) links.retire(longestUnused, 'linksEvicted')
  }

  private poll(): void {
    for (const link of this.spare()) {
      link.idlePolls += 1
      if (link.idlePolls > POLLS) this.init.links.retire(link, 'linksIdledOut')
    }
  }

  /** Links that this side does not keep, the oldest first. */
  private spare(): Link[] {
    return this.init.links.connected().filter(({ peer }) => !this.init.keeps(peer))
  }
}
