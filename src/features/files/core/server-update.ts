/** Decides what an update does to each path in the copy of a server: the code is replaced, and the data stays (ADR 0122). */

import { type FileVersion, isSameEntry, isSameVersion } from './comparison.ts'
import { type Entry, isFile, isOptional, parentOf } from './entry.ts'
import { findDatabaseOfJournal } from './file-types.ts'

export interface ServerCopyFacts {
  /** The entry of a path in the last upload. */
  uploaded(path: string): Entry | undefined
  found(path: string): Entry | undefined
  /** Whether the server has made, changed or deleted the path. A database counts as changed if its journal is. */
  isWritten(path: string): boolean
  isDatabase(path: string): boolean
  /** The versions that were downloaded. One of them in an upload is no edit. */
  downloaded(path: string): readonly FileVersion[]
}

/**
 * `upload`: the path gets the user's version. `stay`: it stays as the server has left it. Where both have changed it, `move_aside`
 * renames the server's version first, and `refuse` leaves the user's at home.
 */
type ServerPathDecision = 'upload' | 'stay' | 'move_aside' | 'refuse'

/** @param wanted in walk order. @returns a decision for each entry. */
export function planServerUpdate(wanted: readonly Entry[], facts: ServerCopyFacts): ServerPathDecision[] {
  const replacedFolders = new Set<string>()
  return wanted.map((entry) => {
    const decision = replacedFolders.has(parentOf(entry.path)) ? 'stay' : decide(entry, facts)
    if (entry.kind === 'folder' && decision === 'stay') replacedFolders.add(entry.path)
    return decision
  })
}

function decide(entry: Entry, facts: ServerCopyFacts): ServerPathDecision {
  const { path } = entry
  const found = facts.found(path)
  const isOwnDatabase = (one: string | undefined): boolean =>
    one !== undefined && facts.isWritten(one) && facts.isDatabase(one)
  if (isOwnDatabase(findDatabaseOfJournal(path))) return 'stay'
  if (entry.kind === 'folder' && (found?.kind ?? 'folder') === 'folder') return 'upload'
  if (!facts.isWritten(path)) return 'upload'
  const isKnown =
    isOptional(entry) ||
    [facts.uploaded(path), found].some((other) => isSameEntry(entry, other)) ||
    (isFile(entry) && facts.downloaded(path).some((version) => isSameVersion(entry, version)))
  if (isKnown) return 'stay'
  // Trying the program at home changes its database there, which must not take the place of the real one.
  if (isFile(entry) && isOwnDatabase(path)) return 'refuse'
  return found === undefined ? 'upload' : 'move_aside'
}
