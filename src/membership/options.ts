/**
 * The settings of membership, and three presets. Times are in milliseconds. Where a value turns its mechanism off, the
 * comment says so.
 *
 * The time from the first unanswered ping until the whole mesh has the verdict, with c confirmations of k (Lifeguard
 * §IV.B), is the sum of
 *
 *     probe      probePeriodMs, after at most neighbours ÷ witnesses periods until the member is probed
 *     suspicion  max − (max − min)·log(c + 1)/log(k + 1), min = suspicionMs·max(1, log10 N), max =
 *     suspicionMaxTimes·min
 *     gossip     a few network delays
 *
 * multiplied by 1 + local health.
 */
export interface MembershipOptions {
  /**
   * Up to this many members, all are connected to each other. A larger value gives faster confirmations, a smaller one
   * fewer connections.
   */
  readonly fullMeshMax: number
  /**
   * The number of pseudo-random rings in a larger mesh. A member has 2 to 4 neighbours on each. More rings make
   * detection faster and more robust; fewer need fewer connections.
   */
  readonly rings: number

  /**
   * The interval between probes, each of which targets the next neighbour. A shorter interval detects failures sooner; a longer one
   * causes less traffic and tolerates slower machines.
   */
  readonly probePeriodMs: number
  /**
   * The minimum time to wait for the answer to a ping, which is otherwise srtt + 4·rttvar (RFC 6298). It keeps a busy
   * event loop from looking like a lost packet. If it equals `probeTimeoutMsMax`, the timeout is fixed.
   */
  readonly probeTimeoutMsMin: number
  /** The longest wait for a ping's answer before indirect probes begin; also used until the first answer arrives. Must be below `probePeriodMs`. */
  readonly probeTimeoutMsMax: number
  /**
   * SWIM's k: the number of neighbours that are asked to probe a member that did not answer. More of them prevent false
   * suspicions on lossy links, but cause more traffic. 0: none are asked.
   */
  readonly indirectProbes: number
  /** How long to probe a member that closed its connection (at least its usual timeout). Short, since redialling a live process takes few round trips. */
  readonly closedProbeMs: number

  /**
   * The minimum time that a suspect gets to refute: two probes plus a gossip round trip. It is multiplied by log10 N, because gossip
   * takes log N hops. 0: a member is declared dead after the first failed probe.
   */
  readonly suspicionMs: number
  /** The suspicion timeout when no other node confirms the suspicion, as a multiple of the minimum. 1: confirmations have no effect, as in SWIM. */
  readonly suspicionMaxTimes: number
  /** Lifeguard's K: how many confirmations by other nodes reduce the suspicion timeout to its minimum. 0: always use the minimum. */
  readonly confirmationsMax: number
  /** The suspicion timeout for a member that closed its connections to this node and to all confirming nodes. Set it to `suspicionMs` to disable this. */
  readonly closedSuspicionMs: number
  /**
   * How long a node that learned of a suspicion by gossip waits before probing the suspect itself, as a multiple of the maximum suspicion
   * timeout. If no verdict has arrived by then, all the suspect's neighbours must have failed.
   */
  readonly fallbackTimes: number
  /** If a neighbour sent a message within this time, this node probes it before believing a report that it has failed. 0: off, as in SWIM. */
  readonly freshMs: number
  /**
   * How long a member gets the longer timeouts of distant members after refuting a suspicion, since it will probably be slow again. Also
   * applies to a newly started member until its first answer. 0: off.
   */
  readonly busyMs: number
  /** After this many consecutive probes that were answered only indirectly, the link counts as faulty and is redialled. */
  readonly linkFaultProbes: number

  /** Lifeguard's S: the maximum local health score. 0: off. */
  readonly localHealthMax: number
  /** A tick or an ack that is this late worsens local health. After a late tick, probe and suspicion deadlines are extended. Infinity: off. */
  readonly lateMs: number
  /**
   * A tick that is this late means that the process was suspended (sleep, SIGSTOP). It then probes all neighbours again before it
   * accuses any member, and compares its table with theirs. That is too much work for a process that only waited for the CPU. Infinity:
   * off.
   */
  readonly absentAfterMs: number

  /** Accusations within this time share one message. The first is sent at once. */
  readonly accusationBatchMs: number
  /** The minimum interval between regular heartbeats, used as is in a small mesh. Heartbeats only carry data; probes detect failures. */
  readonly heartbeatIntervalMsMin: number
  /**
   * The interval in a larger mesh is the number of members times this value. So each node receives a constant number of
   * heartbeats per second, whatever the size of the mesh.
   */
  readonly heartbeatPerMemberMs: number
  /** How often the member table's hash is compared with a random neighbour's, times 1 + log2(N ÷ `fullMeshMax`). Bounds how long lost gossip goes unnoticed. */
  readonly syncIntervalMs: number
  /**
   * How long dead members, and those that left, are shown with their record. After that they count as unseen, but their
   * incarnation is kept.
   */
  readonly tombstoneMs: number
}

const COMMON = {
  fullMeshMax: 32,
  rings: 8,
  indirectProbes: 3,
  suspicionMaxTimes: 6,
  confirmationsMax: 3,
  fallbackTimes: 3,
  busyMs: 60_000,
  linkFaultProbes: 2,
  localHealthMax: 8,
  tombstoneMs: 24 * 3_600_000,
} as const

export const MEMBERSHIP_PRESETS = {
  /** For a mesh on one LAN. With 5 members, a killed process is detected in 0.7 s and an unresponsive one in 4.5 s (11 s with 1000 members). */
  lan: {
    ...COMMON,
    probePeriodMs: 1000,
    probeTimeoutMsMin: 100,
    probeTimeoutMsMax: 500,
    closedProbeMs: 300,
    suspicionMs: 2500,
    closedSuspicionMs: 300,
    freshMs: 1000,
    lateMs: 250,
    absentAfterMs: 10_000,
    accusationBatchMs: 200,
    heartbeatIntervalMsMin: 5000,
    heartbeatPerMemberMs: 500,
    syncIntervalMs: 30_000,
  },
  /**
   * Several sites. The times are longer than an overlay network needs to change its path. With 5 members a killed process is detected
   * after 9 s and a silent one after 25 s.
   */
  wan: {
    ...COMMON,
    probePeriodMs: 4000,
    probeTimeoutMsMin: 300,
    probeTimeoutMsMax: 2000,
    closedProbeMs: 3000,
    suspicionMs: 15_000,
    closedSuspicionMs: 5000,
    freshMs: 4000,
    lateMs: 1000,
    absentAfterMs: 30_000,
    accusationBatchMs: 400,
    heartbeatIntervalMsMin: 15_000,
    heartbeatPerMemberMs: 500,
    syncIntervalMs: 60_000,
  },
  /**
   * All nodes on one machine, for tests and demonstrations. As fast as event loops that compete for the same CPU allow.
   */
  local: {
    ...COMMON,
    probePeriodMs: 500,
    probeTimeoutMsMin: 50,
    probeTimeoutMsMax: 250,
    closedProbeMs: 150,
    suspicionMs: 1000,
    closedSuspicionMs: 150,
    freshMs: 500,
    lateMs: 200,
    absentAfterMs: 5000,
    accusationBatchMs: 50,
    heartbeatIntervalMsMin: 1000,
    heartbeatPerMemberMs: 200,
    syncIntervalMs: 5000,
  },
} as const satisfies Record<string, MembershipOptions>

/** Resolves a preset to the options for nearby and for distant members. They are the same, except that `lan` uses `wan` for distant members. */
export const resolveMembershipPreset = (
  preset: keyof typeof MEMBERSHIP_PRESETS,
): { readonly options: MembershipOptions; readonly farOptions: MembershipOptions } => ({
  options: MEMBERSHIP_PRESETS[preset],
  farOptions: MEMBERSHIP_PRESETS[preset === 'lan' ? 'wan' : preset],
})

/** Time between two regular heartbeats of a node in a roster of `members`, itself included. */
export function heartbeatIntervalMs(options: MembershipOptions, members: number): number {
  return Math.max(options.heartbeatIntervalMsMin, members * options.heartbeatPerMemberMs)
}

/** The interval between anti-entropy rounds, which compare the member table with that of a random neighbour. */
export function syncIntervalMs(options: MembershipOptions, members: number): number {
  return options.syncIntervalMs * (1 + Math.max(0, Math.log2(members / options.fullMeshMax)))
}
