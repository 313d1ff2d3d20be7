/**
 * JSON Web Tokens as the old server accepts them: HS256 only, with `role`, `jti` and `exp`. Each token is good for one
 * request in the whole mesh.
 *
 * `jose` verifies the token and its signature. The claims are checked here, because the old rules differ from the RFC:
 * `nbf` is ignored, and any `aud` except `null` is refused.
 */
import { createHash } from 'node:crypto'
import { type Clock, LIMITS, type UnixMs, unixMs } from '../base/index.ts'
import { object, required, text, unsigned } from '../contract/index.ts'
import { CALLERS_BY_ROLE, type Caller } from './caller.ts'
import { parseLegacyJson } from './json-reader.ts'
import type { LegacyMesh } from './legacy-mesh.ts'
import { decodeStrictUtf8 } from './request-body.ts'

const claimsShape = object('JwtClaims', {
  role: required(text),
  jti: required(text),
  exp: required(unsigned(64)),
})

/** Tolerance for clock skew. */
const LEEWAY_SECONDS = 60
/** A used token is remembered for this long after it expires, so that a node whose clock is behind cannot accept it again. */
const REMEMBERED_MS = 600_000

/** @returns `undefined` for a token that is invalid, used or expired. */
export async function authenticateJwt(
  token: string,
  secret: string,
  { mesh, clock }: { readonly mesh: Pick<LegacyMesh, 'useOnce'>; readonly clock: Clock },
): Promise<Caller | undefined> {
  const payload = await signedPayload(token, secret)
  const claims = payload === undefined ? undefined : parseLegacyJson(claimsShape, payload)
  if (payload === undefined || claims === undefined || !('value' in claims)) return undefined
  const { exp, jti, role: givenRole } = claims.value
  // Reject a blank `jti`, and any non-null `aud`: a token with an audience is meant for another service.
  if (jti.trim() === '' || (JSON.parse(payload).aud ?? null) !== null) return undefined
  if (endOf(exp) + 999 < clock.wall()) return undefined
  // The token is marked as used before its role is checked, as in the old server, so that every token works at most
  // once.
  const { key, forgetUnixMs } = buildUsedTokenEntry(jti, exp)
  if (!(await mesh.useOnce(key, forgetUnixMs))) return undefined
  const role = givenRole.trim().toLowerCase()
  return role !== 'nobody' && Object.hasOwn(CALLERS_BY_ROLE, role)
    ? CALLERS_BY_ROLE[role as keyof typeof CALLERS_BY_ROLE]
    : undefined
}

/** Returns the JWT's payload if its signature is valid. `jose` is imported lazily, because most nodes never receive a JWT. */
async function signedPayload(token: string, secret: string): Promise<string | undefined> {
  const { compactVerify, errors } = await import('jose')
  try {
    const { payload } = await compactVerify(token, Buffer.from(secret), { algorithms: ['HS256'] })
    return decodeStrictUtf8(Buffer.from(payload))
  } catch (thrown) {
    if (thrown instanceof errors.JOSEError) return undefined
    throw thrown
  }
}

const endOf = (expiresAtSeconds: number): number => (expiresAtSeconds + LEEWAY_SECONDS) * 1000

/** Builds the replay-protection entry for a JWT: its key, and the time at which the mesh may forget it. */
export function buildUsedTokenEntry(
  jti: string,
  expiresAtSeconds: number,
): { readonly key: string; readonly forgetUnixMs: UnixMs } {
  const forgetUnixMs = unixMs(Math.min(endOf(expiresAtSeconds) + REMEMBERED_MS, LIMITS.orderTimeUnixMsMax))
  return { key: `jwt:${digest(jti)}`, forgetUnixMs }
}

const digest = (jti: string): string => createHash('sha256').update(jti).digest('hex')
