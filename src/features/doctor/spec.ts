/** The facts that a node collects for `populi doctor`. The command line turns them into findings. */

import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import { call, count, list, NO_AUDIT, nodeIdField, number, optional, text } from '../../node/control/index.ts'
import { ALL } from '../../node/roles/index.ts'
import { wakeCheckSchema } from '../wake/spec.ts'

const short = text.max(LIMITS.addressBytesMax)

/** See `net/try-address.ts`. */
const addressTrial = z.object({
  host: short,
  port: count,
  outcome: z.enum(['works', 'long_lost', 'silent', 'refused', 'no_route', 'other_program']),
  /** Both machines are in the network of the address, so it should work. */
  isNear: z.boolean(),
  /** The address is from the range of Tailscale. */
  isTailscale: optional(z.boolean()),
  /** The interface through which the messages leave. */
  via: optional(z.object({ name: short, mtu: optional(count) })),
  /** See `net/detour.ts`. */
  detour: optional(z.object({ through: short, insteadOf: short, ownHost: short })),
  /** See `net/peer-trial.ts`. Only nodes tell each other. */
  mac: optional(short),
  /** The member has not announced the address. It comes from Tailscale or from `peer.addresses`. */
  isGuess: optional(z.boolean()),
})
export type AddressTrialView = z.infer<typeof addressTrial>

/** How a port is opened on a machine. */
const firewall = z.object({
  kind: z.enum(['ufw', 'firewalld', 'nft']),
  /** The chains of nftables that can drop incoming packets, such as `inet filter input`, as far as this account may see them. */
  chains: z.array(short).max(LIMITS.firewallChainsMax).readonly(),
  /** The firewall of Hyper-V in Windows comes first. This is no `kind`, because version 0.2 refuses those that it does not know. */
  isWsl: optional(z.boolean()),
})
export type FirewallView = z.infer<typeof firewall>

/** The options of `tailscale set` that keep other machines out. */
const tailscaleOptions = z.object({ shieldsUp: z.boolean(), acceptsRoutes: z.boolean() })
export type TailscaleOptions = z.infer<typeof tailscaleOptions>

/** The answer of a node that was asked to call back. It fits into one short packet, because long ones may get lost. */
export const callBackSchema = z.object({
  trials: z.array(addressTrial).max(LIMITS.addressesMax).readonly(),
  firewall: optional(firewall),
  tailscale: optional(tailscaleOptions),
  /** The hardware addresses of the node's machine. Only nodes tell each other. */
  macs: optional(z.array(short).max(LIMITS.interfacesMax).readonly()),
})
export type CallBackView = z.infer<typeof callBackSchema>

const tailscale = z.object({
  /** Absent while it is connected, or the owner has switched it off. */
  state: optional(short),
  keyExpiresUnixMs: optional(number),
  options: optional(tailscaleOptions),
  /** Tailscale has no direct path to these addresses, and sends everything through its own relay. */
  relayed: z
    .array(z.object({ host: short, relay: short }))
    .max(LIMITS.rosterMax)
    .readonly(),
  /** The machines through which Tailscale reaches other networks. */
  routers: optional(
    z
      .array(z.object({ network: short, name: short }))
      .max(LIMITS.rosterMax)
      .readonly(),
  ),
})
export type TailscaleView = z.infer<typeof tailscale>

const wsl = z.object({
  /** As `wslinfo` prints it, such as `nat` or `mirrored`. Absent when that is unknown. */
  networking: optional(short),
  /** Whether `.wslconfig` switches the idle timeout off. Absent when the files of Windows cannot be read. */
  staysOn: optional(z.boolean()),
  hasSystemd: z.boolean(),
})
export type WslView = z.infer<typeof wsl>

/** The name becomes part of a shell command. */
const account = short.regex(/^[\w.@-]+$/)

/** Facts that only the machine itself knows. */
export const machineSchema = z.object({
  dataDir: text.max(LIMITS.folderPathCharsMax),
  isDiskFull: z.boolean(),
  /** Absent where Tailscale does not run. */
  tailscale: optional(tailscale),
  /** The account of a node that works for others and may not block a suspend. */
  sleepLockDeniedTo: optional(account),
  /** The same for an account that may do so now, because it is logged in at the machine. */
  sleepLockNeedsLoginOf: optional(account),
  /** The folders that macOS keeps from the node, and the program that needs the permission. */
  deniedFolders: optional(z.object({ names: list(short), program: text.max(LIMITS.folderPathCharsMax) })),
  /** Absent unless the machine may be woken. */
  wake: optional(wakeCheckSchema),
  /** Absent unless the node runs under WSL2. */
  wsl: optional(wsl),
})
export type MachineView = z.infer<typeof machineSchema>

const member = z.object({
  node: nodeIdField,
  /** From this node to the addresses of the member. */
  there: list(addressTrial),
  /** From the member to the addresses of this node. Absent unless the member has answered. */
  back: optional(callBackSchema),
  /** The member runs a version that cannot call back. */
  isTooOld: z.boolean(),
  /** What the Tailscale of this machine knows of the member, if it can tell which machine that is. */
  tailnet: optional(z.object({ host: short, isOnline: z.boolean(), keyExpiresUnixMs: optional(number) })),
  /** Only for a member that was asked about itself. */
  machine: optional(machineSchema),
})
export type ExaminedMember = z.infer<typeof member>

/** Without `node`, all members are examined. */
const doctorRequestSchema = z.object({ node: optional(text) })
export type DoctorRequest = z.infer<typeof doctorRequestSchema>

const doctorSchema = z.object({
  members: list(member),
  machine: machineSchema,
  firewall: optional(firewall),
  /** Its owner has switched it off, which matters only while machines are missing. */
  isTailscaleStopped: optional(z.boolean()),
  /** The warnings of `populi status`, with a code for each. */
  warnings: list(z.object({ code: text, message: text, hint: text })),
  /** Settings that are less safe than those of a new machine, and work as they always did. */
  cautions: optional(list(text)),
})
export type DoctorView = z.infer<typeof doctorSchema>

export const DOCTOR_CALLS = {
  /** Examines the connections to all members, or one member closely. */
  doctor: call({
    route: 'POST /v1/doctor',
    roles: ALL,
    input: doctorRequestSchema,
    output: doctorSchema,
    audit: NO_AUDIT,
  }),
}
