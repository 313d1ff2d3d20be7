/** Value parsers used only by settings. Those shared with the command line are in `base/values`. */

import { isIP } from 'node:net'
import { multiaddr } from '@multiformats/multiaddr'
import { z } from 'zod'
import { isNodeSecretVariable, LIMITS, tryOrUndefined } from '../../base/index.ts'
import {
  integerKind,
  isWildcardAddress,
  listKind,
  mapValueKind,
  parseNameValueLines,
  Refused,
  splitHostPort,
  textKind,
  type ValueKind,
  wordKind,
} from '../../base/values/index.ts'

export const portKind = integerKind(0, 65_535, 'a whole number from 0 to 65535, where 0 means any free port')

/** A list whose items cannot contain spaces, so spaces also separate the items in a flag or environment variable. */
const listOf = (item: ValueKind<string>, max: number, what: string): ValueKind<readonly string[]> =>
  listKind(item, { accepts: `up to ${max} ${what}`, max, splitsAtSpaces: true })

/** Accepts `/ip4/10.0.0.1/tcp/9846`, or its shorthand `10.0.0.1:9846`. */
const peerAddressKind = wordKind(
  'an address such as 192.168.1.5:9846 or /ip4/192.168.1.5/tcp/9846',
  (text) => {
    if (isMultiaddr(text)) return text
    const { host, port } = splitHostPort(text)
    if (port === undefined) return new Refused(host.includes('/') ? undefined : `${text} has no port`)
    const protocol = host.includes(':') ? 'ip6' : /^[\d.]+$/.test(host) ? 'ip4' : 'dns'
    const address = `/${protocol}/${host}/tcp/${port}`
    return isMultiaddr(address) ? address : new Refused()
  },
)

export const peerAddressesKind = listOf(
  peerAddressKind,
  LIMITS.addressesMax,
  'addresses such as 192.168.1.5:9846 or /ip4/192.168.1.5/tcp/9846',
)

/** Splits an entry of `peer.addresses`. */
export function parseMemberAddress(
  text: string,
): { readonly name: string } & ReturnType<typeof splitHostPort> {
  const [name = '', address = ''] = text.split(/=(.*)/)
  return { name: name.toLowerCase(), ...splitHostPort(address) }
}

const MEMBER_ADDRESS = 'desk=100.64.0.1 or desk=desk.example.org:9846'

export const memberAddressesKind = listOf(
  wordKind(`a name and an address, such as ${MEMBER_ADDRESS}`, (text) => {
    if (!text.includes('=')) return new Refused(`${text} lacks the name of its machine`)
    const { name, host, port = '1' } = parseMemberAddress(text)
    const isHost = isIP(host) !== 0 || /^[\w.-]*[a-z][\w.-]*$/i.test(host)
    return name !== '' && isHost && Number(port) > 0 && Number(port) < 65_536 ? text : new Refused()
  }),
  LIMITS.rosterMax,
  `names with addresses, such as ${MEMBER_ADDRESS}`,
)

/** Parses the proxy setting: `off`, or a SOCKS5 URL whose user name and password are validly percent-encoded. */
export const proxyKind: ValueKind<string> = {
  ...wordKind('the address of a SOCKS5 proxy, such as socks5://localhost:1055, or off', (text) => {
    if (text.toLowerCase() === 'off') return 'off'
    const url = URL.parse(text.includes('://') ? text : `socks5://${text}`)
    if (url === null || !/^socks(5h?)?:$/.test(url.protocol) || url.hostname === '') return new Refused()
    try {
      decodeURIComponent(`${url.username}:${url.password}`)
      return url.href
    } catch {
      return new Refused('a % in the password has to be written as %25')
    }
  }),
  isConfidential: true,
}

const httpUrl = z.url({ protocol: /^https?$/ })

const interfaceKind = wordKind('the name of a network interface, such as wg0', (text) => {
  if (isWildcardAddress(text))
    return new Refused(`${text} means all interfaces, and belongs to --listen or peer.host`)
  return isIP(text) !== 0 || /^[^/\s]{1,15}$/.test(text) ? text : new Refused()
})

export const interfacesKind = listOf(
  interfaceKind,
  LIMITS.interfacesMax,
  'names of network interfaces, such as enp3s0 or wg0',
)

export const httpUrlsKind = listOf(
  wordKind('an http or https URL', (text) => (httpUrl.safeParse(text).success ? text : new Refused())),
  LIMITS.addressesMax,
  'http or https URLs',
)

/** Accepts 32 bytes in hexadecimal or base64, and normalises them to hexadecimal. */
export const ed25519PublicKeyKind = wordKind(
  'an Ed25519 public key: 64 hexadecimal digits, or 32 bytes in base64',
  (text) => {
    if (/^[0-9a-f]{64}$/i.test(text)) return text.toLowerCase()
    return /^[A-Za-z0-9+/]{43}=$/.test(text) ? Buffer.from(text, 'base64').toString('hex') : new Refused()
  },
)

export const ed25519KeysKind = listOf(
  ed25519PublicKeyKind,
  LIMITS.facadeSignatureKeysMax,
  'Ed25519 public keys: 64 hexadecimal digits, or 32 bytes in base64',
)

export const folderKind: ValueKind<string> = mapValueKind(
  textKind('a full path, or `.` for the folder in which the node was started'),
  (path) => (path === '.' || path.startsWith('/') ? path : new Refused()),
)

/** Reads a setting that is given either as a table or as text with `NAME=value` lines. */
export function readTableEntries(given: unknown): readonly (readonly [string, unknown])[] | Refused {
  if (typeof given === 'string') return parseNameValueLines(given)
  return typeof given === 'object' && !Array.isArray(given) ? Object.entries(given ?? {}) : new Refused()
}

/** Parses a table of environment variables for commands, with the same rules as `--env`. */
export const envVariablesKind: ValueKind<Readonly<Record<string, string>>> = {
  accepts:
    'a table of names and texts, such as `PATH = "/opt/cuda/bin:/usr/bin:/bin"`, or a text with a line `NAME=value` for each',
  isConfidential: true,
  read: (given) => {
    const entries = readTableEntries(given)
    if (entries instanceof Refused) return entries
    const variables = new Map<string, string>()
    for (const [name, value] of entries) {
      const text = variableText(name, value)
      if (text instanceof Refused) return text
      variables.set(name, text)
    }
    return Object.fromEntries(variables)
  },
}

function variableText(name: string, value: unknown): string | Refused {
  // Accept unquoted integers, as in `OMP_NUM_THREADS = 8`.
  const text = Number.isSafeInteger(value) ? String(value) : value
  if (!/^[^=\0]+$/.test(name)) return new Refused('a variable has no name')
  if (typeof text !== 'string') return new Refused(`the value of ${name} is not a text in quotes`)
  if (text.includes('\0')) return new Refused(`the value of ${name} contains NUL`)
  if (Buffer.byteLength(`${name}=${text}`) >= LIMITS.argumentBytesMax)
    return new Refused(`${name} is longer than ${LIMITS.argumentBytesMax} bytes`)
  if (isNodeSecretVariable(name))
    return new Refused(`${name} is a secret of the node, which commands must not have`)
  // Variables are not expanded, so a shell-style `PATH=/opt/bin:$PATH` would hide all system programs.
  if (name === 'PATH' && /(^|:)[$~]/.test(text))
    return new Refused('PATH has to name all its folders, because `$PATH` and `~` are not replaced')
  return text
}

function isMultiaddr(candidate: string): boolean {
  return tryOrUndefined(() => multiaddr(candidate).getComponents().length > 0) ?? false
}
