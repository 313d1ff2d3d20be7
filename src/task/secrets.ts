/**
 * The secret variables of a task (ADR 0086). Records have only their names. The values travel beside the payload of an offer, and
 * are among the variables of the command while the worker has it in memory.
 */
import { CodedError } from '../base/index.ts'
import type { Envelope } from './messages.ts'
import { commandOf, type Work } from './work.ts'

export type SecretValues = Readonly<Record<string, string>>

const secretNamesOf = (work: Work | undefined): readonly string[] =>
  Object.keys((work && commandOf(work)?.secrets) ?? {})

export const hasSecrets = (work: Work | undefined): boolean =>
  work !== undefined && commandOf(work)?.secrets !== undefined

/** A source can be a path of the machine on which the task was typed, and means nothing on another one. */
export const namesOnly = (secrets: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(Object.keys(secrets).map((name) => [name, '']))

export function withoutSources(work: Work): Work {
  if (!('command' in work) || work.command.secrets === undefined) return work
  return { command: { ...work.command, secrets: namesOnly(work.command.secrets) } }
}

/** @throws CodedError `wire.malformed` when a value is missing, because the command must not start without it. */
export function withSecretValues(work: Work, values: Envelope['secrets'] = {}): Work {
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

/** The names and values in work that has passed `withSecretValues`. */
export function secretsIn(work: Work | undefined): readonly (readonly [string, string])[] {
  const { env = {} } = (work && commandOf(work)) ?? {}
  return secretNamesOf(work).flatMap((name) => (Object.hasOwn(env, name) ? [[name, env[name] ?? '']] : []))
}
