import type { MulticastDns } from 'multicast-dns'
import type { Logger } from '../base/index.ts'
import { isMacos } from '../os/index.ts'

/** The bind address. Binding to the mDNS group receives only link-local multicast, but macOS cannot send from such a socket. */
const BOUND = isMacos() ? '0.0.0.0' : '224.0.0.251'

/**
 * Opens one mDNS socket per local address, because `multicast-dns` sends on a single interface. Do not send before `onOpen`, or packets
 * leave through the wrong interface. A socket that fails does not affect the others.
 * @returns a function that closes all the sockets.
 */
export async function openMdnsSockets(
  addresses: readonly string[],
  onOpen: (socket: MulticastDns, address: string) => void,
  logger: Logger,
): Promise<() => void> {
  if (addresses.length === 0) return () => undefined
  // Loaded lazily, because most runs never need the package.
  const { default: create } = await import('multicast-dns')
  const sockets = addresses.map((address) => {
    const socket = create({ interface: address, bind: BOUND })
    const report = (error: Error): void => logger.warn({ address, err: error }, 'multicast DNS does not work')
    return socket
      .on('error', report)
      .on('warning', report)
      .on('networkInterface', () => onOpen(socket, address))
  })
  return () => {
    for (const socket of sockets) socket.destroy()
  }
}

/** The DNS name under which the instances of a service are listed. */
export const serviceDomainOf = (type: string): string => `${type}.local`
