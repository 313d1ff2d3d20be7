/** Finds the `populi.project.toml` that belongs to the current folder. */

import { lstatSync, realpathSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, parse } from 'node:path'
import { toCodedError, tryOrUndefined } from '../../base/index.ts'
import type { CliIo } from '../io.ts'

const PROJECT_FILE = 'populi.project.toml'

interface FoundProject {
  readonly path: string
  /** The folder that contains the project file. */
  readonly root: string
  /** Whether another account owns the file or its folder. Using the file would run that account's commands with this user's rights. */
  readonly isForeign: boolean
}

type Place = Pick<CliIo, 'cwd' | 'env' | 'account'>

/**
 * Searches the current folder and its ancestors. The home folder and `/` are skipped unless they are the current folder, because a
 * forgotten project file there would upload everything.
 */
export function findProject(io: Place): FoundProject | undefined {
  const home = resolveHomeFolder(io)
  for (let root = currentFolder(io); root !== undefined;) {
    const path = join(root, PROJECT_FILE)
    const owner = ownerOf(path)
    if (owner !== undefined) {
      const isForeign = io.account !== undefined && (owner !== io.account || ownerOf(root) !== io.account)
      return { path, root, isForeign }
    }
    const above = dirname(root)
    root = root === home || above === home || above === parse(above).root ? undefined : above
  }
  return undefined
}

/** The current folder, or `undefined` if it was deleted. That is no error here, because many commands do not need the folder. */
function currentFolder(io: Place): string | undefined {
  try {
    return io.cwd
  } catch (thrown) {
    if (toCodedError(thrown).code === 'input.no_folder') return undefined
    throw thrown
  }
}

/** The home folder with symbolic links resolved, so that it can be compared with the current folder. */
export function resolveHomeFolder({ env }: Pick<Place, 'env'>): string {
  const home = env['HOME'] || homedir()
  return tryOrUndefined(() => realpathSync(home)) ?? home
}

/** The uid of the file's owner; `undefined` if the file is missing or its folder is not accessible. */
const ownerOf = (path: string): number | undefined => tryOrUndefined(() => lstatSync(path).uid)
