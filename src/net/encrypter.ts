/**
 * Noise, without three avoidable costs per message of `@libp2p/noise`.
 *
 * *Writes.* The package passes each message to the connection in two parts, the length and the ciphertext.
 * `@libp2p/tcp` joins parts only up to the socket's high-water mark. Here all parts leave in one system call, and the
 * streams hear of `drain` only after real backpressure.
 *
 * *Reads.* After each message the decoder looks for another one, and a `RangeError` tells it that there is none.
 * Throwing it costs more than decrypting a small message, so nothing is thrown here. The package also copies each message
 * that arrived in several reads, as a target for the plain text that `node:crypto` never uses. That copy is left out.
 *
 * *Keys.* For large messages the package passes its key to `node:crypto` as bytes. In Node 24, two errors per message
 * were then thrown and caught to find out that the bytes are not a `KeyObject`, which cost more than encrypting 1 KiB. So it
 * gets a `KeyObject`.
 */
import { createSecretKey, type KeyObject } from 'node:crypto'
import type { Socket } from 'node:net'
import type { ConnectionEncrypter, MessageStream } from '@libp2p/interface'
import { noise } from '@libp2p/noise'

const makeNoise = noise()

export function createNoiseEncrypter(...components: Parameters<typeof makeNoise>): ConnectionEncrypter {
  const inner = makeNoise(...components)
  useKeyObjects(inner)
  const { secureInbound, secureOutbound } = inner
  inner.secureInbound = async (connection, options) =>
    withCheapReads(await secureInbound.call(inner, inOnePiece(connection), options))
  inner.secureOutbound = async (connection, options) =>
    withCheapReads(await secureOutbound.call(inner, inOnePiece(connection), options))
  return inner
}

/** Private members of a `@libp2p/tcp` connection: its socket and its write method. `test/net/encrypter.test.ts` checks that they exist. */
interface WithSocket {
  socket?: Socket
  sendData(data: Sized & Iterable<Uint8Array>): { sentBytes: number; canSendMore: boolean }
}

function inOnePiece<Connection extends MessageStream>(connection: Connection): Connection {
  const tcp = connection as unknown as WithSocket
  const { socket } = tcp
  if (socket === undefined) return connection
  tcp.sendData = (data) => {
    socket.cork()
    for (const part of data) socket.write(part)
    socket.uncork()
    return { sentBytes: data.byteLength, canSendMore: socket.writableLength < socket.writableHighWaterMark }
  }
  // Forward `drain` only after real backpressure. A large corked write emits it even if the kernel took all data, and libp2p would notify every stream.
  socket.removeAllListeners('drain').on('drain', () => {
    if (connection.writableNeedsDrain) connection.dispatchEvent(new Event('drain'))
  })
  return connection
}

const LENGTH_BYTES = 2

/** While the length prefix is incomplete, returns a dummy length, so that the decoder waits instead of throwing. */
const readLength = (bytes: Sized & { getUint16(at: number): number }): number =>
  bytes.byteLength < LENGTH_BYTES ? 1 : bytes.getUint16(0)

/** Private members of a `@libp2p/noise` connection: its decoder and cipher. `test/net/encrypter.test.ts` fails if an upgrade changes them. */
interface WithDecoder {
  decoder?: { lengthDecoder: typeof readLength }
  handshake?: { decrypt(record: unknown): unknown }
  decrypt(record: unknown): unknown
}

function withCheapReads<Secured extends { readonly connection: object }>(secured: Secured): Secured {
  const connection = secured.connection as WithDecoder
  const { decoder, handshake } = connection
  if (decoder !== undefined) decoder.lengthDecoder = readLength
  if (handshake !== undefined) connection.decrypt = (record) => handshake.decrypt(record)
  return secured
}

/** `@libp2p/noise` uses `node:crypto` for messages of at least this length. For shorter ones it needs the raw key bytes. */
const NATIVE_BYTES_MIN = 1200

type Key = Uint8Array | KeyObject
type Cipher = (text: Sized, nonce: Uint8Array, data: Uint8Array, key: Key, into?: Uint8Array) => unknown
type Sized = { readonly byteLength: number }

/** The private field that holds the cipher functions of `@libp2p/noise`. `test/net/encrypter.test.ts` fails if an upgrade changes it. */
interface WithCrypto {
  crypto?: { encrypt: Cipher; decrypt: Cipher }
}

function useKeyObjects(noise: object): void {
  const { crypto } = noise as WithCrypto
  if (crypto === undefined) return
  crypto.encrypt = withKeyObject(crypto.encrypt)
  crypto.decrypt = withKeyObject(crypto.decrypt)
}

function withKeyObject(cipher: Cipher): Cipher {
  // Cache one `KeyObject` per key buffer. This is safe because the buffer never changes, and lives as long as its connection.
  const keys = new WeakMap<Uint8Array, KeyObject>()
  return (text, nonce, data, key, into) => {
    if (text.byteLength < NATIVE_BYTES_MIN || !(key instanceof Uint8Array))
      return cipher(text, nonce, data, key, into)
    const object = keys.get(key) ?? createSecretKey(key)
    keys.set(key, object)
    return cipher(text, nonce, data, object, into)
  }
}
