/**
 * Dials a peer at all its addresses in parallel. libp2p tries them one after another, so an address that swallows
 * packets, such as the LAN address of a machine that is elsewhere, would delay the good one. So libp2p is given only
 * the first address, and the transport below it tries the others as well.
 */
import type { Libp2p } from '@libp2p/interface'
import { type TCPOptions, tcp } from '@libp2p/tcp'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { trySideBySide } from '../base/index.ts'
import { nearestFirst } from './nearness.ts'
import type { NetSettings } from './settings.ts'

type TransportFactory = ReturnType<typeof tcp>
type Timeouts = Pick<NetSettings, 'addressDialTimeoutMs' | 'handshakeTimeoutMs'>

export class Dialler {
  private readonly timeouts: Timeouts
  /** All addresses of the peers that are being dialled, by the one address that libp2p knows. */
  private readonly addresses = new Map<string, readonly Multiaddr[]>()

  constructor(timeouts: Timeouts) {
    this.timeouts = timeouts
  }

  /**
   * @param texts addresses of one peer, each with the peer's id at its end.
   * @param isFurther makes a connection even if there is one.
   */
  async dial(
    host: Pick<Libp2p, 'dial'>,
    texts: readonly string[],
    signal: AbortSignal,
    isFurther = false,
  ): Promise<void> {
    const addresses = texts.map((text) => ({ multiaddr: multiaddr(text) })).sort(nearestFirst)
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
      const dial = transport.dial.bind(transport)
      transport.dial = (given, init) =>
        trySideBySide(
          this.addresses.get(given.toString()) ?? [given],
          async (address, signal, answers) => {
            // A socket is destroyed whenever the signal that it was opened with aborts, even later. So the timer is
            // cleared after the dial.
            const timeout = new AbortController()
            let timer = setTimeout(() => timeout.abort(), this.timeouts.addressDialTimeoutMs)
            let isReached = false
            try {
              return await dial(address, {
                ...init,
                signal: AbortSignal.any([signal, timeout.signal]),
                // The first event from above TCP shows that this address was reached. No further address is tried then,
                // because the addresses are in order of preference.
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
}
