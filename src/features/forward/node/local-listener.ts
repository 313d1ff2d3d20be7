/** The local end of a forward: a loopback port, or a unix socket that only the node's account can open. */

import { lstat, rm } from 'node:fs/promises'
import { createServer, type Server, type Socket } from 'node:net'
import { CodedError } from '../../../base/index.ts'
import { isSocketListening, systemErrorCode } from '../../../node/control/index.ts'
import { assertPortFreeOnMacos, describeSocketHolder, listLoopbackListeners } from '../../../os/index.ts'

/** The umask that gives the socket mode 0600. */
const SOCKET_UMASK = 0o177
/** How often to try finding a port that is free on both IPv4 and IPv6. A few tries suffice, because clashes are rare. */
const ATTEMPTS_MAX = 10

export interface LocalListener {
  /** `undefined` for a unix socket. */
  readonly port: number | undefined
  close(): void
}

type OnConnection = (socket: Socket) => void

/**
 * Listens on 127.0.0.1 and, if available, ::1, because `localhost` can be either.
 * @param port 0 picks a free port.
 * @param about the forward's target, for the error's hint.
 * @throws CodedError `forward.port_taken`, `input.invalid`
 */
export async function listenOnPort(
  port: number,
  about: { readonly to: string; readonly remote: number },
  onConnection: OnConnection,
): Promise<LocalListener> {
  for (let attempt = 1; ; attempt++) {
    const servers: Server[] = []
    const close = (): void => {
      for (const server of servers) server.close()
    }
    try {
      for (const host of ['127.0.0.1', '::1']) await assertPortFreeOnMacos(host, port)
      const first = await listening(onConnection, { host: '127.0.0.1', port })
      servers.push(first.server)
      const second = await listening(onConnection, { host: '::1', port: first.port }).catch(ignoreMissing)
      if (second !== undefined) servers.push(second.server)
      return { port: first.port, close }
    } catch (cause) {
      close()
      if (systemErrorCode(cause) !== 'EADDRINUSE') throw notAllowed(port, cause)
      if (port !== 0 || attempt === ATTEMPTS_MAX) throw await taken(port, about)
    }
  }
}

/** @throws CodedError `net.port_in_use`, `input.invalid` */
export async function listenOnSocket(path: string, onConnection: OnConnection): Promise<LocalListener> {
  const found = await lstat(path).catch(() => undefined)
  if (found?.isSocket()) {
    if (await isSocketListening(path))
      throw new CodedError('net.port_in_use', { address: path, flag: '--socket' })
    // Remove the stale socket file, which a killed node leaves behind.
    await rm(path, { force: true })
  }
  const umask = process.umask(SOCKET_UMASK)
  try {
    const starting = listening(onConnection, { path })
    process.umask(umask)
    const { server } = await starting
    return { port: undefined, close: () => server.close() }
  } catch (cause) {
    const accepts = `the path of a new socket, in a folder that you may write to (${systemErrorCode(cause)})`
    throw new CodedError('input.invalid', { field: '--socket', got: path, accepts }, { cause })
  }
}

/** Creates the socket file synchronously, so the caller can restore the umask as soon as this returns. */
function listening(
  onConnection: OnConnection,
  where: { readonly host: string; readonly port: number } | { readonly path: string },
): Promise<{ readonly server: Server; readonly port: number }> {
  const server = createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true }, onConnection)
  return new Promise((resolve, reject) => {
    server.once('error', reject)
    server.listen(where, () => {
      const address = server.address()
      resolve({ server, port: typeof address === 'object' ? (address?.port ?? 0) : 0 })
    })
  })
}

function ignoreMissing(cause: unknown): undefined {
  if (!['EADDRNOTAVAIL', 'EAFNOSUPPORT'].includes(systemErrorCode(cause))) throw cause
}

function notAllowed(port: number, cause: unknown): CodedError {
  const accepts = `a port that the account of the node may open (${systemErrorCode(cause)})`
  return new CodedError('input.invalid', { field: 'port', got: port, accepts }, { cause })
}

async function taken(port: number, { to, remote }: { to: string; remote: number }): Promise<CodedError> {
  const ports = await listLoopbackListeners()
  let other = port + 1
  while (ports?.has(other)) other += 1
  return new CodedError('forward.port_taken', {
    port,
    holder: await describeSocketHolder(ports?.get(port)),
    to,
    other,
    remote,
  })
}
