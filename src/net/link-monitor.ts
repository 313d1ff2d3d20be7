/**
 * Closes idle connections, so that a node in a mesh of hundreds holds only a few.
 *
 * Both sides apply the rule without coordination. A node keeps connections to its neighbours and to wanted peers, and any connection that
 * recently carried a message of our protocols in either direction, which both sides see alike. A node probes its neighbours more often
 * than the idle timeout, so the other side keeps those connections as well. If one side closes a connection that the other still needs,
 * the other dials again.
 *
 * The number of connections to peers that are neither neighbours nor wanted is also limited. Beyond the limit, the least recently used
 * one is closed. Rejected: refusing new connections, because idle ones could then block them.
 */
import type { PeerId } from '../base/index.ts'
import type { Link } from './link.ts'
import type { LinkTable } from './link-table.ts'
import type { NetSettings } from './settings.ts'

/** How many times links are checked per idle timeout. With 4, an idle connection closes at most a quarter of the timeout late. */
const POLLS = 4

interface LinkMonitorInit {
  readonly links: LinkTable
  readonly settings: NetSettings
  readonly keeps: (peer: PeerId) => boolean
}

export class IdleLinkCloser {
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

  /** Called after a link is added. Closes the longest-idle spare link if there are too many. */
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

  /** The links that may be closed, oldest first: those to peers that are not neighbours and were not requested on demand. */
  private spare(): Link[] {
    return this.init.links.connected().filter(({ peer }) => !this.init.keeps(peer))
  }
}
