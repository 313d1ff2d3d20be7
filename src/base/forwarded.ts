/** Distinguishes local requests from requests that a reverse proxy has forwarded to loopback. */

/** A reverse proxy adds at least one of these headers. `tailscale serve` adds the last three. */
const PROXY_HEADERS = [
  'forwarded',
  'x-real-ip',
  'x-forwarded-proto',
  'x-forwarded-for',
  'x-forwarded-host',
  'tailscale-user-login',
]

export const hasReverseProxyHeaders = (headers: Readonly<Record<string, unknown>>): boolean =>
  PROXY_HEADERS.some((name) => headers[name] !== undefined)

/** Host names that mean this machine. `.localhost` and `.internal` cannot be registered; containers use `host.docker.internal`. */
const LOCAL_HOST =
  /^(([\w.-]+\.)?localhost\.?|[\w.-]+\.internal\.?|127(\.\d{1,3}){3}|0\.0\.0\.0|\[::1?\])(:\d+)?$/i

/** Whether a `Host` header is a local-only name, such as `localhost` or a loopback address. */
export const isLocalHost = (host: string): boolean => LOCAL_HOST.test(host)
