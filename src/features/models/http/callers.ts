/**
 * Access control for the proxy. A website can make a browser send requests to localhost, but the browser then names the site
 * in `Origin` or `Sec-Fetch-Site`. DNS rebinding to 127.0.0.1 is detected by the `Host` header.
 */
import { hash, timingSafeEqual } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { CodedError, hasReverseProxyHeaders, isLocalHost } from '../../../base/index.ts'
import { formatValueForError } from '../../../base/values/index.ts'
import { PROXY_VIA_HEADER } from './model-server.ts'

export interface ProxyAccessRules {
  /** The allowed CORS origins. `*` matches any host or port. */
  readonly origins: readonly string[]
  readonly token: string | undefined
}

/**
 * @param isOnLoopback whether the connection came in at a loopback address of `models.listen`.
 * @throws CodedError `models.website`, `models.foreign_host`, `models.wrong_token`, `models.loop`
 */
export function authorizeProxyRequest(
  method: string,
  headers: IncomingHttpHeaders,
  { origins, token }: ProxyAccessRules,
  isOnLoopback: boolean,
): void {
  const { origin, host = '', via, authorization, 'sec-fetch-site': site = 'none' } = headers
  if (via === PROXY_VIA_HEADER) throw new CodedError('models.loop')
  if (origin === undefined ? site !== 'none' : !origins.some((one) => isOrigin(one, origin.toLowerCase())))
    throw new CodedError('models.website', { origin: formatValueForError(origin ?? 'another site') })
  // Loopback alone does not prove a local caller: reverse proxies and userspace Tailscale also deliver remote requests there.
  if (isOnLoopback && isLocalHost(host) && (token === undefined || !hasReverseProxyHeaders(headers))) return
  if (token === undefined) throw new CodedError('models.foreign_host', { host: formatValueForError(host) })
  const given = authorization?.replace(/^bearer +/i, '') ?? String(headers['x-api-key'] ?? '')
  // A browser's CORS preflight request carries no token.
  if (method !== 'OPTIONS' && !timingSafeEqual(digest(given), digest(token)))
    throw new CodedError('models.wrong_token')
}

function isOrigin(allowed: string, origin: string): boolean {
  if (allowed.endsWith('://*')) return origin.startsWith(allowed.slice(0, -1))
  return allowed.endsWith(':*') ? origin.replace(/:\d+$/, '') === allowed.slice(0, -2) : origin === allowed
}

const digest = (text: string): Buffer => hash('sha256', text, 'buffer')
