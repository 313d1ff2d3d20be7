/** Blocks cross-site requests. Any web page can send requests to loopback, but it cannot forge the headers checked here. */
import type { IncomingHttpHeaders } from 'node:http'
import { CodedError } from '../../../base/index.ts'

const LOOPBACK_NAMES = ['localhost', '127.0.0.1', '[::1]']

/**
 * Checks the `Host` header to prevent DNS rebinding. The port is ignored, because a tunnel may change it.
 * @param origins the dashboard's origins besides loopback.
 * @throws CodedError `page.foreign_name`
 */
export function checkPageHostHeader({ host = '' }: IncomingHttpHeaders, origins: readonly string[]): void {
  const name = host.toLowerCase().replace(/\.?(:\d+)?$/, '')
  const isOwn = LOOPBACK_NAMES.includes(name) || origins.some((origin) => new URL(origin).hostname === name)
  if (!isOwn) throw new CodedError('page.foreign_name')
}

/** Checks `Origin` and `Sec-Fetch-Site`. Non-browser clients send neither and pass, but still need a key. @throws CodedError `page.foreign_page` */
export function checkSameOrigin(headers: IncomingHttpHeaders, origins: readonly string[]): void {
  const { origin, host, 'sec-fetch-site': site = 'same-origin' } = headers
  const isOwn = origin === undefined || origin === `http://${host}` || origins.includes(origin)
  if (!isOwn || site !== 'same-origin') throw new CodedError('page.foreign_page')
}

/** The dashboard may run only its own script and connect only to its own origin. Other sites may not frame the dashboard or load its files. */
export const PAGE_SECURITY_HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'same-origin',
  'cache-control': 'no-store',
}
