/**
 * Records since when the leader has seen each peer connected or not, and caught up or not. The autopilot's delays count from these
 * times. A new leader has no recorded times, so every delay starts again: the autopilot may act late, but never too early.
 */
import type { BootMs, PeerId } from '../base/index.ts'

/**
 * The largest lag, in entries, of a peer that keeps up. It covers the entries appended during one heartbeat round trip, with a margin. A
 * small lag alone is not enough at first, because a peer may have stalled just behind the leader. So when the peer first comes within
 * this lag, the leader's last index becomes its goal, and it has caught up once it reaches that index (Raft thesis §4.2.1, the last
 * round).
 */
const BEHIND_MAX = 256

interface PeerSighting {
  readonly peer: PeerId
  readonly isConnected: boolean
  /** The highest log index known to be replicated to the peer; `undefined` if the peer is neither a voter nor a learner. */
  readonly matchIndex: number | undefined
  /** The last index of the leader's log. */
  readonly lastIndex: number
  /** Whether the peer's latency to the leader is higher than on a LAN. */
  readonly isFar: boolean
}

export interface PeerHealthState {
  readonly isConnected: boolean
  /** When `isConnected` last changed. */
  readonly connectionSince: BootMs
  /** Since when the peer has been caught up; `undefined` while it is not. */
  readonly caughtUpSince: BootMs | undefined
  /** When the peer's latency to the leader rose above that of a LAN; `undefined` while the latency is low. */
  readonly farSince: BootMs | undefined
}

interface Known extends PeerHealthState {
  /** The index that the peer must reach to be caught up; `undefined` while it is disconnected or lags by more than `BEHIND_MAX`. */
  readonly goal: number | undefined
}

export class PeerHealthTracker {
  private known = new Map<PeerId, Known>()

  /** Records the present state of every admitted peer. Peers that are no longer listed are forgotten. */
  observe(sightings: readonly PeerSighting[], now: BootMs): void {
    this.known = new Map(sightings.map((seen) => [seen.peer, healthOf(seen, this.known.get(seen.peer), now)]))
  }

  of(peer: PeerId): PeerHealthState | undefined {
    return this.known.get(peer)
  }
}

function healthOf(seen: PeerSighting, before: Known | undefined, now: BootMs): Known {
  const { isConnected, matchIndex, lastIndex } = seen
  const connectionSince = before?.isConnected === isConnected ? before.connectionSince : now
  const isClose = isConnected && matchIndex !== undefined && lastIndex - matchIndex <= BEHIND_MAX
  const farSince = seen.isFar ? (before?.farSince ?? now) : undefined
  if (!isClose) return { isConnected, connectionSince, caughtUpSince: undefined, farSince, goal: undefined }
  const goal = before?.goal ?? lastIndex
  const caughtUpSince = before?.caughtUpSince ?? (matchIndex >= goal ? now : undefined)
  return { isConnected, connectionSince, caughtUpSince, farSince, goal }
}
