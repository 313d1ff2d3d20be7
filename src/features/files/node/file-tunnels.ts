/**
 * Tunnels file transfers from a loopback port through the node-to-node connection, for firewalls that block other ports. This is slower,
 * so a direct connection is tried first.
 */

import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { LIMITS, type PeerId } from '../../../base/index.ts'
import {
  ignoreStreamErrors,
  readFirstBytes,
  resetConnection,
  STREAM_STATUS,
  type StreamRouter,
  spliceConnections,
} from '../../../node/peers/index.ts'
import { FILES_STREAM } from './messages.ts'

export class FileTunnels {
  private readonly streams: StreamRouter
  private readonly servers = new Map<PeerId, Promise<Server>>()

  constructor(streams: StreamRouter) {
    this.streams = streams
  }

  /** Returns the loopback port that tunnels to `peer`. It is opened on first use and stays open for later transfers. */
  async portTo(peer: PeerId): Promise<number> {
    const listening = this.servers.get(peer) ?? this.listen(peer)
    this.servers.set(peer, listening)
    return ((await listening).address() as AddressInfo).port
  }

  stop(): void {
    for (const listening of this.servers.values()) void listening.then((server) => server.close())
    this.servers.clear()
  }

  private async listen(peer: PeerId): Promise<Server> {
    const server = createServer(
      { allowHalfOpen: true, noDelay: true },
      (socket) => void this.pass(peer, socket),
    )
    server.listen(0, '127.0.0.1').unref()
    await once(server, 'listening')
    return server
  }

  private async pass(peer: PeerId, socket: Socket): Promise<void> {
    ignoreStreamErrors(socket)
    try {
      const stream = await this.streams.open(peer, AbortSignal.timeout(LIMITS.filesSilentMsMax))
      stream.write(FILES_STREAM.header)
      const answer = await readFirstBytes(stream, 1)
      if (answer?.[0] === STREAM_STATUS.connected) spliceConnections(socket, stream)
      else {
        stream.destroy()
        resetConnection(socket)
      }
    } catch {
      // The files process reports the error once all routes have failed.
      resetConnection(socket)
    }
  }
}
