/** Polls for changes to this node's addresses, such as when an interface comes up or a laptop changes networks. libp2p emits no event for them. */
import type { NetworkCounters } from './counters.ts'

interface AddressWatchInit {
  readonly everyMs: number
  readonly counters: NetworkCounters
  readonly addresses: () => readonly string[]
  readonly onChanged: () => void
  /** Called at every poll, after `onChanged`. */
  readonly onPolled: () => void
}

export class AddressWatch {
  private readonly init: AddressWatchInit
  private known = ''
  private timer: NodeJS.Timeout | undefined

  constructor(init: AddressWatchInit) {
    this.init = init
  }

  start(): void {
    this.known = this.init.addresses().join()
    this.timer = setInterval(() => this.poll(), this.init.everyMs)
  }

  stop(): void {
    clearInterval(this.timer)
  }

  private poll(): void {
    const addresses = this.init.addresses().join()
    if (addresses !== this.known) {
      this.known = addresses
      this.init.counters.count('addressChanges')
      this.init.onChanged()
    }
    this.init.onPolled()
  }
}
