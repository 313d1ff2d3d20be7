/**
 * Keeps the node listening on the interfaces, or the single address, that its owner has allowed. These may be missing at startup: an
 * overlay network can come up later or change its address (ADR 0052).
 *
 * When an address disappears, its listener stays open for a while, because a network that reconnects usually gets the same address back
 * and its connections then survive. The address is not announced meanwhile (`dropStaleAddresses`).
 */

import { CodedError, type Logger, toCodedError } from '../base/index.ts'
import { isLoopback, isWildcardAddress } from '../base/values/index.ts'
import { type OwnInterface, ownInterfaces } from '../net/interfaces/index.ts'
import { SerialQueue } from '../os/index.ts'
import type { NodeConfig } from './config/index.ts'
import type { Scheduler, StopTimer } from './transport/ports.ts'

/** A server that can listen on several addresses of this machine. */
export interface AddressListener {
  /** @throws CodedError `net.address_absent` */
  open(host: string): Promise<void>
  close(host: string): void | Promise<void>
  /** The listener stays open on loopback while the `mesh` switch is off. */
  readonly isForThisMachineToo?: boolean
  /** This listener accepts connections from other nodes. */
  readonly isForPeers?: boolean
}

/** Reports whether the owner has disconnected this machine from the mesh, by turning off the `mesh` switch or declaring an absence. */
export interface MeshIsolationStatus {
  isCut(): boolean
  warnings(): readonly CodedError[]
}

interface ListeningInit {
  readonly config: Pick<NodeConfig, 'peerOn' | 'peerHost' | 'facadeHost'>
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly isolation?: MeshIsolationStatus
  readonly interfaces?: () => readonly OwnInterface[]
}

/** The longest delay between an address change and the opening or closing of listeners. */
const POLL_MS = 2000
/** How long a listener stays open after its address disappears. Longer than a router or tunnel needs to reconnect. */
const KEPT_MS = 30_000

export class ListenerManager {
  private readonly init: ListeningInit
  private readonly listeners: {
    readonly listener: AddressListener
    readonly open: Set<string>
    readonly host: string
    readonly always: readonly string[]
  }[] = []
  /** The addresses of the allowed interfaces, each with the number of polls for which it has been missing. */
  private readonly missedPolls = new Map<string, number>()
  /** Listen errors by address. An address that the machine does not currently have is not counted as an error. */
  private readonly failures = new Map<string, CodedError>()
  private readonly watchers: ((hosts: readonly string[]) => void)[] = []
  private stopPolling: StopTimer = () => undefined
  private readonly polls = new SerialQueue()

  constructor(init: ListeningInit) {
    this.init = init
  }

  /**
   * Opens the listener on all allowed addresses, and follows their changes.
   * @param host the address to use when the owner has allowed no interfaces.
   * @param always addresses that need no permission.
   * @throws CodedError when listening fails for a reason other than a missing address.
   */
  async add(
    listener: AddressListener,
    { host, always = [] }: { host: string; always?: readonly string[] },
  ): Promise<void> {
    const added = { listener, open: new Set<string>(), host, always }
    this.observe()
    await this.follow(added)
    const [failure] = this.failures.values()
    if (failure !== undefined) throw failure
    this.listeners.push(added)
  }

  /** Calls `watcher` with the addresses on which other nodes may connect, whenever these change. */
  onPeerHosts(watcher: (hosts: readonly string[]) => void): void {
    this.watchers.push(watcher)
  }

  start(): void {
    this.stopPolling = this.init.scheduler.every(POLL_MS, () => void this.pollNow())
  }

  pollNow(): Promise<void> {
    return this.polls.run(() => this.poll())
  }

  async stop(): Promise<void> {
    this.stopPolling()
    await this.polls.settled
  }

  /** Warnings about addresses on which the node fails to listen, and about switches that block other machines. */
  warnings(): readonly CodedError[] {
    const { peerOn, peerHost, facadeHost } = this.init.config
    const own = this.interfaces()
    const absent = peerOn
      .filter((name) => !own.some((one) => one.name === name || one.addresses.includes(name)))
      .map((name) => new CodedError('net.interface_absent', { interface: name }))
    const present = new Set(own.flatMap(({ addresses }) => addresses))
    const gone = [...new Set(peerOn.length > 0 ? [] : [peerHost, facadeHost])]
      .filter((host) => !isWildcardAddress(host) && !isLoopback(host) && !present.has(host))
      .map((address) => new CodedError('net.address_absent', { address }))
    return [...absent, ...gone, ...this.failures.values(), ...(this.init.isolation?.warnings() ?? [])]
  }

  private interfaces(): readonly OwnInterface[] {
    return (this.init.interfaces ?? ownInterfaces)()
  }

  private async poll(): Promise<void> {
    this.observe()
    this.failures.clear()
    for (const entry of this.listeners) await this.follow(entry)
  }

  private observe(): void {
    const { peerOn } = this.init.config
    if (peerOn.length === 0) return this.missedPolls.clear()
    for (const [address, polls] of this.missedPolls) {
      if (polls * POLL_MS >= KEPT_MS) this.missedPolls.delete(address)
      else this.missedPolls.set(address, polls + 1)
    }
    const all = this.interfaces()
    // The grace period is only for missing addresses: an existing one is dropped as soon as the owner disallows it.
    for (const address of all.flatMap(({ addresses }) => addresses)) this.missedPolls.delete(address)
    for (const { name, addresses } of all)
      for (const address of addresses)
        if (peerOn.includes(name) || peerOn.includes(address)) this.missedPolls.set(address, 0)
  }

  private async follow({
    listener,
    open,
    host: own,
    always,
  }: (typeof this.listeners)[number]): Promise<void> {
    const allowed = this.init.config.peerOn.length > 0 ? [...always, ...this.missedPolls.keys()] : [own]
    const wanted = new Set(this.init.isolation?.isCut() ? withoutMesh(listener, allowed) : allowed)
    const before = [...open].join()
    for (const host of open) {
      if (wanted.has(host)) continue
      open.delete(host)
      await listener.close(host)
      this.init.logger.info({ address: host }, 'the node has stopped listening on an address')
    }
    for (const host of wanted) {
      if (open.has(host)) continue
      try {
        await listener.open(host)
        open.add(host)
        this.init.logger.info({ address: host }, 'the node listens on an address')
      } catch (thrown) {
        const failure = toCodedError(thrown)
        // A missing address is not a failure: it may just have been removed, and a new IPv6 address is unusable for its first second.
        if (failure.code !== 'net.address_absent') this.failures.set(host, failure)
      }
    }
    if (listener.isForPeers === true && [...open].join() !== before)
      for (const tell of this.watchers) tell([...open])
  }
}

function withoutMesh({ isForThisMachineToo }: AddressListener, hosts: readonly string[]): readonly string[] {
  if (isForThisMachineToo !== true) return []
  return hosts.map((host) => (isWildcardAddress(host) ? '127.0.0.1' : host)).filter(isLoopback)
}
