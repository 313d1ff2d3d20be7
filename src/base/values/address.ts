/** Reads addresses such as `192.168.1.5`, `localhost`, `[::1]` and `nas.lan:9846`. */
import { z } from 'zod'
import { Refused, type ValueKind, wordKind } from './value.ts'

const isIpv4 = (text: string): boolean => z.ipv4().safeParse(text).success
const isIpv6 = (text: string): boolean => z.ipv6().safeParse(text).success

/**
 * An address of this machine on which the node listens. Names are not looked up, because the result would depend on a resolver. `localhost` is accepted
 * because it always means loopback (RFC 6761).
 */
export const listenAddressKind: ValueKind<string> = wordKind(
  'an IPv4 or IPv6 address, or localhost',
  (text) => {
    const { host, port } = splitHostPort(text)
    if (port !== undefined)
      return new Refused(`remove :${port}, because ports have the settings peer.port and facade.port`)
    if (host.toLowerCase() === 'localhost') return '127.0.0.1'
    if (isIpv4(host) || isIpv6(host)) return host
    if (host.includes('%')) return new Refused('other machines cannot use an address with a zone')
    return new Refused(/^[a-z][\w.-]*$/i.test(host) ? 'host names are not looked up' : undefined)
  },
)

/** Whether the address is loopback. All of 127.0.0.0/8 counts, even addresses that no interface lists. */
export const isLoopback = (address: string): boolean => /^(127\.|::1$|::ffff:127\.)/i.test(address)

/** A wildcard address listens on every interface. */
export const isWildcardAddress = (address: string): boolean => address === '0.0.0.0' || address === '::'

/** Splits an address. `host` has no brackets and no final dot. */
export function splitHostPort(text: string): { readonly host: string; readonly port: string | undefined } {
  const [, inBrackets, name, port] = /^(?:\[([^\]]*)\]|([^:]*))(?::(\d{1,5}))?$/.exec(text) ?? []
  return { host: (inBrackets ?? name ?? text).replace(/(?<=[a-z])\.$/i, ''), port }
}
