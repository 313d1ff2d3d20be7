/**
 * Moves connections to nearer paths. Two machines of a household may have met over a VPN, or over the internet while the
 * VPN was away. When a nearer address is known, it is dialled while the connection works, and a new connection takes
 * over (`link-table.ts`). Both sides do this, so it is enough when one can reach the other.
 *
 * Every address is better than a connection that has become silent, which a firewall or a router may have cut. That
 * connection is not closed first, because it works again by itself after a short outage.
 *
 * An address that does not answer is tried less and less often. A change of the addresses at either end starts over.
 */
import type { BootMs, Clock, Logger, PeerId, Random } from '../base/index.ts'
import { reasonOf } from './failure.ts'
import type { Link } from './link.ts'
import { isLost } from './nearness.ts'

/** A new connection may still be one of several, of which one is chosen. */
const FIRST_LOOK_MS = 5000
/** Within this time after a suspicion, a busy peer has answered, and a router has reconnected. */
const SILENT_MS = 7000
const PAUSE_MS_MIN = 15_000
const PAUSE_MS_MAX = 3_600_000

interface NearerPathsInit {
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly links: () => readonly Link[]
  readonly addressesOf: (peer: PeerId) => readonly string[]
  /** Byte streams end with their connection, so it is not replaced for a better one. */
  readonly isBusy: (link: Link) => boolean
  readonly rankOfLink: (link: Link) => number
  readonly rankOfAddress: (address: string) => number
  /** Resolves when there is a further connection to the peer. */
  readonly dial: (addresses: readonly string[]) => Promise<void>
}

interface Tries {
  count: number
  nextAt: BootMs
}

export class NearerPaths {
  private readonly init: NearerPathsInit
  private tries = new WeakMap<Link, Tries>()
  private readonly dialling = new Set<PeerId>()

  constructor(init: NearerPathsInit) {
    this.init = init
  }

  /** The addresses of this machine have changed. */
  startOver(): void {
    this.tries = new WeakMap()
    for (const link of this.init.links()) this.tries.set(link, { count: 0, nextAt: this.init.clock.now() })
  }

  /** The peer is suspected. Unless a message arrives soon, all its addresses are dialled. */
  doubt(link: Link | undefined): void {
    if (link === undefined || link.isSilent) return
    link.isSilent = true
    this.tries.set(link, { count: 0, nextAt: (this.init.clock.now() + SILENT_MS) as BootMs })
  }

  /** Called every few seconds. */
  look(): void {
    const now = this.init.clock.now()
    for (const link of this.init.links()) {
      const tries = this.tries.get(link) ?? { count: 0, nextAt: (now + FIRST_LOOK_MS) as BootMs }
      this.tries.set(link, tries)
      if (now >= tries.nextAt && !this.dialling.has(link.peer)) void this.improve(link, tries)
    }
  }

  private async improve(link: Link, tries: Tries): Promise<void> {
    const { init } = this
    const rank = init.rankOfLink(link)
    if (!isLost(rank) && init.isBusy(link)) return
    const pauseMs = Math.min(PAUSE_MS_MIN * 2 ** tries.count, PAUSE_MS_MAX)
    tries.count += 1
    tries.nextAt = (init.clock.now() + pauseMs * (1 + init.random.float() / 4)) as BootMs
    const { peer } = link
    const nearer = init
      .addressesOf(peer)
      .filter((address) => link.isSilent || init.rankOfAddress(address) < rank)
    if (nearer.length === 0) return
    this.dialling.add(peer)
    try {
      await init.dial(nearer)
      init.logger.info({ peer }, 'a better path to a peer was found')
    } catch (failure) {
      init.logger.debug({ peer, reason: reasonOf(failure) }, 'no better path to a peer')
    } finally {
      this.dialling.delete(peer)
    }
  }
}
