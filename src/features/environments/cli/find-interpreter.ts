/** Finds the Python that a command runs outside a virtual environment, and the folders of its packages. */

import { existsSync, readdirSync } from 'node:fs'
import { homedir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { type PythonEnvironment, tryOrUndefined } from '../../../base/index.ts'
import { isOfSystem, isSeed, normalizeName } from '../core/installed.ts'
import { askTool, type Shell } from './ask-tools.ts'
import { readSmallText } from './command-words.ts'

interface Interpreter {
  /** The path by which the command finds it, which may be a shim of pyenv. */
  readonly program: string
  readonly prefix: string
  readonly sites: NonNullable<PythonEnvironment['sites']>
}

const PYTHON = /^python(3(\.\d+t?)?)?$/
const SYSTEM_PROGRAMS = /^(\/usr)?\/s?bin$/
const METADATA = /\.(dist-info|egg-info|egg-link|egg)$/
/** Where `sudo pip install` installs for the Python of Debian, Fedora and macOS. */
const SHARED_SITES = [
  ['/usr/local/lib', 'dist-packages'],
  ['/usr/local/lib', 'site-packages'],
  ['/usr/local/lib64', 'site-packages'],
  ['/Library/Python', 'site-packages'],
] as const
/** It imports no module that the user's folder could replace. */
const DESCRIBE = `import site, sys
print(sys.implementation.name, '%d.%d' % sys.version_info[:2] + 't' * ('t' in sys.abiflags), sys.prefix,
    *[site.getusersitepackages()] * bool(site.ENABLE_USER_SITE), *site.getsitepackages(), sep='\\t')`

/** Whether `pip install --user` has installed something, for any version of Python. */
export function hasUserPackages({ env }: Shell): boolean {
  const home = env['HOME'] ?? homedir()
  const base = env['PYTHONUSERBASE'] || join(home, '.local')
  return (
    hasPackagesIn(join(base, 'lib'), 'site-packages') ||
    hasPackagesIn(join(home, 'Library/Python'), 'lib/python/site-packages')
  )
}

const listNames = (folder: string): string[] => tryOrUndefined(() => readdirSync(folder)) ?? []

const hasPackages = (site: string): boolean =>
  listNames(site).some((name) => METADATA.test(name) && !isSeed(normalizeName(name.replace(/-.*/, ''))))

/** @param folder has one for each version of Python, and that has `site`. */
const hasPackagesIn = (folder: string, site: string): boolean =>
  listNames(folder).some((name) => /^(python)?3/.test(name) && hasPackages(join(folder, name, site)))

/** @returns `undefined` also for the system's Python if nothing was installed for it, which needs no process to tell. */
export function askInterpreter(shell: Shell, program: string): Interpreter | undefined {
  const mayHaveMore = (): boolean =>
    hasUserPackages(shell) || SHARED_SITES.some(([folder, site]) => hasPackagesIn(folder, site))
  if (SYSTEM_PROGRAMS.test(dirname(program)) && !mayHaveMore()) return undefined
  const [kind, python = '', prefix = '', ...folders] =
    askTool(shell, [program, '-c', DESCRIBE])?.split('\t') ?? []
  return kind === 'cpython' ? { program, prefix, sites: { python, folders } } : undefined
}

/** Whether it has more than came with it or with the system. */
export const hasOwnPackages = ({ sites }: Interpreter): boolean =>
  sites.folders.some((site) => !isOfSystem(site) && hasPackages(site))

/** The Python of the first word that is one, or a program that pip has installed for one, such as `torchrun`. */
export function findInterpreter(shell: Shell, words: readonly string[]): Interpreter | undefined {
  const searchPath = (shell.env['PATH'] ?? '').split(':').map((one) => resolve(shell.cwd, one))
  const locate = (word: string): string | undefined =>
    (word.startsWith('/') ? [word] : word.includes('/') ? [] : searchPath.map((one) => join(one, word))).find(
      (one) => existsSync(one),
    )
  const named = words.filter((word) => PYTHON.test(basename(word))).flatMap((word) => locate(word) ?? [])
  if (named[0] !== undefined) return askInterpreter(shell, named[0])
  const askOnce = new Map<string, Interpreter | undefined>()
  for (const path of words.flatMap((word) => (word.includes('/') ? [] : (locate(word) ?? [])))) {
    if (SYSTEM_PROGRAMS.test(dirname(path))) continue
    // A version manager has shims for the programs of all its Pythons, and often for other languages.
    const shim = basename(dirname(path)) === 'shims' ? join(path, '../python3') : undefined
    const program = shim ?? /^#!(\/\S+)/.exec(readSmallText(path))?.[1] ?? ''
    // A tool of pipx has a virtual environment for itself alone.
    if (!PYTHON.test(basename(program)) || existsSync(join(program, '../../pyvenv.cfg'))) continue
    const found = askOnce.getOrInsertComputed(program, () => askInterpreter(shell, program))
    if (found && (!shim || existsSync(join(found.prefix, 'bin', basename(path))))) return found
  }
  return undefined
}
