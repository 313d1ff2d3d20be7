/**
 * Authenticates a request by its bearer token (one of four role tokens, or a JWT), or by a signature from a key that the owner has listed
 * (`docs/reference/facade.md`). An invalid bearer token is rejected even if the request is also signed.
 */
import { timingSafeEqual } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import type { Socket } from 'node:net'
import { type Clock, hasReverseProxyHeaders, isLocalHost } from '../base/index.ts'
import { COMMON_ERROR_RESPONSES } from '../contract/index.ts'
import { CALLERS_BY_ROLE, type Caller, type Role } from './caller.ts'
import { authenticateJwt } from './jwt.ts'
import type { LegacyMesh } from './legacy-mesh.ts'
import { authenticateSignature } from './node-signature.ts'
import { Refused } from './reply.ts'

/** The secrets that credentials are compared with. They are trimmed and never empty. */
export interface FacadeSecrets {
  readonly tokens: Readonly<Partial<Record<Role, string | undefined>>>
  /** Key for JSON Web Tokens with HS256. */
  readonly jwtSecret?: string | undefined
  /** A token that can be exchanged for the mesh token, once. */
  readonly bootstrapToken?: string | undefined
}

export interface FacadeCredentials {
  readonly secrets: FacadeSecrets
  /** Public keys, in lower-case hex, whose signatures are accepted. */
  readonly signatureKeys: ReadonlySet<string>
}

interface AuthenticationParts extends FacadeCredentials {
  readonly mesh: Pick<LegacyMesh, 'useOnce'>
  readonly clock: Clock
  readonly isOwnAccount?: ((socket: Socket) => Promise<boolean>) | undefined
  readonly mayBeGuest?: ((socket: Socket) => Promise<boolean>) | undefined
}

/** If two roles share a token, the role listed first wins. */
const ORDER = ['mesh', 'worker', 'submitter', 'admin'] as const satisfies readonly Role[]

export class RequestAuthenticator {
  private readonly parts: AuthenticationParts
  private readonly isProtected: boolean
  private readonly tokens: readonly (readonly [token: Buffer, role: Role])[]

  constructor(parts: AuthenticationParts) {
    this.parts = parts
    this.isProtected = hasConfiguredCredentials(parts)
    this.tokens = ORDER.flatMap((role) => {
      const token = parts.secrets.tokens[role]
      return token === undefined ? [] : [[Buffer.from(token), role] as const]
    })
  }

  /** Authenticates a request. @throws Refused 401, 403; CodedError if the mesh cannot check whether a single-use token was already used. */
  async callerOf(path: string, headers: IncomingHttpHeaders, socket?: Socket): Promise<Caller> {
    if (!this.isProtected) {
      const caller = openCaller(headers.host)
      const { isOwnAccount, mayBeGuest } = this.parts
      if (socket !== undefined && (await mayBeGuest?.(socket)))
        throw new Refused(COMMON_ERROR_RESPONSES.guest)
      if (isOwnAccount === undefined) return caller
      // Never trust a proxied request by its socket's owner: a proxy such as `tailscale serve` runs as root, but forwards for other machines.
      if (socket !== undefined && !isProxiedRequest(headers) && (await isOwnAccount(socket))) return caller
      throw new Refused(COMMON_ERROR_RESPONSES.otherAccount)
    }
    const bearer = bearerOf(headers.authorization)
    const caller =
      bearer === undefined
        ? await authenticateSignature(path, headers, this.parts)
        : await this.bearerCaller(bearer)
    if (caller === undefined) throw new Refused(COMMON_ERROR_RESPONSES.unauthorized)
    return caller
  }

  private async bearerCaller(bearer: string): Promise<Caller | undefined> {
    const given = Buffer.from(bearer)
    // All tokens are compared, so that the response time does not tell which one matches.
    const roles = this.tokens.filter(
      ([token]) => token.length === given.length && timingSafeEqual(token, given),
    )
    const role = roles[0]?.[1]
    if (role !== undefined) return CALLERS_BY_ROLE[role]
    const { secrets, mesh, clock } = this.parts
    return secrets.jwtSecret === undefined
      ? undefined
      : authenticateJwt(bearer, secrets.jwtSecret, { mesh, clock })
  }
}

/**
 * Whether any credential is configured. Without one every caller may do everything, which is allowed on loopback only.
 */
export const hasConfiguredCredentials = ({ secrets, signatureKeys }: FacadeCredentials): boolean =>
  signatureKeys.size > 0 ||
  secrets.jwtSecret !== undefined ||
  Object.values(secrets.tokens).some((token) => token !== undefined)

const LOCAL_HOST = /^(localhost|[\d.]+|\[[\da-f:.]+\])(:\d+)?$/i

/** Whether the Host header is missing, `localhost` or an IP address, rather than a domain name. */
export const isLocalhostOrIpHost = (host: string | undefined): boolean =>
  host === undefined || host === '' || LOCAL_HOST.test(host)

/** Whether a request on loopback comes from another machine, through a reverse proxy or Tailscale in userspace. */
export const isProxiedRequest = (headers: IncomingHttpHeaders): boolean =>
  hasReverseProxyHeaders(headers) || !isLocalHost(headers.host || 'localhost')

/**
 * Grants access without credentials, unless the Host header is a domain name. That blocks DNS rebinding, in which a web page reaches
 * loopback through its own domain.
 *
 * @throws Refused 403
 */
function openCaller(host: string | undefined): Caller {
  if (!isLocalhostOrIpHost(host)) throw new Refused(COMMON_ERROR_RESPONSES.otherHost)
  return CALLERS_BY_ROLE.mesh
}

/** Extracts the token from an Authorization header. Returns `undefined` unless the header is `Bearer ` followed by printable ASCII. */
function bearerOf(authorization: string | undefined): string | undefined {
  if (authorization === undefined || !/^Bearer [\t\x20-\x7e]*$/.test(authorization)) return undefined
  const bearer = authorization.slice(7).trim()
  return bearer === '' ? undefined : bearer
}
