/**
 * The secret variables of a task (ADR 0086). Stored records hold only their names. The values are sent next to an offer's payload, and
 * the worker adds them to the command's environment in memory only.
 */
import {
  CodedError,
  isBuildVariable,
  isOrdinarySetting,
  isPrivateUrl,
  LAUNCHER_TOKEN_VARIABLE,
} from '../base/index.ts'
import type { TaskOfferEnvelope } from './messages.ts'
import { type Command, commandOf, type PlaceholderTerms, type Work } from './work.ts'

export type SecretValues = Readonly<Record<string, string>>

const secretNamesOf = (work: Work | undefined): readonly string[] =>
  Object.keys((work && commandOf(work)?.secrets) ?? {})

export const hasSecrets = (work: Work | undefined): boolean =>
  work !== undefined && commandOf(work)?.secrets !== undefined

/** What a scan has found in a task's folder. */
export interface PrivateFiles {
  readonly privatePaths?: readonly string[] | undefined
}

/**
 * Names what a machine with the role worker gets only if it is named or trusted (ADR 0139). The token of a launcher does not count,
 * because it is made for the task's own machines.
 */
export function listPrivateInputs(
  {
    secrets = {},
    env = {},
    environment,
    exported,
  }: Partial<Pick<Command, 'secrets' | 'env' | 'environment' | 'exported'>> = {},
  { privatePaths = [] }: PrivateFiles = {},
): readonly string[] {
  const hasAddress = ([name, value]: [string, string]): boolean =>
    isBuildVariable(name) && value.split(/\s+/).some(isPrivateUrl)
  return [
    ...(Object.keys(secrets).some((name) => name !== LAUNCHER_TOKEN_VARIABLE) ? ['secrets'] : []),
    ...(exported ? ['the variables of your shell'] : []),
    ...privatePaths,
    ...(environment?.privateParts ?? []),
    ...Object.entries(env).flatMap((variable) => (hasAddress(variable) ? variable[0] : [])),
  ]
}

const FROM_FILE = 'file'

/** Redacts the sources of secrets. A source may be a path on the user's machine; other machines learn only that it was a file. */
export const redactSecretSources = (secrets: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(Object.entries(secrets).map(([name, from]) => [name, isFile(from) ? FROM_FILE : '']))

const isFile = (source: string | undefined): boolean =>
  source === FROM_FILE || source?.startsWith('/') === true

export function withoutSecretSources(work: Work): Work {
  if (!('command' in work)) return work
  const { secrets, exported: _, ...command } = work.command
  return { command: { ...command, ...(secrets && { secrets: redactSecretSources(secrets) }) } }
}

/** @throws CodedError `wire.malformed` when a value is missing, because the command must not start without it. */
export function withSecretValues(
  work: Work,
  values: TaskOfferEnvelope['secrets'] = {},
  placeholders?: PlaceholderTerms,
): Work {
  if (!('command' in work) || !(hasSecrets(work) || placeholders)) return work
  const entries = secretNamesOf(work).map((name) => {
    if (Object.hasOwn(values, name)) return [name, values[name]]
    throw new CodedError('wire.malformed', { what: 'envelope', reason: 'the value of a secret is missing' })
  })
  return {
    command: {
      ...work.command,
      env: { ...Object.fromEntries(entries), ...work.command.env },
      ...(placeholders && { placeholders }),
    },
  }
}

export function withoutSecretValues(work: Work): Work {
  if (!('command' in work)) return work
  const { placeholders, exported_names: exported = [], ...command } = work.command
  const names = new Set([...secretNamesOf(work), ...exported])
  if (names.size === 0 && !placeholders) return work
  const plain = Object.entries(work.command.env).filter(([name]) => !names.has(name))
  return { command: { ...command, env: Object.fromEntries(plain) } }
}

/** The names and values of the secrets in work returned by `withSecretValues`. */
export function listSecretValues(work: Work | undefined): readonly (readonly [string, string])[] {
  const { env = {} } = (work && commandOf(work)) ?? {}
  return secretNamesOf(work).flatMap((name) => (Object.hasOwn(env, name) ? [[name, env[name] ?? '']] : []))
}

/** Lists the secrets to mask in output. Skips the ordinary settings of an env file, such as `ENV=production`, to keep logs readable. */
export function secretsToMask(work: Work | undefined): readonly (readonly [string, string])[] {
  const { secrets = {} } = (work && commandOf(work)) ?? {}
  return listSecretValues(work).filter(
    ([name, value]) => !(isFile(secrets[name]) && isOrdinarySetting(name, value)),
  )
}
