/** The environment variables of a guest's command, which are wrapped so that they cannot affect the programs outside the sandbox. */

type Variables = Readonly<Record<string, string>>

/** The guest's home in the sandbox. It is not the account's home path, because parts of the data directory are often mounted under that. */
export const GUEST_HOME = '/home/populi-guest'

export const GUEST_DEFAULT_ENV: Variables = {
  PATH: `${GUEST_HOME}/.local/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/cuda/bin:/usr/lib/wsl/lib`,
  HOME: GUEST_HOME,
  USER: 'guest',
  LOGNAME: 'guest',
  LANG: 'C.UTF-8',
  PYTHONUNBUFFERED: '1',
}

const WRAPPED = 'POPULI_GUEST_'

/** Encodes each variable as `POPULI_GUEST_<n>`, so that it has no effect outside the sandbox. Arguments would be visible to other accounts. */
export const wrapVariables = (env: Variables): Variables =>
  Object.fromEntries(Object.entries(env).map(([name, value], at) => [`${WRAPPED}${at}`, `${name}=${value}`]))

/** Reverses `wrapVariables`. @returns `--setenv` options for the guest's variables, and the environment of bubblewrap itself. */
export function unwrapVariables(env: Readonly<Record<string, string | undefined>>): {
  readonly options: readonly string[]
  readonly outside: readonly string[]
} {
  const options: string[] = []
  const outside: string[] = []
  for (const [name, value = ''] of Object.entries(env)) {
    const at = value.indexOf('=')
    if (!name.startsWith(WRAPPED)) outside.push(`${name}=${value}`)
    // The guest may not override the guardian's marker variables.
    else if (!value.startsWith('POPULI_EXECUTION_'))
      options.push('--setenv', value.slice(0, at), value.slice(at + 1))
  }
  return { options, outside }
}
