/**
 * Who may use the address. A website can make a browser send requests to localhost, but the browser then names the site
 * in `Origin` or `Sec-Fetch-Site`. A site that points its own name at 127.0.0.1 shows in `Host`.
 */
import { hash, timingSafeEqual } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { CodedError } from '../base/index.ts'
import { shownText } from '../base/values/index.ts'
import { VIA } from './model-server.ts'

export interface CallerRules {
  readonly origins: readonly string[]
  /** `undefined` on loopback. */
  readonly token: string | undefined
}

const LOOPBACK_HOST = /^(localhost\.?|127(\.\d{1,3}){3}|0\.0\.0\.0|\[::1\])(:\d+)?$/i

/** @throws CodedError `models.website`, `models.foreign_host`, `models.wrong_token`, `models.loop` */
export function checkCaller(
  method: string,
  headers: IncomingHttpHeaders,
  { origins, token }: CallerRules,
): void {
  const { origin, host = '', via, authorization, 'sec-fetch-site': site = 'none' } = headers
  if (via === VIA) throw new CodedError('models.loop')
  if (origin === undefined ? site !== 'none' : !origins.includes(origin.toLowerCase()))
    throw new CodedError('models.website', { origin: shownText(origin ?? 'another site') })
  if (token === undefined) {
    if (!LOOPBACK_HOST.test(host)) throw new CodedError('models.foreign_host', { host: shownText(host) })
    return
  }
  const given = authorization?.replace(/^bearer +/i, '') ?? String(headers['x-api-key'] ?? '')
  // A browser asks for permission before it sends a token.
  if (method !== 'OPTIONS' && !timingSafeEqual(digest(given), digest(token)))
    throw new CodedError('models.wrong_token')
}

const digest = (text: string): Buffer => hash('sha256', text, 'buffer')
