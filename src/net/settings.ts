/** Network limits and timeouts, in one record so that tests can lower them. `LIMITS` explains the memory limits; timeouts are set here. */
import { LIMITS } from '../base/index.ts'

export interface NetSettings {
  readonly messageBytesMax: number
  readonly windowBytesMax: number
  readonly taskWindowBytesMax: number
  readonly queueBytesMax: number
  readonly queueMessagesMax: number
  readonly gossipBytesMax: number
  /** TCP connect timeout for one address. */
  readonly addressDialTimeoutMs: number
  /** Handshake timeout after TCP has connected. A starting node handshakes with all neighbours at once, and must repeat any that time out. */
  readonly handshakeTimeoutMs: number
  /** Overall timeout for dialling all addresses of a peer. */
  readonly dialTimeoutMs: number
  /** A connection is closed if the peer does not confirm it within this time. Such a peer has refused this node, or hangs. */
  readonly confirmTimeoutMs: number
  /** Two connections between the same peers that open within this time count as a simultaneous dial. */
  readonly simultaneousMs: number
  /** The peer with the higher id waits this long before it dials, so that as a rule only the lower one does. */
  readonly dialGraceMs: number
  /** First pause between two attempts to reach a peer. It doubles, with jitter. */
  readonly redialMsMin: number
  /** Maximum redial delay while few peers are unreachable. A returning machine that cannot dial this one is found within this time. */
  readonly redialMsUsual: number
  /** Maximum redial delay while many peers are unreachable. Below it, the delay scales to keep the node at about one dial per second. */
  readonly redialMsMax: number
  /**
   * Longest pause before the first new dial after the other side or the network has ended a connection. It is short,
   * because a peer that restarted is back soon, and a peer that died should be noticed soon. The lower peer id uses the
   * first half of this time.
   */
  readonly quickRedialMsMax: number
  /** How long a peer without a connection is dialled after something was sent to it. */
  readonly demandMs: number
  /** A connection to a peer that is neither a neighbour nor wanted is closed after this long without a message of our protocols. */
  readonly idleCloseMs: number
  /** Largest number of wanted peers, in addition to the neighbours. */
  readonly wantedPeersMax: number
  /** Maximum number of connections to peers that are neither neighbours nor wanted. */
  readonly spareLinksMax: number
  /** Interval at which the node's own addresses are checked. */
  readonly addressCheckMs: number
  /** A connection that lasts less than this counts as a failed attempt, so that an unstable peer is not dialled in a loop. */
  readonly stableMs: number
  /** After this many failed attempts the Kad-DHT is asked for the peer's address. */
  readonly lookupAfterFailures: number
  /** Like `lookupAfterFailures`, but for a neighbour. The default is reached after about two minutes. */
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
   * Identify is rerun when gossip with a connected peer has been down for this long, and then at each doubling of that time. A new
   * connection needs a few round trips to start gossip.
   */
  readonly gossipRenewMs: number
  /** The connection is replaced when gossip with the peer has been down for this long. A busy peer needs many seconds to answer. */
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
  // Far longer than the time between two probes from the same neighbour (20 neighbours, one probe per second).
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
