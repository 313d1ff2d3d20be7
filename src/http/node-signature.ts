/**
 * Requests that are signed by a node instead of carrying a token. The signature covers path, time and nonce, but
 * neither method nor body. So each signature counts once, and only keys that the owner has listed are accepted. (The
 * old server accepted any key as an admin, see ADR 0023.)
 */
import { createHash, createPublicKey, verify } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { type Clock, unixMs } from '../base/index.ts'
import { COMMON_ERROR_RESPONSES } from '../contract/index.ts'
import { blake3Hex } from './blake3.ts'
import { CALLERS_BY_ROLE, type Caller } from './caller.ts'
import type { LegacyMesh } from './legacy-mesh.ts'
import { Refused } from './reply.ts'

/** The maximum clock skew between client and server. */
const SKEW_SECONDS = 300
/** A node id is the first 16 bytes of the key's digest, in hex. */
const NODE_ID_HEX = 32

/** @throws Refused 403 for a key that is not listed. */
export async function authenticateSignature(
  path: string,
  headers: IncomingHttpHeaders,
  {
    signatureKeys,
    mesh,
    clock,
  }: {
    readonly signatureKeys: ReadonlySet<string>
    readonly mesh: Pick<LegacyMesh, 'useOnce'>
    readonly clock: Clock
  },
): Promise<Caller | undefined> {
  const [key, signature, nonce, timestamp] = ['pubkey', 'signature', 'nonce', 'timestamp'].map(
    (name) => headers[`x-vox-node-${name}`],
  )
  if (!isHex(key, 32) || !isHex(signature, 64)) return undefined
  if (typeof nonce !== 'string' || typeof timestamp !== 'string' || !/^\d{1,15}$/.test(timestamp))
    return undefined
  const signedAt = Number(timestamp)
  if (Math.abs(Math.floor(clock.wall() / 1000) - signedAt) >= SKEW_SECONDS) return undefined
  const signed = Buffer.from(`${path}.${timestamp}.${nonce}`)
  if (!verifyEd25519(Buffer.from(key, 'hex'), signed, Buffer.from(signature, 'hex'))) return undefined
  if (!signatureKeys.has(key.toLowerCase())) throw new Refused(COMMON_ERROR_RESPONSES.untrustedNode)
  const once = createHash('sha256').update(`${key.toLowerCase()}.`).update(signed).digest('hex')
  if (!(await mesh.useOnce(`signature:${once}`, unixMs((signedAt + 2 * SKEW_SECONDS) * 1000))))
    return undefined
  return {
    ...CALLERS_BY_ROLE.mesh,
    signedAs: (await blake3Hex(Buffer.from(key, 'hex'))).slice(0, NODE_ID_HEX),
  }
}

const isHex = (value: unknown, bytes: number): value is string =>
  typeof value === 'string' && value.length === 2 * bytes && /^[0-9a-f]+$/i.test(value)

/** @param key the 32 bytes of the public key. */
export function verifyEd25519(key: Uint8Array, signed: Uint8Array, signature: Uint8Array): boolean {
  const x = Buffer.from(key).toString('base64url')
  return verify(
    null,
    signed,
    createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' }),
    signature,
  )
}
