/**
 * Dials a peer at all its addresses in parallel. libp2p tries them one after another, so an address that swallows
 * packets, such as the LAN address of a machine that is elsewhere, would delay the good one. So libp2p is given only
 * the first address, and the transport below it tries the others as well.
 */
import type { Socket } from 'node:net'
import type { Libp2p } from '@libp2p/interface'
import { type TCPOptions, tcp } from '@libp2p/tcp'
import { getNetConfig } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { type CodedError, raceStaggered, toCodedError } from '../base/index.ts'
import { compareAddressRanks } from './nearness.ts'
import { connectThroughProxy, listProxyRoutes, type ProxyUrlOrDirect } from './proxy/index.ts'
import type { NetSettings } from './settings.ts'

type TransportFactory = ReturnType<typeof tcp>
type Timeouts = Pick<NetSettings, 'addressDialTimeoutMs' | 'handshakeTimeoutMs'>

/** The private method with which the TCP transport opens its socket. It is patched because no option customises it. */
interface Connecting {
  _connect(address: Multiaddr, options: { signal: AbortSignal; route?: ProxyUrlOrDirect }): Promise<Socket>
}

export class Dialler {
  /** Why the proxy could not be used at the last dial. */
  proxyFault: CodedError | undefined
  private readonly timeouts: Timeouts
  private readonly proxy: ProxyUrlOrDirect
  /** All addresses of each peer being dialled, keyed by the one address that was passed to libp2p. */
  private readonly addresses = new Map<string, readonly Multiaddr[]>()

  constructor(timeouts: Timeouts, proxy?: ProxyUrlOrDirect) {
    this.timeouts = timeouts
    this.proxy = proxy
  }

  /** @param texts addresses of one peer, each ending in its peer id. @param isFurther opens a new connection even if one exists. */
  async dial(
    host: Pick<Libp2p, 'dial'>,
    texts: readonly string[],
    signal: AbortSignal,
    isFurther = false,
  ): Promise<void> {
    const addresses = texts.map((text) => ({ multiaddr: multiaddr(text) })).sort(compareAddressRanks)
    const all = addresses.map((address) => address.multiaddr)
    const [first] = all
    if (first === undefined) return
    this.addresses.set(first.toString(), all)
    try {
      await host.dial(first, { signal, force: isFurther })
    } finally {
      this.addresses.delete(first.toString())
    }
  }

  transport(options: TCPOptions): TransportFactory {
    return (components) => {
      const transport = tcp(options)(components)
      this.addProxying(transport as unknown as Connecting)
      const dial = transport.dial.bind(transport)
      transport.dial = (given, init) =>
        raceStaggered(
          (this.addresses.get(given.toString()) ?? [given]).flatMap((address) =>
            listProxyRoutes(getNetConfig(address).host, this.proxy).map((route) => ({ address, route })),
          ),
          async ({ address, ...proxied }, signal, answers) => {
            // Use a timer that can be cleared after the dial: aborting the signal destroys the socket even once it is connected.
            const timeout = new AbortController()
            let timer = setTimeout(() => timeout.abort(), this.timeouts.addressDialTimeoutMs)
            let isReached = false
            try {
              return await dial(address, {
                ...init,
                ...proxied,
                signal: AbortSignal.any([signal, timeout.signal]),
                // The first upgrader event means that TCP has connected. Start no more attempts, because the remaining addresses are less preferred.
                onProgress: ({ type }) => {
                  if (isReached || !type.startsWith('upgrader:')) return
                  isReached = true
                  answers()
                  clearTimeout(timer)
                  timer = setTimeout(() => timeout.abort(), this.timeouts.handshakeTimeoutMs)
                },
              })
            } finally {
              clearTimeout(timer)
            }
          },
          init.signal,
        )
      return transport
    }
  }

  private addProxying(transport: Connecting): void {
    const direct = transport._connect.bind(transport)
    transport._connect = async (address, { route, ...options }) => {
      if (route === undefined) return direct(address, options)
      const { host, port = 0 } = getNetConfig(address)
      try {
        const socket = await connectThroughProxy(route, { host, port }, options.signal)
        this.proxyFault = undefined
        return socket
      } catch (thrown) {
        const error = toCodedError(thrown)
        this.proxyFault = error.details['isUnusable'] === true ? error : undefined
        throw error
      }
    }
  }
}
