/** net/proxy: connections through a SOCKS5 proxy, such as that of Tailscale in a container without a network interface. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { CodedError } from '../../base/index.ts'
import { isLoopback } from '../../base/values/index.ts'
import { ownInterfaces } from '../interfaces/index.ts'
import { isOverlayAddress } from '../link-path.ts'

/** The URL of a proxy, or `undefined` for a direct connection. The URL may contain a password. */
export type ProxyUrlOrDirect = string | undefined

const SOCKS_PORT = 1080

/** The ways to reach `host` (direct or by proxy), most promising first. Direct is always included: `ALL_PROXY` is often meant only for the internet. */
export function listProxyRoutes(host: string, proxy: ProxyUrlOrDirect): readonly ProxyUrlOrDirect[] {
  if (proxy === undefined || host === 'localhost' || isLoopback(host)) return [undefined]
  const lacksInterface =
    isOverlayAddress(host) && !ownInterfaces().some(({ addresses }) => addresses.some(isOverlayAddress))
  return lacksInterface ? [proxy, undefined] : [undefined, proxy]
}

/**
 * Connects through a SOCKS5 proxy, which also resolves host names. `signal` has no effect once the connection is made.
 * @throws CodedError `net.proxy_failed`, with the detail `isUnusable` when the proxy failed rather than the destination.
 */
export async function connectThroughProxy(
  proxy: string,
  destination: { readonly host: string; readonly port: number },
  signal: AbortSignal,
): Promise<Socket> {
  const { SocksClient } = await import('socks')
  const url = new URL(proxy)
  const server = { host: url.hostname.replace(/^\[|\]$/g, ''), port: Number(url.port || SOCKS_PORT) }
  const account = { userId: decodeURIComponent(url.username), password: decodeURIComponent(url.password) }
  // The empty listener prevents unhandled `error` events. Callers see a failure as `close`, or add their own listener.
  const socket = connect({ ...server, noDelay: true, keepAlive: true }).on('error', () => undefined)
  const abort = (): void => void socket.destroy()
  signal.addEventListener('abort', abort, { once: true })
  try {
    await once(socket, 'connect', { signal })
    await SocksClient.createConnection({
      command: 'connect',
      proxy: { type: 5, ...server, ...account },
      destination,
      existing_socket: socket,
    })
    return socket
  } catch (thrown) {
    socket.destroy()
    // Keep only the message: the library's error carries its options, which include the password.
    const reason = signal.aborted ? 'no answer in time' : (thrown as Error).message
    const isUnusable = !signal.aborted && !reason.includes('rejected connection')
    throw new CodedError('net.proxy_failed', { proxy: `${url.hostname}:${server.port}`, reason, isUnusable })
  } finally {
    signal.removeEventListener('abort', abort)
  }
}
