/** Address helpers for joining by three words, used by both the inviting and the joining machine. */
import { isIPv4, isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'
import type { MdnsEndpoint } from '../../mdns/index.ts'
import { SETTINGS } from '../config/index.ts'

/** The DNS-SD service type (RFC 6763) that a machine searches for when it joins by three words. */
export const JOIN_MDNS_SERVICE_TYPE = '_populi._tcp'

const LOOPBACK = /^(127\.|localhost$|\[::1\]$)/
const USUAL_PORT = String(SETTINGS.facadePort.default)

/** Formats URLs as values for `--at`, omitting loopback URLs. */
export const formatJoinAddresses = (urls: readonly string[]): readonly string[] =>
  urls
    .map((url) => new URL(url))
    .filter(({ hostname }) => !LOOPBACK.test(hostname))
    .map(({ protocol, hostname, port, origin }) => {
      if (protocol !== 'http:') return origin
      return port === USUAL_PORT ? hostname : `${hostname}:${port || '80'}`
    })

/** Parses `192.168.1.5`, `nas.lan:9847` or a full URL into an origin. Returns `undefined` for anything else. */
export function parseJoinAddress(typed: string): string | undefined {
  const text = isIPv6(typed.trim()) ? `[${typed.trim()}]` : typed.trim()
  const isUrl = /^https?:\/\//i.test(text)
  const url = URL.parse(isUrl ? text : `http://${text}`)
  if (url === null || url.hostname === '' || url.username !== '') return undefined
  const hasPort = isUrl || /:\d+\/?$/.test(text.replace(/^\[.*\]/, ''))
  return hasPort ? url.origin : `http://${url.hostname}:${USUAL_PORT}`
}

/** The address and port of each URL that can be advertised with multicast DNS. */
export function listMdnsEndpoints(urls: readonly string[]): readonly MdnsEndpoint[] {
  const own = listOwnIpv4Addresses()
  return urls
    .map((url) => new URL(url))
    .filter(({ protocol, hostname }) => protocol === 'http:' && own.includes(hostname))
    .map(({ hostname, port }) => ({ address: hostname, port: Number(port || 80) }))
}

/** This machine's IPv4 addresses, without loopback. */
export const listOwnIpv4Addresses = (): readonly string[] =>
  Object.values(networkInterfaces())
    .flatMap((infos) => infos ?? [])
    .filter(({ address, internal }) => isIPv4(address) && !internal)
    .map(({ address }) => address)
