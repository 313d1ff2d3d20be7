/**
 * The file that `populi doctor --report` writes, which is safe to publish. It includes the facts behind the findings, so a test can
 * reproduce them.
 *
 * A string is kept only if its field is known to hold one of our own keywords. Every other string becomes a placeholder, equal strings
 * the same one, so a field that is added later cannot leak.
 */
import { isIP } from 'node:net'
import { arch, platform, release } from 'node:os'
import { isWsl, usableCores, usableMemoryBytes } from '../../../os/index.ts'
import type { DoctorFacts, Finding } from './finding.ts'
import { PRIVATE_IPV4_PATTERN } from './macos-findings.ts'

interface Report {
  readonly format: 1
  readonly system: Readonly<Record<string, string | number | boolean>>
  readonly findings: readonly Pick<Finding, 'code' | 'node'>[]
  /** Absent when no node has answered. */
  readonly facts: DoctorFacts | undefined
}

export function buildDoctorReport(findings: readonly Finding[], facts: DoctorFacts | undefined): Report {
  const system = {
    platform: platform(),
    arch: arch(),
    isWsl: isWsl(),
    nodeJs: process.version,
    // Only the version number, because the suffix of a self-built kernel may contain its owner's name.
    kernel: /^[\d.]*/.exec(release())?.[0] ?? '',
    cores: usableCores(),
    memoryBytes: usableMemoryBytes(),
  }
  const found = findings.map(({ code, node }) => ({ code, node }))
  return { format: 1, system, ...new Placeholders().put({ findings: found, facts }) }
}

const OUR_WORDS: ReadonlySet<string> = new Set([
  ...['code', 'reason', 'outcome', 'status', 'state', 'kind', 'role', 'fleetRole', 'authority', 'service'],
  ...['path', 'downgradedFrom', 'fault', 'disk', 'version', 'networking', 'unreliableClock'],
])
const WORD = /^[\w.+-]{1,48}$/
const INTERFACE_FIELDS: ReadonlySet<string> = new Set(['name', 'through', 'insteadOf'])
/** Only this prefix of an interface name is kept: the rest can be a MAC address or text chosen by the owner. */
const KIND_OF_INTERFACE = /^(tailscale|wg|utun|eth|en|wl)/

class Placeholders {
  private readonly given = new Map<string, string>()

  put<Value>(value: Value, field = ''): Value {
    if (typeof value === 'string') return this.textFor(value, field) as Value
    if (Array.isArray(value)) return value.map((one: unknown) => this.put(one, field)) as Value
    if (typeof value !== 'object' || value === null) return value
    return Object.fromEntries(
      Object.entries(value).map(([name, one]) => [name, this.put(one, name)]),
    ) as Value
  }

  private textFor(text: string, field: string): string {
    if (OUR_WORDS.has(field) && WORD.test(text)) return text
    const known = this.given.get(text)
    if (known !== undefined) return known
    const placeholder = placeholderFor(text, field, this.given.size + 1)
    this.given.set(text, placeholder)
    return placeholder
  }
}

/** An IP address is replaced with another IP address, and a private one with a private one. */
function placeholderFor(text: string, field: string, number: number): string {
  const [, host = '', bits = ''] = /^([^/]+)(\/\d+)?$/.exec(text) ?? []
  const network = PRIVATE_IPV4_PATTERN.test(host) ? '10.0' : '198.18'
  if (isIP(host) === 4) return `${network}.${(number >> 8) & 255}.${number & 255}${bits}`
  if (isIP(host) === 6) return `2001:db8::${(number & 0xffff).toString(16)}${bits}`
  const kind = INTERFACE_FIELDS.has(field) ? KIND_OF_INTERFACE.exec(text)?.[0] : undefined
  return `${kind ?? 'text'}-${number}`
}
