import { type Clock, LIMITS } from '../../../base/index.ts'

/** The addresses of the legacy clients that have recently used this node, for `populi depends`. */
export class RecentClients {
  private readonly clock: Pick<Clock, 'now'>
  /** The time of each client address's last request, least recent first. */
  private readonly heardAt = new Map<string, number>()

  constructor(clock: Pick<Clock, 'now'>) {
    this.clock = clock
  }

  heard(address: string): void {
    this.heardAt.delete(address)
    this.heardAt.set(address, this.clock.now())
    const [oldest = ''] = this.heardAt.keys()
    if (this.heardAt.size > LIMITS.fleetClientsMax) this.heardAt.delete(oldest)
  }

  readonly list = (): readonly string[] =>
    [...this.heardAt].flatMap(([address, at]) =>
      this.clock.now() - at < LIMITS.fleetClientSilentMsMax ? address.replace(/^::ffff:/, '') : [],
    )
}
