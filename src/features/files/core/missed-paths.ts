/** Translates the paths that a command has missed on a worker into those of its user's machine (ADR 0144). */

import { isAtOrBelow, LIMITS, OUTSIDE_FOLDER, PROJECT_TOOLS } from '../../../base/index.ts'
import { isMachineSpecificName } from './machine-paths.ts'
import { findOutsideRefusal } from './outside.ts'

interface WorkerPlaces {
  readonly copy: string
  /** The paths at which the command has seen the copy. */
  readonly roots: readonly string[]
  readonly home: string
  readonly dataDir: string
  /** The user's home folder, and the paths outside the folder that have travelled. */
  readonly outside: { readonly home?: string | undefined; readonly paths: readonly string[] }
}

/** @returns each relative to the folder, below `~`, or absolute. */
export function translateMissedPaths(
  { missing, read, written }: Readonly<Record<'missing' | 'read' | 'written', readonly string[]>>,
  places: WorkerPlaces,
): string[] {
  const { home = '~', paths } = places.outside
  const translate = (all: readonly string[]): string[] =>
    all.flatMap((one) => locateAtHome(one, places) ?? []).filter(mayBeInput)
  // The worker has such a folder only in part.
  const isAround = (folder: string): boolean =>
    paths.some((path) => path.startsWith(`${folder.replace(/^~/, () => home)}/`))
  // The worker may have another version, such as the leftover of an earlier task.
  const used = translate([...read, ...written]).filter((path) => path.startsWith('~/') || isAround(path))
  const isData = (path: string): boolean => path.startsWith('/') && !PROJECT_TOOLS.libraryPlaces.test(path)
  const ofWorker = translate(read.filter((path) => !written.includes(path))).filter(isData)
  const all = [...new Set([...translate(missing), ...used, ...ofWorker])]
  // Libraries probe for their hidden settings, and most of what the folder lacks is missing at home too.
  const rank = (path: string): number =>
    /(^|\/)\.(?!\.\/|env)/.test(path) ? 2 : /^([~/]|\.\.\/)/.test(path) ? 0 : 1
  return all.toSorted((one, other) => rank(one) - rank(other)).slice(0, LIMITS.missedPathsMax)
}

function locateAtHome(path: string, { copy, roots, home, dataDir }: WorkerPlaces): string | undefined {
  const root = [copy, ...roots].find((one) => isAtOrBelow(path, one))
  if (root !== undefined) {
    const inside = path.slice(root.length + 1)
    return inside.startsWith(`${OUTSIDE_FOLDER}/`) ? inside.slice(OUTSIDE_FOLDER.length) : inside
  }
  // `..` leads from a copy into the data directory.
  if (isAtOrBelow(path, dataDir)) return toRelative(copy, path)
  if (findOutsideRefusal(path, { home }) !== undefined) return undefined
  return path.startsWith(`${home}/`) ? `~${path.slice(home.length)}` : path
}

const mayBeInput = (path: string): boolean =>
  path !== '' &&
  path.length <= LIMITS.missedPathCharsMax &&
  !path.split('/').some((name) => name !== '.cache' && isMachineSpecificName(name)) &&
  !PROJECT_TOOLS.validatedCaches.test(path) &&
  !PROJECT_TOOLS.neverInputs.test(path)

function toRelative(folder: string, path: string): string {
  const [from, to] = [folder.split('/'), path.split('/')]
  const shared = from.findIndex((name, at) => name !== to[at])
  return [...from.slice(shared).map(() => '..'), ...to.slice(shared)].join('/')
}
