/** Finds the `populi.project.toml` that belongs to the current folder. */
import { lstatSync, realpathSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, parse } from 'node:path'
import { toCodedError } from '../../base/index.ts'
import type { CliIo } from '../io.ts'

const PROJECT_FILE = 'populi.project.toml'

interface FoundProject {
  /** The file. */
  readonly path: string
  /** The folder that contains it. */
  readonly root: string
  /** Whether another account owns the file or its folder. Its commands would run with the rights of this one. */
  readonly isForeign: boolean
}

type Place = Pick<CliIo, 'cwd' | 'env' | 'account'>

/**
 * Searches the current folder and those above it. The home folder and the root of the file system count only as the current folder,
 * because a forgotten file there would upload everything.
 */
export function findProject(io: Place): FoundProject | undefined {
  const home = homeOf(io)
  for (let root = currentFolder(io); root !== undefined; ) {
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

/** `undefined` when the folder was deleted, which only matters for commands that need it. */
function currentFolder(io: Place): string | undefined {
  try {
    return io.cwd
  } catch (thrown) {
    if (toCodedError(thrown).code === 'input.no_folder') return undefined
    throw thrown
  }
}

/** Without symbolic links, as the system names the current folder. */
export function homeOf({ env }: Pick<Place, 'env'>): string {
  const home = env['HOME'] || homedir()
  try {
    return realpathSync(home)
  } catch {
    return home
  }
}

/** `undefined` when there is no such file, or when this account may not read its folder. */
function ownerOf(path: string): number | undefined {
  try {
    return lstatSync(path).uid
  } catch {
    return undefined
  }
}
