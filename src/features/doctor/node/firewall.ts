/** Finds out which firewall is active on this machine, so that the owner gets the right command to open a port. */
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { isWsl } from '../../../os/index.ts'
import type { FirewallView } from '../spec.ts'

/** Access to this machine's programs and files. Tests replace it. */
interface FirewallHost {
  /** The output of a program; `undefined` when it fails, does not exist, or takes too long. */
  run(program: string, args: readonly string[]): Promise<string | undefined>
  read(path: string): Promise<string | undefined>
}

/** Added to PATH to find `firewall-cmd` and `nft`, because ordinary accounts seldom have these folders on it. */
const SYSTEM_FOLDERS = '/usr/sbin:/sbin'

export const LOCAL_FIREWALL_HOST: FirewallHost = {
  run: (program, args) =>
    new Promise((resolve) => {
      const env = { ...process.env, PATH: `${process.env['PATH'] ?? ''}:${SYSTEM_FOLDERS}` }
      execFile(program, args, { env, timeout: LIMITS.machineProbeMsMax }, (failure, stdout) =>
        resolve(failure === null ? stdout : undefined),
      )
    }),
  read: (path) => readFile(path, 'utf8').catch(() => undefined),
}

/** `undefined` if no known firewall is found. */
export async function findFirewall(host = LOCAL_FIREWALL_HOST): Promise<FirewallView | undefined> {
  const found = await firewallOfLinux(host)
  return found !== undefined && isWsl() ? { ...found, isWsl: true } : found
}

async function firewallOfLinux(host: FirewallHost): Promise<FirewallView | undefined> {
  const [ufw, firewalld, chains] = await Promise.all([
    host.read('/etc/ufw/ufw.conf'),
    // polkit can deny `firewall-cmd --state` to an ordinary account.
    host
      .run('firewall-cmd', ['--state'])
      .then((state) => state ?? host.run('systemctl', ['is-active', 'firewalld'])),
    host.run('nft', ['--json', 'list', 'ruleset']),
  ])
  if (ufw !== undefined && /^ENABLED=yes\b/m.test(ufw)) return { kind: 'ufw', chains: [] }
  if (firewalld !== undefined) return { kind: 'firewalld', chains: [] }
  // Listing the rules needs root. If it failed, still assume nftables, which every current Linux uses, even behind iptables.
  if (chains !== undefined) return { kind: 'nft', chains: inputChains(chains) }
  return process.platform === 'linux' ? { kind: 'nft', chains: [] } : undefined
}

const inTable = { family: z.string(), table: z.string() }
const rulesetSchema = z.object({
  nftables: z.array(
    z.object({
      chain: z
        .object({
          ...inTable,
          name: z.string(),
          type: z.string().optional(),
          hook: z.string().optional(),
          policy: z.string().optional(),
        })
        .optional(),
      rule: z.object({ ...inTable, chain: z.string(), expr: z.unknown() }).optional(),
    }),
  ),
})

/** The nftables input chains that can drop IPv4 packets. Opening a port needs an accept rule in each of them. */
function inputChains(json: string): readonly string[] {
  let found: z.infer<typeof rulesetSchema>['nftables']
  try {
    found = rulesetSchema.parse(JSON.parse(json)).nftables
  } catch {
    return []
  }
  const rules = Map.groupBy(
    found.flatMap(({ rule }) => rule ?? []),
    ({ family, table, chain }) => `${family} ${table} ${chain}`,
  )
  const drops = (table: string, first: string): boolean => {
    const reached = new Set([first])
    for (const chain of reached) {
      const text = JSON.stringify(rules.get(`${table} ${chain}`)?.map(({ expr }) => expr) ?? [])
      if (/"(drop|reject)":|"REJECT"/.test(text)) return true
      // Follow jumps to other chains, except Tailscale's (`ts-`), which drop only packets with forged addresses.
      for (const [, target = ''] of text.matchAll(/"target":"(?!ts-)([^"]+)"/g)) reached.add(target)
    }
    return false
  }
  return found
    .flatMap(({ chain }) => chain ?? [])
    .filter(({ family, type, hook }) => type === 'filter' && hook === 'input' && /^(ip|inet)$/.test(family))
    .filter(({ family, table, name, policy }) => policy === 'drop' || drops(`${family} ${table}`, name))
    .map(({ family, table, name }) => `${family} ${table} ${name}`)
    .filter((chain) => chain.length <= LIMITS.addressBytesMax)
    .slice(0, LIMITS.firewallChainsMax)
}
