/** Every byte stream between two nodes begins with a header that names its kind. The router checks the sender's role and calls that kind's handler. */
import type { Duplex } from 'node:stream'
import type { PeerId } from '../../base/index.ts'
import type { RoleGuard } from '../roles/role-checker.ts'
import type { Roles } from '../roles/role-table.ts'
import type { ByteStreams } from '../transport/ports.ts'
import { connectToLoopback, ignoreStreamErrors, readFirstBytes, spliceConnections } from './connect-ends.ts'

export const STREAM_HEADER_CHARS = 16

/** The status byte that begins the reply on a port-forwarding stream. */
export const STREAM_STATUS = { connected: 0, nothingListens: 1, unknown: 2, tooMany: 3 } as const

export interface StreamKind {
  readonly name: string
  readonly roles: Roles
  /** The prefix that identifies this kind of stream, `STREAM_HEADER_CHARS` long. `undefined` makes this kind the fallback for unmatched streams. */
  readonly header: string | undefined
}

type StreamHandler = (from: PeerId, stream: Duplex, header: string) => void | Promise<void>

export class StreamRouter implements Pick<ByteStreams, 'open'> {
  readonly open: ByteStreams['open']
  private readonly rights: RoleGuard
  private readonly routes = new Map<string | undefined, { kind: StreamKind; handler: StreamHandler }>()

  constructor(streams: ByteStreams, rights: RoleGuard) {
    this.rights = rights
    this.open = (...all) => streams.open(...all)
    streams.onStream((from, stream) => void this.route(from, stream))
  }

  get handled(): readonly StreamKind[] {
    return [...this.routes.values()].map(({ kind }) => kind)
  }

  handle(kind: StreamKind, handler: StreamHandler): void {
    this.routes.set(kind.header, { kind, handler })
  }

  private async route(from: PeerId, stream: Duplex): Promise<void> {
    const header = (await readFirstBytes(stream, STREAM_HEADER_CHARS))?.toString('latin1') ?? ''
    const route = this.routes.get(header) ?? this.routes.get(undefined)
    // A stream cannot carry the reason for a refusal. The peer learns the reason from its next RPC request.
    if (route === undefined || this.rights.refusal(from, route.kind.roles) !== undefined)
      return refuseStream(stream, STREAM_STATUS.unknown)
    await route.handler(from, stream, header)
  }
}

/** Sends the status byte `answer` and half-closes the stream. The peer closes its side after reading the byte. */
export function refuseStream(stream: Duplex, answer: number): void {
  ignoreStreamErrors(stream).resume()
  if (!stream.destroyed) stream.end(Buffer.of(answer))
}

/** Sends the status byte and splices the stream to a loopback port. */
export async function spliceToLoopbackPort(
  stream: Duplex,
  port: number | undefined,
  connect = connectToLoopback,
): Promise<void> {
  const socket = port === undefined ? undefined : await connect(port)
  if (socket === undefined) return refuseStream(stream, STREAM_STATUS.nothingListens)
  stream.write(Buffer.of(STREAM_STATUS.connected))
  spliceConnections(stream, socket)
}
