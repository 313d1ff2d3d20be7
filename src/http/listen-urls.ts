import { isIPv6 } from 'node:net'
import { isLoopback, isWildcardAddress } from '../base/values/index.ts'

/**
 * Lists the URLs of a server listening on `host`, best first. A wildcard host (`0.0.0.0`, `::`) expands to `own`, this machine's
 * addresses. Any other host must be loopback or still be in `own`.
 */
export function listServerUrls(
  scheme: 'http' | 'https',
  host: string,
  port: number,
  own: readonly string[],
): readonly string[] {
  const hosts = isWildcardAddress(host)
    ? own.filter((address) => host === '::' || !isIPv6(address))
    : [host].filter((address) => isLoopback(address) || own.includes(address))
  return hosts.map((address) => `${scheme}://${isIPv6(address) ? `[${address}]` : address}:${port}`)
}
