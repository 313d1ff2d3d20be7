/**
 * The secret variables of a task (ADR 0086). Stored records hold only their names. The values are sent next to an offer's payload, and
 * the worker adds them to the command's environment in memory only.
 */
import { CodedError } from '../base/index.ts'
import type { TaskOfferEnvelope } from './messages.ts'
import { commandOf, type Work } from './work.ts'

export type SecretValues = Readonly<Record<string, string>>

const secretNamesOf = (work: Work | undefined): readonly string[] =>
  Object.keys((work && commandOf(work)?.secrets) ?? {})

export const hasSecrets = (work: Work | undefined): boolean =>
  work !== undefined && commandOf(work)?.secrets !== undefined

const FROM_FILE = 'file'

/** Redacts the sources of secrets. A source may be a path on the user's machine; other machines learn only that it was a file. */
export const redactSecretSources = (secrets: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(Object.entries(secrets).map(([name, from]) => [name, isFile(from) ? FROM_FILE : '']))

const isFile = (source: string | undefined): boolean =>
  source === FROM_FILE || source?.startsWith('/') === true

export function withoutSecretSources(work: Work): Work {
  if (!('command' in work) || work.command.secrets === undefined) return work
  return { command: { ...work.command, secrets: redactSecretSources(work.command.secrets) } }
}

/** @throws CodedError `wire.malformed` when a value is missing, because the command must not start without it. */
export function withSecretValues(work: Work, values: TaskOfferEnvelope['secrets'] = {}): Work {
  if (!('command' in work) || !hasSecrets(work)) return work
  const entries = secretNamesOf(work).map((name) => {
    if (Object.hasOwn(values, name)) return [name, values[name]]
    throw new CodedError('wire.malformed', { what: 'envelope', reason: 'the value of a secret is missing' })
  })
  return { command: { ...work.command, env: { ...Object.fromEntries(entries), ...work.command.env } } }
}

export function withoutSecretValues(work: Work): Work {
  if (!('command' in work) || !hasSecrets(work)) return work
  const names = new Set(secretNamesOf(work))
  const plain = Object.entries(work.command.env).filter(([name]) => !names.has(name))
  return { command: { ...work.command, env: Object.fromEntries(plain) } }
}

/** The names and values of the secrets in work returned by `withSecretValues`. */
export function listSecretValues(work: Work | undefined): readonly (readonly [string, string])[] {
  const { env = {} } = (work && commandOf(work)) ?? {}
  return secretNamesOf(work).flatMap((name) => (Object.hasOwn(env, name) ? [[name, env[name] ?? '']] : []))
}

const SECRET_NAME =
  /KEY|TOKEN|SECRET|PASS|PW|PHRASE|CRED|AUTH|PRIVATE|SEED|MNEMONIC|SALT|COOKIE|SESSION|HOOK|DSN|PIN/i
/** Matches values that are unlikely to be credentials, such as `production`, `resnet50`, `Llama` and `8000`. */
const ORDINARY_WORD = /^([A-Z]?[a-z]{0,14}|[A-Z]{1,10})\d{0,5}[A-Za-z]?$/

/**
 * Lists the secrets to mask in output. Skips env file entries whose name and value do not look like a credential, such as
 * `ENV=production`, because masking them would corrupt piped data.
 */
export function secretsToMask(work: Work | undefined): readonly (readonly [string, string])[] {
  const { secrets = {} } = (work && commandOf(work)) ?? {}
  const isSetting = ([name, value]: readonly [string, string]): boolean =>
    isFile(secrets[name]) &&
    !SECRET_NAME.test(name) &&
    value.split(/[\s/:.,_-]+/).every((word) => ORDINARY_WORD.test(word))
  return listSecretValues(work).filter((secret) => !isSetting(secret))
}
