/** Finds a command line that starts this installation of populi and still works after an upgrade. */

import { realpathSync } from 'node:fs'
import { findPackageJSON } from 'node:module'
import { delimiter, dirname, isAbsolute, join, resolve, sep } from 'node:path'
import { tryOrUndefined } from '../../base/index.ts'

export interface RelaunchCommand {
  /** The absolute path of a program, and its first arguments. */
  readonly argv: readonly string[]
  readonly env: Readonly<Record<string, string>>
}

type Process = Pick<NodeJS.Process, 'execPath' | 'execArgv' | 'env'>

/** The root of the package or checkout. It is found through `package.json`, because the bundle and the sources differ in layout. */
const PACKAGE = dirname(findPackageJSON(import.meta.url) ?? process.cwd())

/** Common bin directories that may be missing from `PATH`. Relative ones are under the home folder. */
const USUAL_FOLDERS = ['.local/bin', 'bin', '/usr/local/bin', '/usr/bin']

/**
 * Prefers a `populi` symlink to this package in a bin directory, because an upgrade updates the link and may remove this version. Falls
 * back to Node.js with the flags and settings of this process.
 */
export function findRelaunchCommand(current: Process = process, folder = PACKAGE): RelaunchCommand {
  const link = linkTo(folder, current.env)
  if (link !== undefined) return { argv: [link], env: {} }
  const allocator = Object.entries(current.env).filter(([name]) => name.startsWith('MALLOC_'))
  const { execPath, execArgv } = current
  return {
    argv: [execPath, ...execArgv, mainOf(folder)],
    env: Object.fromEntries(allocator.map(([name, value = '']) => [name, value])),
  }
}

/** The path of the CLI entry point: `src/cli/main.ts` in a checkout, `dist/cli/main.js` in the package. */
function mainOf(folder: string): string {
  const suffix = import.meta.url.slice(-3)
  return join(folder, suffix === '.ts' ? 'src' : 'dist', 'cli', `main${suffix}`)
}

function linkTo(folder: string, { PATH = '', HOME = '/' }: NodeJS.ProcessEnv): string | undefined {
  const target = `${real(folder)}${sep}`
  const usual = USUAL_FOLDERS.map((place) => resolve(HOME, place))
  return [...PATH.split(delimiter).filter((place) => isAbsolute(place)), ...usual]
    .map((place) => join(place, 'populi'))
    .find((path) => !path.startsWith(target) && real(path)?.startsWith(target))
}

const real = (path: string): string | undefined => tryOrUndefined(() => realpathSync(path))
