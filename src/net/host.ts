/**
 * The libp2p host. Each setting that differs from its default has its reason beside it; issue numbers are those of
 * js-libp2p.
 */
import { type GossipSub, gossipsub } from '@libp2p/gossipsub'
import { type Identify, type IdentifyPush, identify, identifyPush } from '@libp2p/identify'
import type { ConnectionGater, Libp2p, PrivateKey } from '@libp2p/interface'
import { type KadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { type Ping, ping } from '@libp2p/ping'
import { createLibp2p } from 'libp2p'
import { LIMITS, type ScopeId } from '../base/index.ts'
import { readInstalledVersion } from '../os/index.ts'
import { selectAnnouncedAddresses } from './addresses.ts'
import type { Dialler } from './dialler.ts'
import { createNoiseEncrypter } from './encrypter.ts'
import { formatGreeting } from './greeting.ts'
import { DynamicListeners } from './listeners.ts'
import { createOnDemandKadDht } from './locate.ts'
import { createYamuxMuxer } from './muxer.ts'
import { compareAddressRanks } from './nearness.ts'
import { gossipTopic, identifyProtocolPrefix, kadProtocol, libp2pProtocolPrefix } from './protocols.ts'
import type { Relays } from './relays.ts'
import type { NetSettings } from './settings.ts'

type Services = {
  identify: Identify
  identifyPush: IdentifyPush
  ping: Ping
  gossipsub: GossipSub
  kad: KadDHT
  listeners: DynamicListeners
}

export type Libp2pHost = Libp2p<Services>

interface HostInit {
  readonly privateKey: PrivateKey
  readonly scopeId: ScopeId
  readonly listen: readonly string[]
  readonly announce: readonly string[]
  readonly gate: ConnectionGater
  readonly dialler: Dialler
  readonly relays?: Relays
  readonly settings: NetSettings
}

/** Creates the host without starting it. */
export function createLibp2pHost(init: HostInit): Promise<Libp2pHost> {
  return createLibp2p<Services>({
    start: false,
    privateKey: init.privateKey,
    nodeInfo: { userAgent: formatGreeting(readInstalledVersion()) },
    addresses: {
      listen: [...init.listen],
      appendAnnounce: [...init.announce],
      announceFilter: (all) => selectAnnouncedAddresses(init.announce, all),
    },
    // Disable the default two-minute inactivity timeout, because `link-monitor.ts` closes idle connections.
    transports: [
      init.dialler.transport({ inboundSocketInactivityTimeout: 0, outboundSocketInactivityTimeout: 0 }),
      ...(init.relays ? [init.relays.transport] : []),
    ],
    connectionEncrypters: [createNoiseEncrypter],
    streamMuxers: [createYamuxMuxer],
    connectionGater: { ...init.gate, ...init.relays?.gate },
    connectionManager: {
      addressSorter: compareAddressRanks,
      maxConnections: LIMITS.connectionsMax,
      // The default of 5 per second and address is too low for a household behind one NAT, or many nodes on loopback.
      inboundConnectionThreshold: LIMITS.inboundConnectionsPerSecondMax,
      maxIncomingPendingConnections: LIMITS.pendingConnectionsMax,
      // Use the whole dial timeout, because libp2p's single address stands for all of the peer's addresses. `Dialler` times out each one itself.
      addressDialTimeout: init.settings.dialTimeoutMs,
      dialTimeout: init.settings.dialTimeoutMs,
      // Disable libp2p's reconnects, which Kad-DHT would trigger for its closest peers. Only `reconnector.ts` may reconnect peers.
      maxParallelReconnects: 0,
    },
    // Disabled because libp2p's monitor pings at most every 5 s and closes busy connections (issues 3463, 3504). `membership` detects failures instead.
    connectionMonitor: { enabled: false },
    services: services(init),
  })
}

function services({ scopeId, settings, relays }: HostInit) {
  const protocolPrefix = libp2pProtocolPrefix(scopeId)
  return {
    listeners: (components: ConstructorParameters<typeof DynamicListeners>[0]) =>
      new DynamicListeners(components),
    // Identify is run manually on confirmed links only. It makes gossip and Kad-DHT open streams, which would be lost silently on a duplicate connection.
    identify: identify({
      protocolPrefix: identifyProtocolPrefix(scopeId),
      runOnConnectionOpen: false,
      // The greeting may still be under way when the link is confirmed.
      maxInboundStreams: 2,
      maxOutboundStreams: 2,
    }),
    identifyPush: identifyPush({ protocolPrefix }),
    ping: ping({ protocolPrefix }),
    ...(relays && { relay: relays.server }),
    gossipsub: gossipsub({
      globalSignaturePolicy: 'StrictSign',
      allowedTopics: [gossipTopic(scopeId)],
      fallbackToFloodsub: false,
      // Drops duplicates before their signature is verified. gossipsub's regular duplicate cache is filled only after verification.
      fastMsgIdFn: ({ from, seqno }) =>
        `${Buffer.from(from ?? []).toString('base64')}.${Buffer.from(seqno ?? []).toString('base64')}`,
      // Disable the shared-IP penalty. By default, more than 10 peers behind one address (a household, a test machine) silently get no gossip.
      scoreParams: { IPColocationFactorWeight: 0 },
      // The first node of a mesh has no peer to publish to, which is not an error.
      allowPublishToZeroTopicPeers: true,
      // This node's own messages go directly to every connected peer. They are rare and small, and need not wait for the gossip mesh.
      floodPublish: true,
      // Forwarding only has to reach peers without a connection to the author, so few links suffice (the defaults of D,
      // Dlo and Dhi are 6, 4 and 12).
      D: 3,
      Dlo: 2,
      Dhi: 4,
      Dout: 1,
      Dscore: 2,
      // Minimise announcements of past messages, since anti-entropy recovers losses. The default (25 % of peers each second) is a third of idle traffic.
      Dlazy: 1,
      gossipFactor: 0,
      doPX: false,
      maxInboundDataLength: LIMITS.gossipFrameBytesMax,
      maxOutboundBufferSize: LIMITS.gossipQueueBytesMax,
    }),
    kad: createOnDemandKadDht({
      protocol: kadProtocol(scopeId),
      // With the defaults (client mode, private addresses removed) the routing table would stay empty on a LAN.
      clientMode: false,
      peerInfoMapper: passthroughMapper,
      datastorePrefix: `/populi/${scopeId}/kad`,
      networkDialTimeout: { minTimeout: settings.addressDialTimeoutMs, maxTimeout: settings.dialTimeoutMs },
    }),
  }
}
