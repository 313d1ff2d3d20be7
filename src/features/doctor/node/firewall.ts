/** Finds out which firewall is active on this machine, so that the owner gets the right command to open a port. */
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { isWsl } from '../../../os/index.ts'
import type { FirewallView } from '../spec.ts'

/** The parts of this machine that are asked. Tests replace them. */
interface FirewallHost {
  /** The output of a program; `undefined` when it fails, does not exist, or takes too long. */
  run(program: string, args: readonly string[]): Promise<string | undefined>
  read(path: string): Promise<string | undefined>
}

/** Ordinary accounts seldom have these folders on their PATH, and `firewall-cmd` and `nft` are there. */
const SYSTEM_FOLDERS = '/usr/sbin:/sbin'

export const THIS_MACHINE: FirewallHost = {
  run: (program, args) =>
    new Promise((resolve) => {
      const env = { ...process.env, PATH: `${process.env['PATH'] ?? ''}:${SYSTEM_FOLDERS}` }
      execFile(program, args, { env, timeout: LIMITS.machineLookMsMax }, (failure, stdout) =>
        resolve(failure === null ? stdout : undefined),
      )
    }),
  read: (path) => readFile(path, 'utf8').catch(() => undefined),
}

/** `undefined`: none of the known ones is there. */
export async function findFirewall(host = THIS_MACHINE): Promise<FirewallView | undefined> {
  const found = await firewallOfLinux(host)
  return found !== undefined && isWsl() ? { ...found, isWsl: true } : found
}

async function firewallOfLinux(host: FirewallHost): Promise<FirewallView | undefined> {
  const [ufw, firewalld, chains] = await Promise.all([
    host.read('/etc/ufw/ufw.conf'),
    host.run('firewall-cmd', ['--state']),
    host.run('nft', ['--json', 'list', 'chains']),
  ])
  if (ufw !== undefined && /^ENABLED=yes\b/m.test(ufw)) return { kind: 'ufw', chains: [] }
  if (firewalld !== undefined) return { kind: 'firewalld', chains: [] }
  // Only root may list the chains. Every Linux of today has nftables, also below iptables.
  if (chains !== undefined) return { kind: 'nft', chains: inputChains(chains) }
  return process.platform === 'linux' ? { kind: 'nft', chains: [] } : undefined
}

const chainsSchema = z.object({
  nftables: z.array(
    z.looseObject({
      chain: z
        .looseObject({
          family: z.string(),
          table: z.string(),
          name: z.string(),
          type: z.string().optional(),
          hook: z.string().optional(),
        })
        .optional(),
    }),
  ),
})

/** Chains through which incoming IPv4 packets pass. A packet needs the consent of each. */
function inputChains(json: string): readonly string[] {
  let found: z.infer<typeof chainsSchema>
  try {
    found = chainsSchema.parse(JSON.parse(json))
  } catch {
    return []
  }
  return found.nftables
    .flatMap(({ chain }) => chain ?? [])
    .filter(({ family, type, hook }) => type === 'filter' && hook === 'input' && /^(ip|inet)$/.test(family))
    .map(({ family, table, name }) => `${family} ${table} ${name}`)
    .filter((chain) => chain.length <= LIMITS.addressBytesMax)
    .slice(0, LIMITS.firewallChainsMax)
}
