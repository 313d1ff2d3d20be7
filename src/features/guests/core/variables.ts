/** The environment variables of a guest's command, which are wrapped so that they cannot affect the programs outside the sandbox. */

type Variables = Readonly<Record<string, string>>

/** Differs from the account's real home, which often contains the data directory, parts of which are mounted in the sandbox. */
export const GUEST_HOME = '/home/populi-guest'

export const GUEST_DEFAULTS: Variables = {
  PATH: `${GUEST_HOME}/.local/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/cuda/bin:/usr/lib/wsl/lib`,
  HOME: GUEST_HOME,
  USER: 'guest',
  LOGNAME: 'guest',
  LANG: 'C.UTF-8',
  PYTHONUNBUFFERED: '1',
}

const WRAPPED = 'POPULI_GUEST_'

/** Packs each variable under a numbered name that no program outside the sandbox reads. Unlike arguments, variables are hidden from other accounts. */
export const wrapVariables = (env: Variables): Variables =>
  Object.fromEntries(Object.entries(env).map(([name, value], at) => [`${WRAPPED}${at}`, `${name}=${value}`]))

/** @returns the options of bubblewrap that set the guest's variables, and the variables for bubblewrap itself. */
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

/** CUDA counts only the GPUs whose device nodes it can open, so `3,1` becomes `1,0` in a sandbox with these two. */
export function renumberGpus(env: Variables): Variables {
  const given = env['CUDA_VISIBLE_DEVICES'] ?? ''
  if (!/^\d+(,\d+)*$/.test(given)) return env
  const indices = given.split(',').map(Number)
  const ranks = indices.map((index) => indices.filter((other) => other < index).length).join()
  return { ...env, CUDA_VISIBLE_DEVICES: ranks, NVIDIA_VISIBLE_DEVICES: ranks }
}
