/** Requests to servers outside the mesh use the certificates of the system and its proxy, as curl does. */
import type { ClientRequest, IncomingMessage } from 'node:http'
import type { RequestOptions } from 'node:https'
import { isLoopback } from '../../base/values/index.ts'

/** CA certificates, cached because loading them takes tens of milliseconds. */
let authorities: string[] | undefined

/** Honours `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, in upper or lower case. Loopback servers bypass the proxy. */
export function requestExternalUrl(
  url: URL,
  options: RequestOptions,
  onAnswer: (answer: IncomingMessage) => void,
): ClientRequest {
  const isLocal = url.hostname === 'localhost' || isLoopback(url.hostname.replace(/^\[|\]$/g, ''))
  const proxy = isLocal ? {} : { proxyEnv: process.env }
  if (url.protocol !== 'https:') {
    const http = process.getBuiltinModule('node:http')
    return http.request(url, { ...options, agent: new http.Agent(proxy) }, onAnswer)
  }
  const [https, tls] = [process.getBuiltinModule('node:https'), process.getBuiltinModule('node:tls')]
  authorities ??= [...new Set([...tls.getCACertificates('default'), ...tls.getCACertificates('system')])]
  const ca = options.ca ?? authorities
  return https.request(url, { ...options, ca, agent: new https.Agent({ ...proxy, ca }) }, onAnswer)
}
