import { readFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { tryOrUndefined } from '../base/index.ts'
import { isFolder } from './find-program.ts'

/** The default environment variables and working directory for commands on this machine. A task can override them. */
export interface CommandDefaults {
  readonly env: Readonly<Record<string, string>>
  /** The working directory for tasks that specify none. If `undefined`, see `ExecutionSpec.startsAtHome`. */
  readonly cwd: string | undefined
  /** `undefined` if the node's account has no home folder, like some system accounts. */
  readonly home: string | undefined
}

/** The files in which systemd and Debian store the system locale. */
const LOCALE_FILES = ['/etc/locale.conf', '/etc/default/locale']

/**
 * Builds the defaults for commands, with the variables that an ssh login would set. The node's own variables are unreliable: under
 * systemd, ssh or `sudo`, they may be missing or belong to another account.
 *
 * @param chosen the configured values, which override the account's.
 * @param node the node's environment, which commands inherit.
 */
export function readCommandDefaults(
  chosen: { readonly env: Readonly<Record<string, string>>; readonly cwd: string | undefined },
  node: NodeJS.ProcessEnv = process.env,
  localeFiles: readonly string[] = LOCALE_FILES,
): CommandDefaults {
  const language = (node['LANG'] ?? '') === '' ? languageIn(localeFiles) : undefined
  const env: Readonly<Record<string, string>> = {
    ...accountVariables(),
    ...(language !== undefined && { LANG: language }),
    // Python buffers output to a pipe, so `populi run` would show it late.
    PYTHONUNBUFFERED: '1',
    ...chosen.env,
  }
  const home = env['HOME'] ?? node['HOME']
  return { env, cwd: chosen.cwd, home: home !== undefined && isFolder(home) ? home : undefined }
}

function accountVariables(): Readonly<Record<string, string>> {
  try {
    const { username, homedir, shell } = userInfo()
    return { HOME: homedir, USER: username, LOGNAME: username, ...(shell !== null && { SHELL: shell }) }
  } catch {
    // In a container, the uid often has no passwd entry.
    return {}
  }
}

function languageIn(files: readonly string[]): string | undefined {
  for (const file of files) {
    const text = tryOrUndefined(() => readFileSync(file, 'utf8')) ?? ''
    const [, language] = /^\s*LANG=["']?([\w.@-]+)/m.exec(text) ?? []
    if (language !== undefined) return language
  }
  return undefined
}
