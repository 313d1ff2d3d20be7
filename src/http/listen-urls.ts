import { isIPv6 } from 'node:net'
import { isLoopback, isWildcard } from '../base/values/index.ts'

/**
 * URLs under which a server that listens on `host` can be reached, the best first. For an unspecified host (`0.0.0.0`,
 * `::`) there is one for each of `own`, the addresses of this machine. An address that the machine does not have any
 * more has no URL.
 */
export function listServerUrls(
  scheme: 'http' | 'https',
  host: string,
  port: number,
  own: readonly string[],
): readonly string[] {
  const hosts = isWildcard(host)
    ? own.filter((address) => host === '::' || !isIPv6(address))
    : [host].filter((address) => isLoopback(address) || own.includes(address))
  return hosts.map((address) => `${scheme}://${isIPv6(address) ? `[${address}]` : address}:${port}`)
}
