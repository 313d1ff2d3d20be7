import { MiB } from '../units.ts'

/** The part of the limits about `populi doctor`. */
export const DOCTOR_LIMITS = {
  /**
   * Timeout of each step of an address probe: enough to resend a lost packet, even at a round trip of 300 ms. After it, the address
   * counts as silent, or long messages as lost.
   */
  addressTrialMsMax: 2000,
  /** Time that another node has to call back: all three steps of a probe, and the request itself. After it, that node counts as silent. */
  callBackMsMax: 8000,
  /** Concurrent call-backs of a node, each to all addresses of one other node. Above the limit, a request is refused with `limit.exceeded`. */
  callBacksAtOnceMax: 16,
  /** Time between two call-backs to the same node. A request that comes sooner gets the result of the last one. */
  callBackEveryMsMin: 1000,
  /** Other nodes that a node examines at a time. The rest wait. */
  examinedAtOnceMax: 32,
  /** Time that a firewall, Tailscale or another local program has to answer. A slower program counts as absent. */
  machineProbeMsMax: 1000,
  /** Chains of nftables that a remedy names. A packet passes one or two. Above the limit, the others are left out. */
  firewallChainsMax: 4,
  /** The answer of Tailscale, which has 1 KiB for each machine in its network. A longer one is not read. */
  tailscaleAnswerCharsMax: 4 * MiB,
  /** A `.wslconfig` of Windows, which has a few lines. A longer one is not read. */
  wslConfigBytesMax: MiB,
  /** The path of a data directory: `PATH_MAX` of Linux. */
  folderPathCharsMax: 4096,
} as const
