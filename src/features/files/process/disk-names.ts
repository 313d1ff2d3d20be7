import { closeSync, lstatSync, openSync, unlinkSync } from 'node:fs'
import { CodedError } from '../../../base/index.ts'
import { type DiskNames, type Entry, findCollision } from '../core/index.ts'

/**
 * Refuses a tree in which two names are one on the disk of a folder, as on most disks of macOS.
 * @throws CodedError `files.same_name`
 */
export function requireDistinctNames(folder: string, entries: readonly Entry[]): void {
  const collision = findCollision(
    entries.map(({ path }) => path),
    namesOf(folder),
  )
  if (collision !== undefined)
    throw new CodedError('files.same_name', { path: collision[0], other: collision[1] })
}

/** Finds out what a disk tells apart, with a file that it deletes again. */
function namesOf(folder: string): DiskNames {
  const name = `.populi-é-${process.pid}`
  const isApart = (other: string): boolean =>
    lstatSync(`${folder}/${other}`, { throwIfNoEntry: false }) === undefined
  closeSync(openSync(`${folder}/${name}`, 'w'))
  try {
    return { hasCases: isApart(name.toUpperCase()), hasForms: isApart(name.normalize('NFD')) }
  } finally {
    unlinkSync(`${folder}/${name}`)
  }
}
