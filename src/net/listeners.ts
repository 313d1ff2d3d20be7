/**
 * Adds and removes listen addresses at runtime. libp2p reads its configured addresses only once, but an overlay network can come up later
 * or change its address. So this class uses libp2p's transport manager, which can listen at any time.
 */
import type { Listener } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { assert } from '../base/index.ts'
import { parseListenAddress } from './addresses.ts'
import { toNetworkStartError } from './start-failure.ts'

/** The part of libp2p's transport manager that is used here. */
interface Transports {
  listen(addresses: Multiaddr[]): Promise<void>
  getListeners(): Listener[]
}

export class DynamicListeners {
  private readonly transports: Transports
  private readonly open = new Map<string, Listener>()

  constructor({ transportManager }: { readonly transportManager: Transports }) {
    this.transports = transportManager
  }

  /**
   * @param address a TCP multiaddr on which the host does not listen yet.
   * @throws CodedError `net.port_in_use`; `net.address_absent` when no interface has the address; `input.invalid`
   */
  async add(address: string): Promise<void> {
    assert(!this.open.has(address), 'the host listens once on each address')
    const before = new Set(this.transports.getListeners())
    const added = (): Listener | undefined => this.transports.getListeners().find((one) => !before.has(one))
    try {
      await this.transports.listen([parseListenAddress(address, 'listen address')])
    } catch (thrown) {
      // Emit `close` on the failed listener, because libp2p's transport manager would otherwise keep it.
      added()?.dispatchEvent(new Event('close'))
      throw toNetworkStartError(thrown)
    }
    const listener = added()
    if (listener !== undefined) this.open.set(address, listener)
  }

  /** Stops listening on `address`, and closes the connections that were accepted there. */
  async remove(address: string): Promise<void> {
    const listener = this.open.get(address)
    this.open.delete(address)
    await listener?.close()
  }
}
