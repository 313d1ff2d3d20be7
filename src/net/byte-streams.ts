/** Byte streams between connected nodes, opened on demand. */
import type { Duplex } from 'node:stream'
import type { Connection, Stream } from '@libp2p/interface'
import { CodedError, LIMITS, limitExceeded, type PeerId, type ScopeId } from '../base/index.ts'
import { StreamWindowBudget } from './active-streams.ts'
import { ByteStream, type SharedStreamState } from './byte-stream.ts'
import type { TrafficCounts } from './counters.ts'
import type { Libp2pHost } from './host.ts'
import { fromLibp2pPeerId } from './identity.ts'
import type { Link } from './link.ts'
import type { LinkTable } from './link-table.ts'
import { byteStreamProtocol } from './protocols.ts'
import { ReceiveWindowPool } from './window-pool.ts'

type StreamHandler = (from: PeerId, stream: Duplex) => void

const MAX_STREAMS = { maxInboundStreams: LIMITS.byteStreamsMax, maxOutboundStreams: LIMITS.byteStreamsMax }

export class ByteStreamService {
  private readonly links: LinkTable
  private readonly protocol: string
  private readonly traffic: TrafficCounts
  private readonly pool = new ReceiveWindowPool()
  private readonly shares = new WeakMap<Connection, SharedStreamState>()
  private handler: StreamHandler | undefined

  constructor(links: LinkTable, scopeId: ScopeId, traffic: TrafficCounts) {
    this.links = links
    this.traffic = traffic
    this.protocol = byteStreamProtocol(scopeId)
  }

  async serve(host: Libp2pHost): Promise<void> {
    await host.handle(this.protocol, (stream, connection) => this.accept(stream, connection), MAX_STREAMS)
  }

  /** Sets the handler for streams that other nodes open. Without one, they are reset. */
  onStream(handler: StreamHandler): void {
    this.handler = handler
  }

  /**
   * Opens a stream to a connected peer. It is reset when the connection ends.
   * @throws CodedError `net.peer_unreachable`, `limit.exceeded`
   */
  async open(peer: PeerId, signal: AbortSignal): Promise<Duplex> {
    const link = this.links.connectedTo(peer)
    if (link === undefined) throw new CodedError('net.peer_unreachable', { peer })
    if (!this.pool.take()) throw tooMany()
    try {
      const { maxOutboundStreams } = MAX_STREAMS
      const stream = await link.connection.newStream(this.protocol, { signal, maxOutboundStreams })
      return this.wrap(stream, link)
    } catch (cause) {
      this.pool.give(LIMITS.streamWindowBytesMin)
      throw new CodedError('net.peer_unreachable', { peer }, { cause })
    }
  }

  areOpenOn({ streams }: Connection): boolean {
    return streams.some(({ protocol }) => protocol === this.protocol)
  }

  private accept(stream: Stream, connection: Connection): void {
    const peer = fromLibp2pPeerId(connection.remotePeer)
    const link = peer === undefined ? undefined : this.links.connectedTo(peer)
    if (link?.connection === connection && this.handler !== undefined && this.pool.take())
      this.handler(link.peer, this.wrap(stream, link))
    else stream.abort(new CodedError('operation.cancelled', { what: 'the stream' }))
  }

  private wrap(stream: Stream, { connection, turns }: Link): Duplex {
    const { pool, traffic } = this
    const shares = this.shares.get(connection) ?? { pool, traffic, turns, active: new StreamWindowBudget() }
    this.shares.set(connection, shares)
    return new ByteStream(stream, shares)
  }
}

const tooMany = (): CodedError =>
  limitExceeded('the data under way in forwarded connections', 'too much', `${LIMITS.streamBytesMax} bytes`)
