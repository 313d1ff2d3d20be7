import type { Entry, FileEntry, Stamps } from './entry.ts'

/** A file as it was right after it was written here, and what the source had said of it. */
export interface PlacedFile {
  readonly source: Stamps
  readonly local: Stamps
  /** The file was old enough at the source that no change after the transfer can hide behind the same stamps. */
  readonly isSettled: boolean
}

/** The changes that make a folder match a list of entries. */
export interface FolderChanges {
  /** The entries to delete. The content of a folder comes before the folder. */
  readonly remove: readonly Entry[]
  readonly folders: readonly (Entry & { kind: 'folder' })[]
  readonly links: readonly (Entry & { kind: 'link' })[]
  readonly files: readonly WantedFile[]
  /** The files that have not changed since they were placed. */
  readonly unchanged: readonly { readonly index: number; readonly present: FileEntry }[]
}

export interface WantedFile {
  /** Its place in the list. */
  readonly index: number
  readonly entry: FileEntry
  /** A file lies here that may have some of the content: an older version, or half a transfer. */
  readonly present: FileEntry | undefined
  /** Where `present` lies, if not at the place to which the file is written. It is only read. */
  readonly basis?: string
}

/**
 * Compares a folder with what it shall have.
 * @param placed knows the files that earlier transfers have written.
 */
export function compareFolder(
  wanted: readonly Entry[],
  found: readonly Entry[],
  placed: (path: string) => PlacedFile | undefined,
): FolderChanges {
  const there = new Map(found.map((entry) => [entry.path, entry]))
  const remove: Entry[] = []
  const folders: (Entry & { kind: 'folder' })[] = []
  const links: (Entry & { kind: 'link' })[] = []
  const files: WantedFile[] = []
  const unchanged: { index: number; present: FileEntry }[] = []
  for (const [index, entry] of wanted.entries()) {
    const old = there.get(entry.path)
    if (old?.kind === entry.kind) there.delete(entry.path)
    if (entry.kind === 'folder') {
      if (old?.kind !== 'folder') folders.push(entry)
    } else if (entry.kind === 'link') {
      if (old?.kind === 'link' && old.target === entry.target) continue
      if (old?.kind === 'link') there.set(entry.path, old)
      links.push(entry)
    } else if (old?.kind === 'file' && isUnchanged(entry, old, placed(entry.path)))
      unchanged.push({ index, present: old })
    else files.push({ index, entry, present: old?.kind === 'file' ? old : undefined })
  }
  for (const entry of there.values()) remove.push(entry)
  return { remove: remove.reverse(), folders, links, files, unchanged }
}

export const isUnchanged = (entry: FileEntry, old: Stamps, placed: PlacedFile | undefined): boolean =>
  placed?.isSettled === true &&
  !entry.isFresh &&
  haveSameStamps(placed.source, entry) &&
  haveSameStamps(placed.local, old)

export const haveSameStamps = (left: Stamps, right: Stamps): boolean =>
  left.size === right.size &&
  left.mtimeMs === right.mtimeMs &&
  left.ctimeMs === right.ctimeMs &&
  left.ino === right.ino

/** A version as two machines know it. Transfers keep the modification time to less than a millisecond. */
export type Version = Pick<Stamps, 'size' | 'mtimeMs'>
export const isSameVersion = (one: Version, other: Version): boolean =>
  one.size === other.size && Math.abs(one.mtimeMs - other.mtimeMs) < 1

/** A write counts as a change even if it leaves the same content, as when a user empties a table before each sweep. */
export function isSameEntry(one: Entry | undefined, other: Entry | undefined): boolean {
  if (one?.kind === 'file' && other?.kind === 'file') return isSameVersion(one, other)
  return one?.kind === 'link' && other?.kind === 'link'
    ? one.target === other.target
    : one?.kind === other?.kind
}
