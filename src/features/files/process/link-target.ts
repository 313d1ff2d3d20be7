import { posix } from 'node:path'
import { linkStaysInside } from '../core/index.ts'

/**
 * The target that a symbolic link gets on another machine, or undefined if it leads out of the folder. An absolute path into the folder becomes a
 * relative one, because the folder lies elsewhere there.
 * @param roots the path of the folder, and the same without symbolic links.
 */
export function travellingTarget(path: string, target: string, roots: readonly string[]): string | undefined {
  if (linkStaysInside(path, target)) return target
  const folder = posix.dirname(path)
  for (const root of roots) {
    const inside = posix.relative(root, posix.resolve(root, folder, target))
    const fromLink = posix.relative(posix.resolve('/', folder), posix.resolve('/', inside)) || '.'
    if (!inside.startsWith('..') && linkStaysInside(path, fromLink)) return fromLink
  }
  return undefined
}
