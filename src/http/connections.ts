/**
 * Limits the number of connections. Any client can open many and stay silent, so at the limit the longest-idle connection is closed
 * instead of refusing new clients; its client can reconnect. A connection whose request is being answered is never closed.
 */
import type { Server, Socket } from 'node:net'
import { LIMITS } from '../base/index.ts'

export class ConnectionLimiter {
  /**
   * Idle connections, the longest idle first. The key is the client's address and port, because a TLS connection has
   * two sockets.
   */
  private readonly waiting = new Map<string, Socket>()
  private readonly connectionsMax: number
  private open = 0

  constructor(connectionsMax: number = LIMITS.facadeConnectionsMax) {
    this.connectionsMax = connectionsMax
  }

  watch(server: Server): void {
    server.on('connection', (socket: Socket) => {
      const end = clientEnd(socket)
      this.open += 1
      this.waiting.set(end, socket)
      socket.once('close', () => {
        this.open -= 1
        this.waiting.delete(end)
      })
      if (this.open > this.connectionsMax) this.makeSpace()
    })
  }

  /** Protects the connection from being closed at the limit. Call it once the whole request has been received. */
  busy(socket: Socket): void {
    this.waiting.delete(clientEnd(socket))
  }

  /** Allows the connection to be closed at the limit again. Call it once the response has been sent. */
  idle(socket: Socket): void {
    if (!socket.destroyed) this.waiting.set(clientEnd(socket), socket)
  }

  private makeSpace(): void {
    const [longest] = this.waiting.values()
    longest?.destroy()
  }
}

/** Caches each socket's key, which is expensive to build and needed twice per request. */
const ends = new WeakMap<Socket, string>()

function clientEnd(socket: Socket): string {
  const known = ends.get(socket)
  if (known !== undefined) return known
  const end = `${socket.remoteAddress} ${socket.remotePort}`
  ends.set(socket, end)
  return end
}
