import { PROTOCOLS, type Protocol } from './protocols.ts'

/** Monotonic event counters. `telemetry` shows them, and tests check them. */
const NAMES = [
  /** Inbound and outbound connections that the connection gate rejected. */
  'connectionsRefused',
  /** Connections closed as duplicates of another connection to the same peer. */
  'duplicatesClosed',
  /** Connections closed because the other side did not confirm them in time. */
  'linksUnconfirmed',
  /** Connections closed because a stream could not be opened again. */
  'linksGivenUp',
  /** Connections closed because the peer is no longer admitted. */
  'linksExpelled',
  /** Connections closed because the node considered the peer dead. */
  'linksHungUp',
  /** Connections closed because neither side used them any more. */
  'linksIdledOut',
  /** Connections evicted because more than `spareLinksMax` were open to peers that this node does not need. */
  'linksEvicted',
  /** On-demand connection requests rejected because `wantedPeersMax` was reached. */
  'demandRefused',
  /** Changes of the node's own addresses that were announced to its peers. */
  'addressChanges',
  /** Peers temporarily banned and disconnected for repeatedly sending invalid frames. */
  'peersBarred',
  /** Streams opened again after a reset. */
  'streamsReopened',
  /** Frames that were empty, too long or cut off, and invalid credit words. The stream was reset. */
  'malformedFrames',
  /** Frames that exceeded the sender's flow-control credit. The stream was reset. */
  'creditViolations',
  /** Messages refused by `send` because the queue was full. */
  'queueFull',
  /** Messages that `send` accepted, and that were lost with their stream before they were written completely. */
  'messagesDropped',
  'messagesSent',
  'messagesReceived',
  /** Handlers (of messages, peers or gossip) that threw. */
  'handlerFailures',
  'dialFailures',
  /** Searches for a peer's address in the Kad-DHT. */
  'lookups',
  /** Addresses of peers that are not multiaddrs or name another peer. */
  'addressesIgnored',
  'identifyFailures',
  'gossipPublished',
  'gossipReceived',
  /** Gossip messages of authors that are not admitted, or above the size limit. */
  'gossipRefused',
  /** How often libp2p's identify protocol was rerun to reopen gossip streams that had silently stopped. */
  'gossipHeals',
  /** Connections replaced because gossip stayed broken even after rerunning libp2p's identify protocol. */
  'gossipHangUps',
] as const

export type CounterName = (typeof NAMES)[number]

/** The traffic of one protocol since the node started. Bytes are counted before encryption. */
export interface TrafficCounts {
  messagesSent: number
  messagesReceived: number
  bytesSent: number
  bytesReceived: number
}

const nothing = (): TrafficCounts => ({
  messagesSent: 0,
  messagesReceived: 0,
  bytesSent: 0,
  bytesReceived: 0,
})

export class NetworkCounters {
  readonly values: Record<CounterName, number>
  /** Traffic per protocol. Streams update it directly, to save a method call per message. */
  readonly traffic = Object.fromEntries(PROTOCOLS.map((protocol) => [protocol, nothing()])) as Record<
    Protocol,
    TrafficCounts
  >
  /** The traffic of byte streams, which carry forwarded connections and files. */
  readonly byteStreams = nothing()

  constructor() {
    this.values = Object.fromEntries(NAMES.map((name) => [name, 0])) as Record<CounterName, number>
  }

  count(name: CounterName, by = 1): void {
    this.values[name] += by
  }
}
