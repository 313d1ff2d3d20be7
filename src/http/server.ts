/**
 * The HTTP server with the limits of its connections. Slow, silent, endless and malformed requests are ended here,
 * before a route sees them.
 */
import type { RequestListener, Server, ServerOptions } from 'node:http'
import type { Socket } from 'node:net'
import { LIMITS, type Logger } from '../base/index.ts'
import type { ConnectionLimiter } from './connections.ts'
import type { HttpDispatcher } from './dispatcher.ts'
import type { ReloadingTlsCertificate } from './tls.ts'

export const HTTP_SERVER_TIMEOUTS: ServerOptions = {
  headersTimeout: LIMITS.facadeHeadersMsMax,
  requestTimeout: LIMITS.facadeRequestMsMax,
  keepAliveTimeout: LIMITS.facadeIdleMsMax,
  connectionsCheckingInterval: LIMITS.facadePollMs,
}

const OPTIONS: ServerOptions = {
  ...HTTP_SERVER_TIMEOUTS,
  // Legacy clients may omit the `Host` header.
  requireHostHeader: false,
}

/** Creates the server. It does not listen yet. */
export function createServer(parts: {
  readonly listener: HttpDispatcher
  readonly connections: ConnectionLimiter
  /** `undefined` for plain HTTP. */
  readonly certificate: ReloadingTlsCertificate | undefined
  readonly logger: Logger
}): Server {
  const { listener, connections, certificate, logger } = parts
  const handled =
    (isBodyHeldBack: boolean): RequestListener =>
    (request, response) => {
      listener.handle(request, response, isBodyHeldBack).catch((thrown: unknown) => {
        logger.error({ err: thrown }, 'http answer failed')
        request.socket.destroy()
      })
    }
  const server =
    certificate === undefined
      ? process.getBuiltinModule('node:http').createServer(OPTIONS)
      : process.getBuiltinModule('node:https').createServer({
          ...OPTIONS,
          ...certificate.options,
          handshakeTimeout: LIMITS.facadeHeadersMsMax,
        })
  certificate?.keepFresh(server)
  connections.watch(server)
  return (
    server
      // The idle timeout also disconnects clients that stop reading their response.
      .setTimeout(LIMITS.facadeIdleMsMax)
      .on('request', handled(false))
      .on('checkContinue', handled(true))
      // Ignore any `Expect` header other than `100-continue`, and handle the request normally.
      .on('checkExpectation', handled(false))
      .on('clientError', refuseBytes)
  )
}

/**
 * Answers malformed or slow requests, and headers that are too long, with a bare status line. It echoes nothing that
 * the client sent.
 */
function refuseBytes(error: Error & { code?: string }, socket: Socket): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy()
    return
  }
  socket.end(`HTTP/1.1 ${statusLineOf(error.code)}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n`)
}

function statusLineOf(code: string | undefined): string {
  switch (code) {
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return '408 Request Timeout'
    case 'HPE_HEADER_OVERFLOW':
      return '431 Request Header Fields Too Large'
    default:
      return '400 Bad Request'
  }
}
