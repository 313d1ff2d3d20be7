import { MiB } from '../units.ts'

/** The part of the limits about `populi doctor`. */
export const DOCTOR_LIMITS = {
  /** Time for each of the steps with which an address is probed: a lost packet is repeated within it, also at a round trip of 300 ms. After it, the address counts as silent, or long messages as lost. */
  addressTrialMsMax: 2000,
  /** Time that a member has to call back: all three steps of a probe, and the request itself. After it, the member counts as silent. */
  callBackMsMax: 8000,
  /** Call-backs that a node makes at a time, each to all addresses of one member. Above the limit, a request is refused with `limit.exceeded`. */
  callBacksAtOnceMax: 16,
  /** Time between two call-backs to the same member. A request that comes sooner gets the result of the last one. */
  callBackEveryMsMin: 1000,
  /** Members that a node examines at a time. The others wait. */
  examinedAtOnceMax: 32,
  /** Time that a firewall, Tailscale or another program of this machine has to answer. After it, it counts as absent. */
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
