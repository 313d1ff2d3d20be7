/**
 * Limits and times of the network, in one record so that tests can lower them. `LIMITS` explains the memory limits; the
 * times are set here.
 */
import { LIMITS } from '../base/index.ts'

export interface NetSettings {
  readonly messageBytesMax: number
  readonly windowBytesMax: number
  readonly taskWindowBytesMax: number
  readonly queueBytesMax: number
  readonly queueMessagesMax: number
  readonly gossipBytesMax: number
  /** Time to reach one address. */
  readonly addressDialTimeoutMs: number
  /**
   * Time for the handshake at an address that was reached. A node that starts has one with every neighbour at once, and
   * each that is given up has to be repeated.
   */
  readonly handshakeTimeoutMs: number
  /** Time to dial all addresses of a peer. */
  readonly dialTimeoutMs: number
  /**
   * A connection is closed if the other side does not confirm it within this time, because it has refused this node or
   * hangs.
   */
  readonly confirmTimeoutMs: number
  /** Two connections of a pair that opened within this time were dialled by both sides at once. */
  readonly simultaneousMs: number
  /** The peer with the higher id waits this long before it dials, so that as a rule only the lower one does. */
  readonly dialGraceMs: number
  /** First pause between two attempts to reach a peer. It doubles, with jitter. */
  readonly redialMsMin: number
  /**
   * Longest pause between two attempts while few peers are missing. A returning machine that cannot dial this one is found
   * within this time.
   */
  readonly redialMsUsual: number
  /** The same while many are missing. Between the two, the pause keeps the node at about one dial per second. */
  readonly redialMsMax: number
  /**
   * Longest pause before the first new dial after the other side or the network has ended a connection. It is short,
   * because a peer that restarted is back soon, and a peer that died should be noticed soon. The lower peer id uses the
   * first half of this time.
   */
  readonly quickRedialMsMax: number
  /** How long a peer without a connection is dialled after something was sent to it. */
  readonly demandMs: number
  /** A connection that neither side keeps is closed when no message of our protocols has passed it for this long. */
  readonly idleCloseMs: number
  /** Largest number of wanted peers, in addition to the neighbours. */
  readonly wantedPeersMax: number
  /** Largest number of connections that this node does not keep itself. */
  readonly spareLinksMax: number
  /** Interval at which the node's own addresses are checked. */
  readonly addressCheckMs: number
  /**
   * A connection that ended sooner counts as another failed attempt, so that an unstable peer is not dialled in a loop.
   */
  readonly stableMs: number
  /** After this many failed attempts the Kad-DHT is asked for the peer's address. */
  readonly lookupAfterFailures: number
  /** The same for a neighbour: after about two minutes. */
  readonly neighbourLookupAfterFailures: number
  readonly lookupTimeoutMs: number
  /** First pause before a stream is reopened after a reset. It doubles, with jitter. */
  readonly reopenMsMin: number
  readonly reopenMsMax: number
  /** After this many failed attempts to open one stream, the connection is closed and dialled again. */
  readonly reopenAttemptsMax: number
  /** Interval at which gossip's streams are checked. */
  readonly gossipCheckMs: number
  /**
   * When a connected peer has lacked gossip for this long, identify is run again, and again each time that the time
   * has doubled. A new connection needs a few round trips for gossip.
   */
  readonly gossipRenewMs: number
  /** When a connected peer has lacked gossip for this long, its connection is replaced. A busy peer needs many seconds. */
  readonly gossipHangUpMs: number
  /** A peer is barred after this many broken frames within `abuseWindowMs`. */
  readonly violationsMax: number
  readonly abuseWindowMs: number
  /** How long a peer is barred the first time. It doubles each time, up to `barredMsMax`. */
  readonly barredMsMin: number
  readonly barredMsMax: number
}

export const DEFAULT_SETTINGS: NetSettings = {
  messageBytesMax: LIMITS.peerMessageBytesMax,
  windowBytesMax: LIMITS.peerWindowBytesMax,
  taskWindowBytesMax: LIMITS.taskWindowBytesMax,
  queueBytesMax: LIMITS.peerQueueBytesMax,
  queueMessagesMax: LIMITS.peerQueueMessagesMax,
  gossipBytesMax: LIMITS.gossipMessageBytesMax,
  addressDialTimeoutMs: 1500,
  handshakeTimeoutMs: 4000,
  dialTimeoutMs: 10_000,
  confirmTimeoutMs: 10_000,
  simultaneousMs: 5000,
  dialGraceMs: 1000,
  redialMsMin: 100,
  redialMsUsual: 4000,
  redialMsMax: 15_000,
  quickRedialMsMax: 100,
  demandMs: 10_000,
  // Far longer than a neighbour's probes take to come round (20 neighbours, one probe per second).
  idleCloseMs: 120_000,
  wantedPeersMax: LIMITS.wantedPeersMax,
  spareLinksMax: LIMITS.spareLinksMax,
  addressCheckMs: 2000,
  stableMs: 5000,
  lookupAfterFailures: 3,
  neighbourLookupAfterFailures: 32,
  lookupTimeoutMs: 5000,
  reopenMsMin: 50,
  reopenMsMax: 2000,
  reopenAttemptsMax: 6,
  gossipCheckMs: 2000,
  gossipRenewMs: 4000,
  gossipHangUpMs: 30_000,
  violationsMax: 5,
  abuseWindowMs: 60_000,
  barredMsMin: 5000,
  barredMsMax: 300_000,
}
