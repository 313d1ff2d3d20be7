/**
 * The gossip topic of the scope, for small, rare, signed announcements to all peers.
 *
 * The gossipsub of js-libp2p can stop for good, silently, while the connection lasts (issues 3531, 3598, 2771), because
 * its stream was reset, or was on a duplicate connection that closed. A watchdog checks for each confirmed link what
 * gossip needs: one open stream in each direction and the peer's subscription. If something is missing for a while, it
 * repairs that in two steps, and counts both. First it runs identify again, which makes gossipsub open a stream that it
 * knows to be gone. A busy peer may not answer in time, so that is repeated. If it does not help, it replaces the connection.
 */

import { type GossipSub, type Message, TopicValidatorResult } from '@libp2p/gossipsub'
import type { Connection, Stream } from '@libp2p/interface'
import { type Clock, checkLimit, type PeerId, type ScopeId } from '../base/index.ts'
import type { NetworkCounters } from './counters.ts'
import { fromLibp2pPeerId } from './identity.ts'
import type { Link } from './link.ts'
import { gossipTopic } from './protocols.ts'
import type { NetSettings } from './settings.ts'

const GOSSIPSUB_PREFIX = '/meshsub/'

interface GossipInit {
  readonly gossipsub: GossipSub
  readonly scopeId: ScopeId
  readonly settings: NetSettings
  readonly clock: Clock
  readonly counters: NetworkCounters
  readonly isAdmitted: (peer: PeerId) => boolean
  readonly links: () => readonly Link[]
  /** Passes a received gossip message to the node's handlers. Never throws. */
  readonly deliver: (from: PeerId, message: Uint8Array) => void
  /** Runs identify, which makes gossipsub check the connection again. Does not reject. */
  readonly identify: (link: Link) => Promise<void>
  readonly hangUp: (link: Link, reason: string) => void
}

/** Repair state of a link on which a gossip stream or the peer's subscription is missing. */
interface Silence {
  readonly sinceMs: number
  renewals: number
}

export class GossipService {
  private readonly init: GossipInit
  private readonly topic: string
  private readonly silences = new WeakMap<Link, Silence>()
  private timer: NodeJS.Timeout | undefined

  constructor(init: GossipInit) {
    this.init = init
    this.topic = gossipTopic(init.scopeId)
  }

  start(): void {
    const { gossipsub, settings } = this.init
    gossipsub.topicValidators.set(this.topic, (_relay, message) => this.validate(message))
    gossipsub.addEventListener('gossipsub:message', ({ detail }) => this.onMessage(detail.msg))
    gossipsub.subscribe(this.topic)
    this.timer = setInterval(() => this.check(), settings.gossipCheckMs)
  }

  stop(): void {
    clearInterval(this.timer)
  }

  /** Resolves once the message has been handed to the peers' streams, even if there are no peers. */
  async publish(message: Uint8Array): Promise<void> {
    const { gossipBytesMax } = this.init.settings
    checkLimit('a gossip message in bytes', message.byteLength, gossipBytesMax)
    await this.init.gossipsub.publish(this.topic, message)
    this.init.counters.count('gossipPublished')
  }

  /** Checks that a message's author is admitted and its size is allowed. The signature and the relaying peer have already been verified. */
  private validate(message: Message): TopicValidatorResult {
    const author = authorOf(message)
    // This node's roster may not contain the author yet, so ignore the message without penalising the relaying peer.
    if (author === undefined || !this.init.isAdmitted(author))
      return this.refused(TopicValidatorResult.Ignore)
    const isTooLong = message.data.byteLength > this.init.settings.gossipBytesMax
    return isTooLong ? this.refused(TopicValidatorResult.Reject) : TopicValidatorResult.Accept
  }

  private refused(result: TopicValidatorResult): TopicValidatorResult {
    this.init.counters.count('gossipRefused')
    return result
  }

  private onMessage(message: Message): void {
    const author = authorOf(message)
    if (message.topic !== this.topic || author === undefined) return
    this.init.counters.count('gossipReceived')
    this.init.deliver(author, message.data)
  }

  private check(): void {
    const subscribers = new Set(this.init.gossipsub.getSubscribers(this.topic).map(String))
    for (const link of this.init.links()) {
      const missing = missingPart(link.connection, subscribers.has(link.peer))
      if (missing === undefined) this.silences.delete(link)
      else this.heal(link, missing)
    }
  }

  private heal(link: Link, missing: string): void {
    const { clock, settings, counters, identify, hangUp } = this.init
    const now = clock.now()
    const silence = this.silences.get(link) ?? { sinceMs: now, renewals: 0 }
    this.silences.set(link, silence)
    const silentMs = now - silence.sinceMs
    if (silentMs >= settings.gossipHangUpMs) {
      hangUp(link, `gossip stopped: no ${missing}`)
    } else if (silentMs >= settings.gossipRenewMs * 2 ** silence.renewals) {
      silence.renewals += 1
      counters.count('gossipHeals')
      void identify(link)
    }
  }
}

/** Names the first gossip prerequisite that the connection lacks (a stream or the subscription), or returns `undefined`. */
function missingPart(connection: Connection, isSubscriber: boolean): string | undefined {
  const streams = connection.streams.filter(
    ({ protocol, status }) => protocol.startsWith(GOSSIPSUB_PREFIX) && status === 'open',
  )
  const canWrite = (stream: Stream) => stream.direction === 'outbound' && stream.writeStatus === 'writable'
  const canRead = (stream: Stream) =>
    stream.direction === 'inbound' && stream.remoteWriteStatus === 'writable'
  if (!streams.some(canWrite)) return 'outbound stream'
  if (!streams.some(canRead)) return 'inbound stream'
  return isSubscriber ? undefined : 'subscription'
}

function authorOf(message: Message): PeerId | undefined {
  return message.type === 'signed' ? fromLibp2pPeerId(message.from) : undefined
}
