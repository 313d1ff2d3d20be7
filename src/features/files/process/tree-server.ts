import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { createServer, type Server, type TLSSocket } from 'node:tls'
import { CodedError, LIMITS } from '../../../base/index.ts'
import type { Served } from './operations.ts'
import { endWhenSilent, TLS } from './secure-channel.ts'
import { sendTree } from './send.ts'
import type { TreeSource } from './served-tree.ts'
import { VERSION } from './wire.ts'

const ID_BYTES = 16
const KEY_BYTES = 32
const HANDSHAKE_MS = 10_000

interface Offer {
  readonly tree: TreeSource
  readonly served: Served
  readonly connections: Set<TLSSocket>
}

/** Offers trees on one port, which is open only while there are any. Each tree has a key of its own. */
export class TreeServer {
  private readonly offers = new Map<string, Offer>()
  /** The tree that a connection has proved to know. */
  private readonly asked = new WeakMap<TLSSocket, Offer>()
  private server: Server | undefined
  private listening: Promise<number> | undefined

  async serve(tree: TreeSource): Promise<Served> {
    if (this.offers.size >= LIMITS.filesServedMax)
      throw new CodedError('limit.exceeded', {
        what: 'the number of offered folders',
        got: this.offers.size + 1,
        max: LIMITS.filesServedMax,
      })
    const id = randomBytes(ID_BYTES).toString('base64url')
    this.listening ??= this.listen()
    const key = randomBytes(KEY_BYTES).toString('base64url')
    const served = { id, port: await this.listening, key, version: VERSION }
    this.offers.set(id, { tree, served, connections: new Set() })
    return served
  }

  /** Ends running transfers of the tree as well. */
  stopServing(id: string): void {
    const offer = this.offers.get(id)
    if (offer === undefined) return
    this.offers.delete(id)
    for (const socket of offer.connections) socket.destroy()
    if (this.offers.size > 0) return
    this.server?.close()
    this.server = undefined
    this.listening = undefined
  }

  private async listen(): Promise<number> {
    const server = createServer({
      ...TLS,
      handshakeTimeout: HANDSHAKE_MS,
      noDelay: true,
      pskCallback: (socket, id) => {
        const offer = this.offers.get(id)
        if (offer === undefined) return null
        this.asked.set(socket, offer)
        return Buffer.from(offer.served.key, 'base64url')
      },
    })
    server.maxConnections = LIMITS.filesConnectionsMax
    server.on('secureConnection', (socket) => this.connected(socket))
    // A stranger that does not know a key is turned away without a word.
    server.on('tlsClientError', () => undefined)
    this.server = server
    server.listen(0)
    await once(server, 'listening')
    return (server.address() as AddressInfo).port
  }

  private connected(socket: TLSSocket): void {
    const offer = this.asked.get(socket)
    socket.on('error', () => undefined)
    if (offer === undefined || !this.offers.has(offer.served.id)) return void socket.destroy()
    offer.connections.add(socket)
    socket.once('close', () => offer.connections.delete(socket))
    endWhenSilent(socket)
    // The receiver reports why a transfer has failed.
    sendTree(offer.tree, socket).catch(() => undefined)
  }
}
