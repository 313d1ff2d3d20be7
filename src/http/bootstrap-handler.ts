/**
 * Exchanges a bootstrap token, which works once in the whole mesh, for the mesh token. It avoids two flaws of the legacy server (ADR
 * 0023): wrong tokens only rate-limit their sender instead of closing the exchange for everyone, and a deadline that passed before the
 * node started is still enforced.
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import { type Clock, LIMITS, type UnixMs, unixMs } from '../base/index.ts'
import { COMMON_ERROR_RESPONSES, LEGACY_ROUTES, ROUTE_ERROR_RESPONSES } from '../contract/index.ts'
import type { FacadeSecrets } from './authentication.ts'
import { toLegacyJson } from './json-writer.ts'
import type { LegacyHandlers } from './legacy-endpoint.ts'
import type { LegacyMesh } from './legacy-mesh.ts'
import { Refused } from './reply.ts'
import { trimUnicodeWhitespace } from './trimmed.ts'
import { FailedAuthLimiter } from './wrong-proof-limit.ts'

const refusals = ROUTE_ERROR_RESPONSES.bootstrap

export function createBootstrapHandler(
  mesh: Pick<LegacyMesh, 'useOnce' | 'isUsed'>,
  { bootstrapToken, tokens }: FacadeSecrets,
  {
    scopeId,
    expiresUnixMs,
  }: { readonly scopeId: string | undefined; readonly expiresUnixMs: UnixMs | undefined },
  clock: Clock,
): LegacyHandlers['bootstrap'] {
  const wrongTokens = new FailedAuthLimiter(clock)
  return async ({ bootstrap_token: given }, { client }) => {
    if (bootstrapToken === undefined) throw new Refused(refusals.notEnabled)
    if (wrongTokens.exceeded('bootstrap', client)) throw new Refused(COMMON_ERROR_RESPONSES.tooMany)
    const key = `bootstrap:${sha256(bootstrapToken).toString('hex')}`
    if (await mesh.isUsed(key)) throw new Refused(refusals.used)
    if (expiresUnixMs !== undefined && clock.wall() > expiresUnixMs) throw new Refused(refusals.expired)
    if (!timingSafeEqual(sha256(trimUnicodeWhitespace(given)), sha256(bootstrapToken))) {
      wrongTokens.track('bootstrap', client)
      throw new Refused(refusals.wrongToken)
    }
    const { mesh: meshToken } = tokens
    if (meshToken === undefined) throw new Refused(refusals.noMeshToken)
    const forgetAt = expiresUnixMs ?? unixMs(LIMITS.orderTimeUnixMsMax)
    if (!(await mesh.useOnce(key, forgetAt))) throw new Refused(refusals.used)
    return toLegacyJson(LEGACY_ROUTES.bootstrap.answer, { mesh_token: meshToken, scope_id: scopeId })
  }
}

const sha256 = (text: string): Buffer => createHash('sha256').update(text).digest()
