import type { Entry, FileEntry, FileStamps } from './entry.ts'
import { foldInode } from './stamps.ts'

/** The `stat` values of a transferred file, on the sender and on this machine right after writing. Used to skip unchanged files. */
export interface TransferredFileStamps {
  readonly source: FileStamps
  readonly local: FileStamps
  /** The source was not modified just before the transfer, so its `stat` values will reveal any later change. */
  readonly isSettled: boolean
}

/** The changes that make a folder match a list of entries. */
export interface FolderChanges {
  /** The entries to delete. The content of a folder comes before the folder. */
  readonly remove: readonly Entry[]
  readonly folders: readonly (Entry & { kind: 'folder' })[]
  readonly links: readonly (Entry & { kind: 'link' })[]
  readonly files: readonly WantedFile[]
  /** The files that have not changed since a transfer wrote them. */
  readonly unchanged: readonly { readonly index: number; readonly present: FileEntry }[]
}

export interface WantedFile {
  /** This file's index in the list of wanted entries. */
  readonly index: number
  readonly entry: FileEntry
  /** An existing local file that may have some of the content: an older version, or a partial transfer. */
  readonly present: FileEntry | undefined
  /** The path of the `present` file, if it is not the destination path. That file is read for reusable content and never modified. */
  readonly basis?: string
  /** The bytes of `present` after its last whole block, if they are compared too.  */
  readonly tail?: number
}

/** Compares the entries found in a folder with the wanted ones. @param placed looks up a file that an earlier transfer wrote. */
export function compareFolder(
  wanted: readonly Entry[],
  found: readonly Entry[],
  placed: (path: string) => TransferredFileStamps | undefined,
): FolderChanges {
  const there = new Map(found.map((entry) => [entry.path, entry]))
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
  return { remove: [...there.values()].reverse(), folders, links, files, unchanged }
}

export const isUnchanged = (
  entry: FileEntry,
  old: FileStamps,
  placed: TransferredFileStamps | undefined,
): boolean =>
  placed?.isSettled === true &&
  !entry.isFresh &&
  haveSameStamps(placed.source, entry) &&
  haveSameStamps(placed.local, old)

export const haveSameStamps = (left: FileStamps, right: FileStamps): boolean =>
  left.size === right.size &&
  left.mtimeMs === right.mtimeMs &&
  left.ctimeMs === right.ctimeMs &&
  (left.ino === right.ino || foldInode(left.ino) === foldInode(right.ino))

/** The `stat` fields that can be compared across machines. Transfers preserve the modification time to within a millisecond. */
export type FileVersion = Pick<FileStamps, 'size' | 'mtimeMs'>
export const isSameVersion = (one: FileVersion, other: FileVersion): boolean =>
  one.size === other.size && Math.abs(one.mtimeMs - other.mtimeMs) < 1

/** Compares entries by metadata, not content. Rewriting the same content counts as a change, as when a user resets a table before each sweep. */
export function isSameEntry(one: Entry | undefined, other: Entry | undefined): boolean {
  if (one?.kind === 'file' && other?.kind === 'file') return isSameVersion(one, other)
  return one?.kind === 'link' && other?.kind === 'link'
    ? one.target === other.target
    : one?.kind === other?.kind
}
