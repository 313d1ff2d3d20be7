/** The paths outside a task's folder that travel with it (ADR 0144). */

import type { Resources } from './resources.ts'

/** In a snapshot, a copy and a result, `/a/b` of the user's machine is `.populi-outside/a/b`. */
export const OUTSIDE_FOLDER = '.populi-outside'

export const isAtOrBelow = (path: string, folder: string): boolean =>
  path === folder || path.startsWith(folder === '/' ? '/' : `${folder}/`)

export interface OutsidePaths {
  /** The home folder on the user's machine, which `~` means. */
  readonly home: string | undefined
  /** The absolute paths that the user has typed or agreed to. Each is a file or a folder, or does not exist yet. */
  readonly paths: readonly string[]
  /** Those of them that a file names in a way that only a mount can serve. */
  readonly mounted: readonly string[]
}

export function readOutsidePaths(resources: Resources | undefined): OutsidePaths {
  const texts = resources?.outside ?? []
  const list = (kind: string): string[] =>
    texts.flatMap((text) => (text.startsWith(`${kind}:`) ? text.slice(kind.length + 1) : []))
  return { home: list('home')[0], paths: [...list('path'), ...list('mounted')], mounted: list('mounted') }
}

/** Whether the worker has to mount the folder for `--same-path`, or a path outside it. In an image, the engine does that. */
export const needsMount = (resources: Resources | undefined): boolean =>
  (resources?.same_path === true || readOutsidePaths(resources).mounted.length > 0) &&
  resources?.image === undefined

export function withOutsidePaths(resources: Resources | undefined, added: OutsidePaths): Resources {
  const before = readOutsidePaths(resources)
  const [home, mounted] = [added.home ?? before.home, new Set([...before.mounted, ...added.mounted])]
  const outside = [
    ...(home === undefined ? [] : [`home:${home}`]),
    ...Array.from(
      new Set([...before.paths, ...added.paths]),
      (path) => `${mounted.has(path) ? 'mounted' : 'path'}:${path}`,
    ),
  ]
  return { ...resources, outside }
}

export const isOutsideEntry = (path: string): boolean =>
  path === OUTSIDE_FOLDER || path.startsWith(`${OUTSIDE_FOLDER}/`)

/** The path of an entry as its user knows it: absolute if it lies outside of the folder. */
export const toUserPath = (path: string): string =>
  path.startsWith(`${OUTSIDE_FOLDER}/`) ? path.slice(OUTSIDE_FOLDER.length) : path
