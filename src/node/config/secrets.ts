import { CodedError, describeFileError, LIMITS } from '../../base/index.ts'
import type { FacadeCredentials, FacadeSecrets } from '../../http/index.ts'
import { readTextFile } from '../text-files/index.ts'
import type { FacadeConfig } from './facade-config.ts'

/** The legacy server's secret variables, with descriptions. With the suffix `_FILE`, a variable names a file that holds the secret. */
export const SECRET_ENV_VARIABLES = {
  VOX_MESH_TOKEN:
    'Token for all routes of the legacy HTTP interface. A client can also get it in exchange for `VOX_MESH_BOOTSTRAP_TOKEN`.',
  VOX_MESH_WORKER_TOKEN:
    'Token for workers. It allows everything except delivering messages and giving admin orders.',
  VOX_MESH_SUBMITTER_TOKEN: 'Token for submitters. It allows only delivering messages.',
  VOX_MESH_ADMIN_TOKEN: 'Token for administrators. It has the same rights as `VOX_MESH_TOKEN`.',
  VOX_MESH_JWT_HMAC_SECRET:
    'Secret that checks JSON Web Tokens (HS256). Each of these tokens is valid for one request.',
  VOX_MESH_BOOTSTRAP_TOKEN:
    'One-time token that a client can exchange for `VOX_MESH_TOKEN`. It works once in the whole mesh.',
} as const

type SecretName = keyof typeof SECRET_ENV_VARIABLES

/** Matches a valid bearer token: printable ASCII and tabs, the only characters that HTTP allows there. */
const TOKEN = /^[\t\x20-\x7e]+$/
/** Detects a label pasted before a secret: `VOX_MESH_TOKEN=…`, `token: …`, `{"token": …`, `Bearer …`. Only known labels match, as a secret may contain `=`. */
const NAMED =
  /^(export\s+)?([A-Z_]{4,}|\w*([Tt]oken|TOKEN|[Ss]ecret|SECRET)\w*)\s*(=\s*[^=\s]|:\s)|^\{\s*"\w+"\s*:|^([Bb]earer|[Aa]uthorization:)\s/
const QUOTED = /^(["'`“”‘’„«]).*["'`“”‘’»]$/s

/**
 * Loads the HTTP server's secrets from the environment.
 * @throws CodedError `config.invalid` for an unreadable file or malformed secret; the error never includes the secret.
 */
export function loadSecrets(env: Readonly<Record<string, string | undefined>>): FacadeSecrets {
  const secret = (name: SecretName): string | undefined =>
    trimToUndefined(env[name]) ?? readSecretFile(`${name}_FILE`, env)
  const token = (name: SecretName): string | undefined => {
    const found = secret(name)
    if (found === undefined || TOKEN.test(found)) return found
    throw new CodedError('config.invalid', {
      key: name,
      got: '(not shown)',
      source: 'it has line breaks or characters that HTTP cannot transmit',
      accepts: 'one line of ASCII letters, digits and punctuation',
    })
  }
  return {
    tokens: {
      mesh: token('VOX_MESH_TOKEN'),
      worker: token('VOX_MESH_WORKER_TOKEN'),
      submitter: token('VOX_MESH_SUBMITTER_TOKEN'),
      admin: token('VOX_MESH_ADMIN_TOKEN'),
    },
    jwtSecret: secret('VOX_MESH_JWT_HMAC_SECRET'),
    bootstrapToken: secret('VOX_MESH_BOOTSTRAP_TOKEN'),
  }
}

/** The paths of the secret files that the `_FILE` environment variables name. */
export const listSecretFilePaths = (env: Readonly<Record<string, string | undefined>>): readonly string[] =>
  Object.keys(SECRET_ENV_VARIABLES).flatMap((name) => trimToUndefined(env[`${name}_FILE`]) ?? [])

export function trimToUndefined(text: string | undefined): string | undefined {
  const trimmed = text?.trim()
  return trimmed === '' ? undefined : trimmed
}

/** Reads a secret from the file that the variable `name` points to. An empty file is an error, as it could leave the HTTP server unauthenticated. */
export function readSecretFile(
  name: string,
  env: Readonly<Record<string, string | undefined>>,
): string | undefined {
  const path = trimToUndefined(env[name])
  if (path === undefined) return undefined
  const refuse = (source: string, cause?: unknown): CodedError =>
    new CodedError(
      'config.invalid',
      {
        key: name,
        got: path,
        source,
        accepts:
          'the path of a file that this user can read and that contains only the secret, on one line, without quotes and without NAME=',
      },
      { cause },
    )
  let secret: string | undefined
  try {
    secret = trimToUndefined(readTextFile(path, LIMITS.writtenFileBytesMax))
  } catch (cause) {
    if (cause instanceof CodedError) throw cause
    throw refuse(describeFileError(cause), cause)
  }
  if (secret === undefined) throw refuse('the file is empty')
  if (/[\r\n]/.test(secret)) throw refuse('the file has more than one line')
  if (NAMED.test(secret)) throw refuse('the file has a name before the secret')
  if (QUOTED.test(secret)) throw refuse('the file has quotes around the secret')
  return secret
}

/** The tokens and keys that the façade accepts. @throws CodedError `config.invalid` for a secret that cannot be read. */
export const loadFacadeCredentials = ({ facade }: { readonly facade: FacadeConfig }): FacadeCredentials => ({
  secrets: loadSecrets(process.env),
  signatureKeys: new Set(facade.signatureKeys),
})
