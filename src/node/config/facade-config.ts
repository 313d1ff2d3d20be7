import { CodedError } from '../../base/index.ts'
import type { TlsFiles } from '../../http/index.ts'
import { FACADE_SETTINGS } from './facade-settings.ts'

/** Settings that only the façade uses. Its host and port are in `NodeConfig`. */
export interface FacadeConfig {
  /** Whether legacy clients are served. */
  readonly legacy: boolean
  /** Whether legacy clients may join and send heartbeats. */
  readonly join: boolean
  /** Whether other local accounts may use legacy routes without a token. */
  readonly otherAccounts: boolean
  readonly scopeId: string | undefined
  readonly bodyBytesMax: number
  readonly staleAfterMs: number
  readonly messagesMax: number
  /** The command that runs tasks sent by legacy orchestrators. If `undefined`, this node runs no such tasks. */
  readonly workCommand: string | undefined
  readonly workAgent: number
  /** The rate limit per client, or `undefined` for no limit. */
  readonly rate: { readonly perSecond: number; readonly burst: number } | undefined
  /** The public keys whose request signatures are accepted. They and `resultVerifyKey` are lower-case hex. */
  readonly signatureKeys: readonly string[]
  readonly resultVerifyKey: string | undefined
  readonly bootstrapExpiresUnixMs: number | undefined
  /** `undefined`: plain HTTP. */
  readonly tls: TlsFiles | undefined
}

type FacadeSettings = typeof FACADE_SETTINGS
type SettingValue<Name extends keyof FacadeSettings> = FacadeSettings[Name]['default']

/** @throws CodedError `config.invalid` */
export function readFacadeConfig(
  read: <Name extends keyof FacadeSettings>(name: Name) => SettingValue<Name>,
): FacadeConfig {
  const perSecond = read('facadeRatePerSecond')
  return {
    legacy: read('facadeLegacy'),
    join: read('facadeJoin'),
    otherAccounts: read('facadeOtherAccounts'),
    scopeId: read('facadeScopeId'),
    bodyBytesMax: read('facadeBodyBytesMax'),
    staleAfterMs: read('facadeStaleAfterMs'),
    messagesMax: read('facadeMessagesMax'),
    workCommand: read('facadeWorkCommand'),
    workAgent: read('facadeWorkAgent'),
    rate: read('facadeRateLimit')
      ? { perSecond, burst: read('facadeRateBurst') ?? 2 * perSecond }
      : undefined,
    signatureKeys: read('facadeSignatureKeys'),
    resultVerifyKey: read('facadeResultVerifyKey'),
    bootstrapExpiresUnixMs: read('facadeBootstrapExpiresUnixMs'),
    tls: tlsFiles(read('facadeTlsCertificate'), read('facadeTlsKey'), read('facadeTlsMinVersion')),
  }
}

/**
 * A certificate without its key, or the reverse, is refused: ignoring it would mean plain HTTP where the owner wanted
 * TLS.
 */
function tlsFiles(
  certificate: string | undefined,
  key: string | undefined,
  version: SettingValue<'facadeTlsMinVersion'>,
): TlsFiles | undefined {
  if (certificate !== undefined && key !== undefined)
    return { certificate, key, minVersion: `TLSv${version}` }
  if (certificate === undefined && key === undefined) return undefined
  const missing =
    certificate === undefined ? FACADE_SETTINGS.facadeTlsCertificate : FACADE_SETTINGS.facadeTlsKey
  throw new CodedError('config.invalid', {
    key: missing.key,
    got: '',
    source: 'the other file of the pair is set',
    accepts: missing.kind.accepts,
  })
}
