/** A way to a port on loopback that breaks as the link of a phone does. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

/** `silent`: connections swallow everything, also after the link is back. `reset`: they end at once. */
type LinkState = 'whole' | 'silent' | 'reset'

export class BreakableLink {
  private readonly server: Server
  private readonly sockets = new Set<Socket>()
  private state: LinkState = 'whole'

  constructor(port: number) {
    this.server = createServer((near) => {
      this.watch(near)
      if (this.state === 'whole') near.pipe(this.watch(connect(port, '127.0.0.1'))).pipe(near)
      else this.set(this.state)
    })
  }

  /** @returns `url` with the port of this link. */
  async open(url: string): Promise<string> {
    await once(this.server.listen(0, '127.0.0.1'), 'listening')
    return Object.assign(new URL(url), { port: `${(this.server.address() as AddressInfo).port}` }).href
  }

  set(state: LinkState): void {
    this.state = state
    if (state === 'reset') for (const socket of this.sockets) socket.destroy()
    if (state === 'silent') for (const socket of this.sockets) socket.unpipe().resume()
  }

  close(): void {
    this.set('reset')
    this.server.close()
  }

  private watch(socket: Socket): Socket {
    this.sockets.add(socket)
    return socket.on('error', () => undefined).on('close', () => this.sockets.delete(socket))
  }
}
