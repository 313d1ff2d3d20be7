/**
 * Yamux with two corrections.
 *
 * *Failures.* `@libp2p/yamux` announces a new stream in a microtask of its own (`onCreateStream`). If the socket
 * fails between the call and that microtask, the write throws outside of every promise and ends the process. It is
 * enough that a peer is killed while a stream to it is being opened. So a write to a connection that is closed or
 * closing is dropped here. The `close` event follows in any case, and ends the muxer and its streams.
 *
 * *Window updates.* Each update has to be encrypted and written, and wakes the peer. The package enlarges a window only
 * if it is used up within four round trips. Here a stream doubles its window whenever half of it is used, up to the
 * package's maximum. The credit of our own protocols limits the data in flight.
 */
import type { MessageStream, StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import { yamux } from '@libp2p/yamux'
import { LIMITS } from '../base/index.ts'

/** A named alias, so that the generated type declarations do not refer to the internals of `@libp2p/yamux`. */
type MakeFactory = ReturnType<typeof yamux>

const makeFactory: MakeFactory = yamux({
  maxInboundStreams: LIMITS.connectionStreamsMax,
  maxOutboundStreams: LIMITS.connectionStreamsMax,
  // Probes keep the connections of neighbours open, and the others close when they are idle.
  keepAliveInterval: 600_000,
})

export function createYamuxMuxer(...components: Parameters<MakeFactory>): StreamMuxerFactory {
  const factory = makeFactory(...components)
  const create = factory.createStreamMuxer.bind(factory)
  factory.createStreamMuxer = (connection) => withFewUpdates(create(withSendErrorsIgnored(connection)))
  return factory
}

function withSendErrorsIgnored(connection: MessageStream): MessageStream {
  const send = connection.send.bind(connection)
  connection.send = (data) => {
    try {
      return send(data)
    } catch {
      return false
    }
  }
  return connection
}

/** Private members of the `@libp2p/yamux` muxer. `test/net/muxer.test.ts` fails if an upgrade changes them. */
interface WithNewStream {
  _newStream(...args: unknown[]): {
    recvWindow: number
    readonly recvWindowCapacity: number
    readonly maxStreamWindowSize: number
    sendWindowUpdate(): void
  }
}

function withFewUpdates<Muxer extends StreamMuxer>(muxer: Muxer): Muxer {
  const inner = muxer as unknown as WithNewStream
  const newStream = inner._newStream.bind(inner)
  inner._newStream = (...args) => {
    const stream = newStream(...args)
    const sendUpdate = stream.sendWindowUpdate.bind(stream)
    stream.sendWindowUpdate = () => {
      const used = stream.recvWindow - stream.recvWindowCapacity
      // The first update, sent while the window is unused, opens the stream and must not be suppressed.
      if (used === 0) return sendUpdate()
      if (used < stream.recvWindow / 2) return
      stream.recvWindow = Math.min(2 * stream.recvWindow, stream.maxStreamWindowSize)
      sendUpdate()
    }
    return stream
  }
  return muxer
}
