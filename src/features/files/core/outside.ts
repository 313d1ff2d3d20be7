/** Decides which paths outside a task's folder may travel with it, and where their entries lie (ADR 0144). */

import { isAtOrBelow, isOutsideEntry, OUTSIDE_FOLDER } from '../../../base/index.ts'
import { areOverlapping, type Entry, linkStaysInside } from './entry.ts'
import { findDatabaseOfJournal } from './file-types.ts'
import { isRepositoryName, STATE_FOLDER_NAME } from './machine-paths.ts'
import { isPlainAbsolutePath, isSystemFolder } from './same-path.ts'

/** Absolute paths of the user's machine. */
export interface OutsideLimits {
  readonly home: string | undefined
  /** The task's folder. */
  readonly folder?: string | undefined
  readonly dataDir?: string | undefined
}

const MAC_SYSTEM = /^\/((System|Library|Applications)(\/.*)?|Users|Volumes|private)$/s
const USUAL_HOME = /^\/(root|(home|Users)\/[^/]+)(?=\/|$)/

/** It compares names only, so a caller that can follow links asks for the real paths too. @returns why `path` must not travel. */
export function findOutsideRefusal(
  path: string,
  { home, folder, dataDir }: OutsideLimits,
): string | undefined {
  // On a Mac, `/etc`, `/tmp` and `/var` are links into `/private`.
  if (path === '/' || isSystemFolder(path.replace(/^\/private\//, '/')) || MAC_SYSTEM.test(path))
    return 'it belongs to the system'
  if (!isPlainAbsolutePath(path)) return 'it is no plain absolute path'
  if (home !== undefined && isAtOrBelow(home, path))
    return path === home ? 'it is the home folder' : 'it contains the home folder'
  const isHiddenIn = (one: string | undefined): boolean =>
    one !== undefined && (path.startsWith(`${one}/.`) || isAtOrBelow(path, `${one}/Library`))
  if (isHiddenIn(home) || isHiddenIn(USUAL_HOME.exec(path)?.[0]))
    return 'hidden entries of a home folder hold logins and settings'
  if (folder !== undefined && isAtOrBelow(folder, path)) return "it contains the task's folder"
  if (dataDir !== undefined && (isAtOrBelow(path, dataDir) || isAtOrBelow(dataDir, path)))
    return 'it overlaps the data directory of a node'
  const isOwn = (name: string): boolean => isRepositoryName(name) || name === STATE_FOLDER_NAME
  return path.split('/').some(isOwn) ? 'it belongs to a repository or to populi' : undefined
}

/** The caches that libraries fill again on each machine, as a whole. */
const SHARED_CACHE =
  /\/\.cache(\/(huggingface(\/(hub|datasets|transformers|token))?|torch(\/hub)?|pip|uv|wandb|triton))?$/

/** Whether a path that must not travel may still hold its user's data, so that a command would miss it. */
export const isUsersOwnPlace = (path: string, home: string): boolean =>
  (path.startsWith(`${home}/`) && !SHARED_CACHE.test(path)) || /^\/(dev\/shm|usr\/local\/share)\/./.test(path)

/** Says how the entries of a tree relate to the outside paths of one task. */
export class OutsideList {
  /** As entries, the outer ones first. */
  private readonly roots: readonly string[]

  /** @param paths absolute paths of the user's machine. */
  constructor(paths: readonly string[] = []) {
    this.roots = paths.map((path) => OUTSIDE_FOLDER + path).sort()
  }

  /** The outermost listed path at or above an entry. */
  findRoot(path: string): string | undefined {
    return this.roots.find((root) => isAtOrBelow(path, root))
  }

  /** Whether an entry is in the task's folder or in a listed path. A listed database includes its journals. */
  covers(path: string): boolean {
    if (!isOutsideEntry(path)) return true
    return this.findRoot(path) !== undefined || this.roots.includes(findDatabaseOfJournal(path) ?? '')
  }

  /** Whether an entry is a listed path, or a folder above one. */
  leadsToRoot(path: string): boolean {
    return this.roots.some((root) => isAtOrBelow(root, path))
  }

  /** Whether a result may have its place. A later upload follows a link at a listed path, so links must lie below one, and stay there. */
  accepts(entry: Entry): boolean {
    const { kind, path } = entry
    if (!isOutsideEntry(path) || kind === 'file') return this.covers(path)
    const root = this.findRoot(path)
    if (root === undefined || kind === 'folder') return root !== undefined
    return path !== root && linkStaysInside(path.slice(root.length + 1), entry.target)
  }
}

/** Where an entry of a snapshot or result lies on the user's machine. No copy on another machine may use this. */
export const placeAtHome = (folder: string, path: string): string =>
  isOutsideEntry(path) ? path.slice(OUTSIDE_FOLDER.length) || '/' : `${folder}/${path}`

/** Whether the results of one task may land among the inputs of a task from another folder. Each list has the folder, then the outside paths. */
export const sharePathsAcrossFolders = (one: readonly string[], other: readonly string[]): boolean =>
  one[0] !== other[0] && one.some((path) => other.some((second) => areOverlapping(path, second)))
