/** A SOCKS5 server (RFC 1928 and 1929) that knows only CONNECT. As a program, it listens on the address of its argument. */
import { once } from 'node:events'
import { connect, createServer, type Server, type Socket } from 'node:net'

const [NO_PASSWORD, PASSWORD, NAME] = [0, 2, 3]
const reply = (status: number): Buffer => Buffer.from([5, status, 0, 1, 0, 0, 0, 0, 0, 0])

interface SocksOptions {
  /** `USER:PASSWORD`. */
  readonly account?: string
  /** The address at which the proxy reaches a host. */
  readonly resolve?: (host: string) => string
}

export function createSocksServer(options: SocksOptions = {}): Server {
  return createServer((client) => {
    client.on('error', () => undefined)
    serve(client, options).catch(() => client.end(reply(1)))
  })
}

/** Clients wait for each answer, so each message arrives by itself. */
async function serve(client: Socket, { account, resolve = String }: SocksOptions): Promise<void> {
  const next = async (): Promise<Buffer> => (await once(client, 'data'))[0]
  await next()
  client.write(Buffer.from([5, account === undefined ? NO_PASSWORD : PASSWORD]))
  if (account !== undefined) {
    const login = await next()
    const userEnd = 2 + login.readUInt8(1)
    const isRight = `${login.subarray(2, userEnd)}:${login.subarray(userEnd + 1)}` === account
    client.write(Buffer.from([1, isRight ? 0 : 1]))
    if (!isRight) return void client.end()
  }
  const request = await next()
  // Other addresses are read as IPv4.
  const host = request[3] === NAME ? String(request.subarray(5, -2)) : request.subarray(4, -2).join('.')
  const server = connect(request.readUInt16BE(request.length - 2), resolve(host))
  await once(server, 'connect')
  server.on('error', () => client.destroy())
  client.on('close', () => server.destroy()).write(reply(0))
  client.pipe(server).pipe(client)
}

if (import.meta.main) createSocksServer().listen(1055, process.argv[2])
