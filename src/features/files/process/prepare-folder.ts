import { chmodSync, lstatSync, mkdirSync, readdirSync, rmdirSync, symlinkSync, unlinkSync } from 'node:fs'
import { type Entry, type FolderChanges, isDisposable } from '../core/index.ts'
import { codeOf } from './moves.ts'
import { removeTree } from './remove-tree.ts'
import { writeError } from './write-error.ts'

/**
 * Makes a folder ready for the files of a tree: deletes what is not in it, and makes its folders and links.
 * @param moveAway makes way when a folder whose name is needed has something of this machine in it.
 */
export function prepareFolder(
  folder: string,
  { remove, folders, links }: FolderChanges,
  wanted: readonly Entry[],
  moveAway: (path: string) => void = (path) => removeTree(`${folder}/${path}`),
): void {
  const attempt = (path: string, change: (location: string) => void): void => {
    try {
      change(`${folder}/${path}`)
    } catch (cause) {
      throw writeError(cause, path)
    }
  }
  // A command may have left read-only folders.
  for (const { kind, path } of remove) if (kind === 'folder') attempt(path, makeWritable)
  for (const { kind, path } of remove)
    attempt(path, (location) => {
      if (kind !== 'folder') unlinkSync(location)
      else if (!removeFolder(location) && wanted.some((entry) => entry.path === path)) moveAway(path)
    })
  for (const { path, isPrivate } of folders)
    attempt(path, (location) => mkdirSync(location, isPrivate ? 0o700 : 0o777))
  for (const { path, target } of links) attempt(path, (location) => symlinkSync(target, location))
}

export function makeWritable(location: string): void {
  const { mode } = lstatSync(location)
  if ((mode & 0o700) !== 0o700) chmodSync(location, mode | 0o700)
}

/** Python would still import a folder that has only its `__pycache__` left. @returns `false` if it has more, and stays. */
function removeFolder(location: string): boolean {
  try {
    rmdirSync(location)
  } catch (cause) {
    if (codeOf(cause) !== 'ENOTEMPTY') throw cause
    if (!readdirSync(location).every(isDisposable)) return false
    removeTree(location)
  }
  return true
}
