/** The machines with the role worker that get this machine's secrets without being named (ADR 0086). */

import type { PeerId } from '../../../base/index.ts'
import { type Host, loadTrustedWorkers, saveTrustedWorkers } from '../../../node/index.ts'
import { SerialQueue } from '../../../os/index.ts'
import type { GuestsView } from '../spec.ts'

export class WorkerTrust {
  trusted: readonly PeerId[]
  private readonly host: Host
  private readonly saves = new SerialQueue()

  constructor(host: Host) {
    this.host = host
    this.trusted = loadTrustedWorkers(host.stores.meta, host.logger)
  }

  list(): GuestsView['workers'] {
    const { registry, node } = this.host
    if (node.rights.role === 'worker') return []
    return registry
      .list()
      .filter(({ peer }) => registry.roleOf(peer) === 'worker')
      .map(({ peer }) => ({ nodeId: registry.nameOf(peer), isTrusted: this.trusted.includes(peer) }))
  }

  /** @throws CodedError `store.write_failed` */
  async set(peer: PeerId, isTrusted: boolean): Promise<void> {
    const { registry, stores } = this.host
    await this.saves.run(async () => {
      const others = this.trusted.filter((other) => other !== peer && registry.isAdmitted(other))
      const trusted = isTrusted ? [...others, peer] : others
      await saveTrustedWorkers(stores.meta, trusted)
      this.trusted = trusted
    })
  }
}
