import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'

/** A TCP port that no program uses at this moment. It is tried on loopback, so that nothing listens on a network for it. */
export async function freePort(): Promise<number> {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}
