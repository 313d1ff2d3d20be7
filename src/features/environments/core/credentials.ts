/** Puts the credentials that a task's variables have back into the addresses of its indexes and packages. */

import {
  CodedError,
  dropCredentials,
  expandUrlVariables,
  listUrlVariables,
  type PythonEnvironment,
} from '../../../base/index.ts'

/**
 * @param variables of the task.
 * @returns the URL with their values, and with its login if one of them has that. @throws CodedError `environment.build_failed`
 */
export function restoreCredentials(recorded: string, variables: Readonly<Record<string, string>>): string {
  const missing = listUrlVariables(recorded).find(
    (name) => !(Object.hasOwn(variables, name) && variables[name]),
  )
  if (missing !== undefined)
    throw new CodedError('environment.build_failed', {
      reason: `the address of an index needs the variable ${missing}, which \`--env ${missing}\` passes`,
    })
  const url = expandUrlVariables(recorded, variables)
  const trim = (text: string): string => text.replace(/\/+$/, '')
  const given =
    Object.values(variables)
      .join(' ')
      .match(/https?:\/\/(?:(?!,https?:)\S)+/g) ?? []
  return given.find((one) => trim(dropCredentials(one)) === trim(url)) ?? url
}

/** uv names the variables for an index with this prefix, and Poetry with another. */
export const renamePoetryCredentials = (
  variables: Readonly<Record<string, string>>,
): Record<string, string> =>
  Object.fromEntries(
    Object.entries(variables).map(([name, value]) => [
      name.replace(/^POETRY_HTTP_BASIC_/, 'UV_INDEX_'),
      value,
    ]),
  )

/** The variables through which uv gets these indexes. A file or an argument would show their passwords. @throws as `restoreCredentials` */
export function buildIndexVariables(
  indexes: NonNullable<PythonEnvironment['indexes']>,
  variables: Readonly<Record<string, string>>,
): Record<string, string> {
  const listUrls = (kind: string): string[] =>
    indexes
      .filter((one) => one.kind === kind)
      .map(({ url, name }) => `${name ? `${name}=` : ''}${restoreCredentials(url, variables)}`)
  const all = {
    UV_DEFAULT_INDEX: listUrls('default').join(' '),
    UV_INDEX: listUrls('extra').join(' '),
    UV_FIND_LINKS: listUrls('links')
      .map((url) => url.replaceAll(',', '%2C'))
      .join(),
  }
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== ''))
}

/** The variables of a command that runs uv. Those that the task has itself come first. */
export function addUvIndexes(
  { uvIndexes = [] }: PythonEnvironment,
  env: Readonly<Record<string, string>>,
): Record<string, string> {
  const needed = uvIndexes.filter(({ kind }) => kind !== 'default' || !env['UV_INDEX_URL'])
  if (!env['UV_INDEX']) return { ...buildIndexVariables(needed, env), ...env }
  // uv asks these after those of `UV_INDEX`, and takes no names for them.
  const { UV_INDEX, ...others } = buildIndexVariables(
    needed.map(({ kind, url }) => ({ kind, url })),
    env,
  )
  return { ...others, ...(UV_INDEX && { UV_EXTRA_INDEX_URL: UV_INDEX }), ...env }
}
