/** Keeps the passwords of indexes out of records and messages, and puts back those that a task's variables have. */

/** Drops the user and password of each URL, and the token of a conda channel. The user of ssh is no secret. */
export const dropCredentials = (text: string): string =>
  text.replace(/(https?:\/\/)[^\s/]*@/g, '$1').replace(/(https?:\/\/[^\s/]+)\/t\/[^\s/]+/g, '$1')

/** @param variables of the task. @returns the URL as one of them has it, or else unchanged. */
export function restoreCredentials(url: string, variables: Readonly<Record<string, string>>): string {
  const trim = (text: string): string => text.replace(/\/+$/, '')
  const given =
    Object.values(variables)
      .join(' ')
      .match(/https?:\/\/\S+/g) ?? []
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
