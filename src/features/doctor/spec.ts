/** The facts that a node collects for `populi doctor`. The command line turns them into findings. */

import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import { call, count, list, NO_AUDIT, nodeIdField, number, optional, text } from '../../node/control/index.ts'
import { ALL } from '../../node/roles/index.ts'
import { wakeCheckSchema } from '../wake/spec.ts'

const short = text.max(LIMITS.addressBytesMax)
const boundedList = <Item extends z.ZodType>(item: Item, max: number) => z.array(item).max(max).readonly()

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
  /** See `net/peer-trial.ts`. Only sent between nodes. */
  mac: optional(short),
  /** The peer has not announced this address, which comes from Tailscale or from `peer.addresses`. */
  isGuess: optional(z.boolean()),
})
export type AddressProbeView = z.infer<typeof addressTrial>

/** A machine's firewall, which determines the command that opens a port. */
const firewall = z.object({
  kind: z.enum(['ufw', 'firewalld', 'nft']),
  /** The chains of nftables that can drop incoming packets, such as `inet filter input`, as far as this account may see them. */
  chains: boundedList(short, LIMITS.firewallChainsMax),
  /** Traffic passes the Hyper-V firewall of Windows first. Not a `kind`, because version 0.2 rejects unknown kinds. */
  isWsl: optional(z.boolean()),
})
export type FirewallView = z.infer<typeof firewall>

/** The options of `tailscale set` that keep other machines out. */
const tailscaleOptions = z.object({ shieldsUp: z.boolean(), acceptsRoutes: z.boolean() })
export type TailscaleOptions = z.infer<typeof tailscaleOptions>

/** The answer of a node that was asked to call back. It fits into one short packet, because long ones may get lost. */
export const callBackSchema = z.object({
  trials: boundedList(addressTrial, LIMITS.addressesMax),
  firewall: optional(firewall),
  tailscale: optional(tailscaleOptions),
  /** The MAC addresses of the node's machine. Only sent between nodes. */
  macs: optional(boundedList(short, LIMITS.interfacesMax)),
})
export type CallBackView = z.infer<typeof callBackSchema>

const tailscale = z.object({
  /** Absent while Tailscale is connected, or if the owner has switched it off. */
  state: optional(short),
  keyExpiresUnixMs: optional(number),
  options: optional(tailscaleOptions),
  /** Tailscale has no direct path to these addresses, and sends everything through its own relay. */
  relayed: boundedList(z.object({ host: short, relay: short }), LIMITS.rosterMax),
  /** The machines through which Tailscale reaches other networks. */
  routers: optional(boundedList(z.object({ network: short, name: short }), LIMITS.rosterMax)),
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

/** Only shell-safe characters are allowed, because hints put the account name into a shell command. */
const account = short.regex(/^[\w.@-]+$/)

/** Facts that only the machine itself knows. */
export const machineSchema = z.object({
  dataDir: text.max(LIMITS.folderPathCharsMax),
  isDiskFull: z.boolean(),
  /** Absent where Tailscale does not run. */
  tailscale: optional(tailscale),
  /** The node's account, if the node works for other machines and is not allowed to block a suspend. */
  sleepLockDeniedTo: optional(account),
  /** The node's account, if it may block a suspend only while it is logged in at the machine. */
  sleepLockNeedsLoginOf: optional(account),
  /** The folders to which macOS denies the node access, and the program that needs the permission. */
  deniedFolders: optional(z.object({ names: list(short), program: text.max(LIMITS.folderPathCharsMax) })),
  /** Absent unless the machine may be woken. */
  wake: optional(wakeCheckSchema),
  /** Absent unless the node runs under WSL2. */
  wsl: optional(wsl),
})
export type MachineView = z.infer<typeof machineSchema>

const member = z.object({
  node: nodeIdField,
  /** Probes from this node to the peer's addresses. */
  there: list(addressTrial),
  /** Probes from the peer to this node's addresses. Absent unless the peer has answered. */
  back: optional(callBackSchema),
  /** The peer runs a version that cannot call back. */
  isTooOld: z.boolean(),
  /** The peer's state according to the local Tailscale, if the peer's machine can be identified in the tailnet. */
  tailnet: optional(z.object({ host: short, isOnline: z.boolean(), keyExpiresUnixMs: optional(number) })),
  /** Only for a peer that is examined in detail. */
  machine: optional(machineSchema),
})
export type ExaminedMember = z.infer<typeof member>

/** Without `node`, all nodes are examined. */
const doctorRequestSchema = z.object({ node: optional(text) })
export type DoctorRequest = z.infer<typeof doctorRequestSchema>

const doctorSchema = z.object({
  members: list(member),
  machine: machineSchema,
  firewall: optional(firewall),
  /** The owner has switched Tailscale off, which matters only while machines are unreachable. */
  isTailscaleStopped: optional(z.boolean()),
  /** The warnings of `populi status`, with a code for each. */
  warnings: list(z.object({ code: text, message: text, hint: text })),
  /** Settings that still work, but are less safe than the defaults of a new machine. */
  cautions: optional(list(text)),
})
export type DoctorView = z.infer<typeof doctorSchema>

export const DOCTOR_CALLS = {
  /** Examines the connections to all peers, or one peer in detail. */
  doctor: call({
    route: 'POST /v1/doctor',
    roles: ALL,
    input: doctorRequestSchema,
    output: doctorSchema,
    audit: NO_AUDIT,
  }),
}
