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

export const isForwarded = (headers: Readonly<Record<string, unknown>>): boolean =>
  PROXY_HEADERS.some((name) => headers[name] !== undefined)

/** Nobody can register a name below `.localhost` or `.internal`. Containers reach their host as `host.docker.internal`. */
const LOCAL_HOST =
  /^(([\w.-]+\.)?localhost\.?|[\w.-]+\.internal\.?|127(\.\d{1,3}){3}|0\.0\.0\.0|\[::1?\])(:\d+)?$/i

/** Whether a `Host` header has a name that reaches this machine only from the machine itself. */
export const isLocalHost = (host: string): boolean => LOCAL_HOST.test(host)
