/** The facts that a node collects for `populi doctor`. The command line turns them into findings. */

import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import {
  count,
  defineCall,
  list,
  NO_AUDIT,
  nodeIdField,
  number,
  optional,
  text,
} from '../../node/control/index.ts'
import { ALL } from '../../node/roles/index.ts'
import { wakeCheckSchema } from '../wake/spec.ts'

const short = text.max(LIMITS.addressBytesMax)
const boundedList = <Item extends z.ZodType>(item: Item, max: number) => z.array(item).max(max).readonly()

/** The result of probing one address of a peer (see `net/try-address.ts`). */
const addressTrial = z.lazy(() =>
  z.object({
    host: short,
    port: count,
    outcome: z.enum(['works', 'long_lost', 'silent', 'refused', 'no_route', 'other_program']),
    /** Both machines are on this address's subnet, so the probe is expected to succeed. */
    isNear: z.boolean(),
    /** The address is from the range of Tailscale. */
    isTailscale: optional(z.boolean()),
    /** The address is in the network of a tunnel of this machine, such as WireGuard's. */
    isOverlay: optional(z.boolean()),
    /** The local network interface that routes to this address. */
    via: optional(z.object({ name: short, mtu: optional(count) })),
    /** Set if traffic to this address leaves through an unexpected interface (see `net/detour.ts`). */
    detour: optional(z.object({ through: short, insteadOf: short, ownHost: short })),
    /** See `net/peer-trial.ts`. Only sent between nodes. */
    mac: optional(short),
    /** The peer has not announced this address, which comes from Tailscale or from `peer.addresses`. */
    isGuess: optional(z.boolean()),
  }),
)
export type AddressProbeView = z.infer<typeof addressTrial>

/** A machine's firewall, which determines the command that opens a port. */
const firewall = z.lazy(() =>
  z.object({
    kind: z.enum(['ufw', 'firewalld', 'nft']),
    /** The chains of nftables that can drop incoming packets, such as `inet filter input`, as far as this account may see them. */
    chains: boundedList(short, LIMITS.firewallChainsMax),
    /** Traffic passes the Hyper-V firewall of Windows first. */
    isWsl: optional(z.boolean()),
  }),
)
export type FirewallView = z.infer<typeof firewall>

/** The `tailscale set` options that can make this machine unreachable. */
const tailscaleOptions = z.object({ shieldsUp: z.boolean(), acceptsRoutes: z.boolean() })
export type TailscaleOptions = z.infer<typeof tailscaleOptions>

/** A peer's results from probing the requester's addresses. Kept to one small packet, because the network may drop large ones. */
export const reverseProbeSchema = z.lazy(() =>
  z.object({
    trials: boundedList(addressTrial, LIMITS.addressesMax),
    firewall: optional(firewall),
    tailscale: optional(tailscaleOptions),
    /** The MAC addresses of the node's machine. Only sent between nodes. */
    macs: optional(boundedList(short, LIMITS.interfacesMax)),
  }),
)
export type ReverseProbeView = z.infer<typeof reverseProbeSchema>

const tailscale = z.lazy(() =>
  z.object({
    /** Tailscale's state while it waits for a login or an approval. Absent if it is connected or switched off. */
    state: optional(short),
    keyExpiresUnixMs: optional(number),
    options: optional(tailscaleOptions),
    /** Tailscale has no direct path to these addresses, and sends everything through its own relay. */
    relayed: boundedList(z.object({ host: short, relay: short }), LIMITS.rosterMax),
    /** The machines through which Tailscale reaches other networks. */
    routers: optional(boundedList(z.object({ network: short, name: short }), LIMITS.rosterMax)),
  }),
)
export type TailscaleView = z.infer<typeof tailscale>

const wsl = z.lazy(() =>
  z.object({
    /** As `wslinfo` prints it, such as `nat` or `mirrored`. Absent when that is unknown. */
    networking: optional(short),
    /** Whether `.wslconfig` switches the idle timeout off. Absent when the files of Windows cannot be read. */
    staysOn: optional(z.boolean()),
    hasSystemd: z.boolean(),
  }),
)
export type WslView = z.infer<typeof wsl>

/** Only shell-safe characters are allowed, because hints put the account name into a shell command. */
const account = short.regex(/^[\w.@-]+$/)

/** The diagnostics that a node can collect only about its own machine. */
export const machineDiagnosticsSchema = z.object({
  dataDir: text.max(LIMITS.folderPathCharsMax),
  isDiskFull: z.boolean(),
  /** Absent where Tailscale does not run. */
  tailscale: optional(tailscale),
  /** The node's user name. Set if the node runs tasks for other machines but is not allowed to block a suspend. */
  sleepLockDeniedTo: optional(account),
  /** The node's user name. Set if that user may block a suspend only while logged in at the screen. */
  sleepLockNeedsLoginOf: optional(account),
  /** Why a Linux machine that runs tasks for others cannot mount their folders, and the cure. */
  noMount: optional(text.max(LIMITS.mountBlockerCharsMax)),
  /** The folders to which macOS denies the node access, and the program that needs the permission. */
  deniedFolders: optional(z.object({ names: list(short), program: text.max(LIMITS.folderPathCharsMax) })),
  /** The result of checking the machine's wake-up setup. Absent unless waking it is enabled. */
  wake: optional(wakeCheckSchema),
  /** Absent unless the node runs under WSL2. */
  wsl: optional(wsl),
})
export type MachineDiagnostics = z.infer<typeof machineDiagnosticsSchema>

const member = z.lazy(() =>
  z.object({
    node: nodeIdField,
    /** Probes from this node to the peer's addresses. */
    there: list(addressTrial),
    /** Probes from the peer to this node's addresses. Absent unless the peer has answered. */
    back: optional(reverseProbeSchema),
    /** The peer's state according to the local Tailscale, if the peer's machine can be identified in the tailnet. */
    tailnet: optional(z.object({ host: short, isOnline: z.boolean(), keyExpiresUnixMs: optional(number) })),
    /** The peer's diagnostics about its own machine. Set only when that peer is examined in detail. */
    machine: optional(machineDiagnosticsSchema),
  }),
)
export type PeerDiagnostics = z.infer<typeof member>

/** Without `node`, all nodes are examined. */
const doctorRequestSchema = z.object({ node: optional(text) })
export type DoctorRequest = z.infer<typeof doctorRequestSchema>

const doctorSchema = z.lazy(() =>
  z.object({
    members: list(member),
    machine: machineDiagnosticsSchema,
    firewall: optional(firewall),
    /** The owner has switched Tailscale off, which matters only while machines are unreachable. */
    isTailscaleStopped: optional(z.boolean()),
    /** The warnings of `populi status`, with a code for each. */
    warnings: list(z.object({ code: text, message: text, hint: text })),
    /** Settings that still work, but are less safe than the defaults of a new machine. */
    cautions: optional(list(text)),
  }),
)
export type DoctorView = z.infer<typeof doctorSchema>

export const DOCTOR_CALLS = {
  /** Examines the connections to all peers, or one peer in detail. */
  doctor: defineCall({
    route: 'POST /v1/doctor',
    roles: ALL,
    input: doctorRequestSchema,
    output: doctorSchema,
    audit: NO_AUDIT,
  }),
}
