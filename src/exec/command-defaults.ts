import { readFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { tryOrUndefined } from '../base/index.ts'
import { isFolder } from './find-program.ts'

/** The environment and the folder that commands of this machine get unless their task says otherwise. */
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
 * The variables that ssh would set for this account. The node's own variables may be missing or belong to another account, depending on
 * whether it was started by systemd, over ssh, or with `sudo`.
 *
 * @param chosen the owner's settings, which override the account's.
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
