/** Moves what may be a token from the URLs of an environment, and of an installer's variables, into secrets of its task (ADR 0139). The worker puts it back. */

import {
  buildStoredSource,
  hasCredential,
  invalidInput,
  isBuildVariable,
  listAllIndexes,
  listUrlVariables,
  type PythonEnvironment,
  replaceUrlSecrets,
} from '../../../base/index.ts'
import { usesGridName } from '../../../base/values/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import type { Installed } from '../core/installed.ts'
import { hashOf } from './store.ts'

/** The values by the names of their variables. */
export type UrlSecrets = Map<string, string>

/** Installers get the variables that begin with `UV_`. */
const PREFIX = 'UV_POPULI_URL_'

/** @returns the name of the secret. It depends on the value, so that another URL gives another build. */
function addSecret(value: string, secrets: UrlSecrets): string {
  const name = PREFIX + hashOf(value).toUpperCase()
  secrets.set(name, value)
  return name
}

/** Turns a variable such as that of `--env PIP_INDEX_URL=URL` into a secret, if its value has a credential. */
export function hideVariableSecrets(request: RunRequest, secrets: UrlSecrets): RunRequest {
  const { hidden, plain = [] } = Object.groupBy(Object.entries(request.env), ([name, value]) =>
    isBuildVariable(name) && value.split(/\s+/).some(hasCredential) ? 'hidden' : 'plain',
  )
  if (hidden === undefined) return request
  for (const [name, value] of hidden)
    if (request.array?.columns?.some((column) => usesGridName(value, column)))
      throw invalidInput(
        '--env',
        name,
        'a URL without a credential, because a secret cannot differ between members',
      )
  const sources = hidden.map(([name, value]) => [name, buildStoredSource(addSecret(value, secrets))])
  return {
    ...request,
    env: Object.fromEntries(plain),
    secrets: { ...request.secrets, ...Object.fromEntries(sources) },
  }
}

function hide<One extends { readonly url?: string | undefined }>(one: One, secrets: UrlSecrets): One {
  const toVariable = (value: string): string => `\${${addSecret(value, secrets)}}`
  return one.url === undefined ? one : { ...one, url: replaceUrlSecrets(one.url, toVariable) }
}

export const hideIndexSecrets = (environment: PythonEnvironment, secrets: UrlSecrets): PythonEnvironment => ({
  ...environment,
  indexes: environment.indexes?.map((one) => hide(one, secrets)),
  uvIndexes: environment.uvIndexes?.map((one) => hide(one, secrets)),
})

export const hidePackageSecrets = (installed: Installed, secrets: UrlSecrets): Installed => ({
  ...installed,
  packages: installed.packages.map((one) => hide(one, secrets)),
  conda: installed.conda?.map((one) => hide(one, secrets)),
})

/**
 * Replaces those that a retry has from its first task. The indexes of a retry may have their variables already.
 * @param hidden the names of the stored secrets that the record has just got.
 */
export function withUrlSecrets(request: RunRequest, hidden: Iterable<string>): RunRequest {
  const { environment } = request
  const ofIndexes = listAllIndexes(environment).flatMap(({ url }) => listUrlVariables(url))
  const names = [...hidden, ...ofIndexes.filter((name) => name.startsWith(PREFIX))]
  const before = Object.entries(request.secrets ?? {})
  const secrets = [
    ...before.filter(([name]) => !name.startsWith(PREFIX)),
    ...names.map((name) => [name, 'store']),
  ]
  return { ...request, secrets: secrets.length > 0 ? Object.fromEntries(secrets) : undefined }
}
