import { chmodSync, lstatSync, mkdirSync, renameSync, rmSync, symlinkSync, unlinkSync } from 'node:fs'
import type { Entry, Stamps } from '../core/index.ts'
import { type Before, changesIn } from './changes.ts'
import type { Stays } from './operations.ts'
import { walk } from './walk.ts'

/**
 * Moves what a command has made or changed in its workspace to another folder on the same disk. After an interruption, it can simply be called again.
 * @param placed the files and links that were there before the command, with the stamps that they had then.
 * @returns everything in `into`, and the files of `placed` that the command has deleted.
 */
export function collectResults(
  folder: string,
  placed: ReadonlyMap<string, Stamps>,
  into: string,
  before: Omit<Before, 'placed'> = {},
): { entries: Entry[]; deleted: string[]; stays: Stays[] } {
  const { entries: changed, gone, stays } = changesIn(folder, { ...before, placed }, { hasEnded: true })
  mkdirSync(into, { recursive: true })
  for (const entry of changed) take(entry, `${folder}/${entry.path}`, `${into}/${entry.path}`)
  const entries = walk(into)
  for (const { kind, path } of entries) if (kind !== 'folder') gone.delete(path)
  for (const { path } of stays) gone.delete(path)
  return { entries, deleted: [...gone], stays }
}

function take(entry: Entry, from: string, to: string): void {
  if (entry.kind === 'folder')
    return void mkdirSync(to, { recursive: true, mode: entry.isPrivate ? 0o700 : 0o777 })
  if (entry.kind === 'link') {
    rmSync(to, { force: true })
    symlinkSync(entry.target, to)
    return unlinkSync(from)
  }
  const { mode } = lstatSync(from)
  // It has to be read when it is sent home.
  if ((mode & 0o400) === 0) chmodSync(from, mode | 0o400)
  renameSync(from, to)
}
