/** The `stat` fields that identify a file version. If all four are unchanged, so is the content (except see `FileEntry.isFresh`). */
export interface FileStamps {
  readonly size: number
  readonly mtimeMs: number
  readonly ctimeMs: number
  readonly ino: number
}

export interface FileEntry extends FileStamps {
  readonly kind: 'file'
  readonly path: string
  readonly isExecutable: boolean
  /** A second write might leave the stamps unchanged: the file was modified just before the scan, or its file system has coarse stamps. */
  readonly isFresh: boolean
  /** The file's mode grants no permissions to group or others. */
  readonly isPrivate?: true
  /** The permission bits, unless the flags imply them (`modes.ts`). */
  readonly mode?: number
  /** Marks a large result of an earlier command. The file is transferred only to folder copies that already have a version of it. */
  readonly isOptional?: true
  /** Marks a result of an earlier command that the user has not edited. */
  readonly isResult?: true
  /** Marks an ignored file that the plan of inputs has, and not `--with`, such as the output of a trial. */
  readonly isIgnored?: true
}

/**
 * One name in a tree. Its path is relative, with `/`, and without `.` and `..`. A list of entries has the order of a walk: each folder comes
 * before its content, and the names in one folder are sorted by their UTF-16 code units.
 */
export type Entry =
  | { readonly kind: 'folder'; readonly path: string; readonly isPrivate?: true; readonly mode?: number }
  | FileEntry
  | { readonly kind: 'link'; readonly path: string; readonly target: string; readonly mtimeMs?: number }

export const nameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1)

/** Returns the parent folder's path, or `''` for a top-level entry. */
export const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')))

/** Returns every ancestor folder of the given paths. */
export function ancestorFoldersOf(paths: Iterable<string>): Set<string> {
  const folders = new Set<string>()
  for (const path of paths)
    for (let at = parentOf(path); at !== '' && !folders.has(at); at = parentOf(at)) folders.add(at)
  return folders
}

const areNested = (one: string, other: string): boolean =>
  one.startsWith(`${other}/`) || other.startsWith(`${one}/`)

export const areOverlapping = (one: string, other: string): boolean => one === other || areNested(one, other)

/** Returns the files and links that match `passes`, plus their ancestor folders. */
export function filterEntries(entries: readonly Entry[], passes: (entry: Entry) => boolean): Entry[] {
  const chosen = new Set(entries.filter((entry) => entry.kind !== 'folder' && passes(entry)))
  const folders = ancestorFoldersOf(Array.from(chosen, ({ path }) => path))
  return entries.filter((entry) => chosen.has(entry) || folders.has(entry.path))
}

/**
 * Whether a symbolic link stays inside its tree, even through other links of the tree. `..` is allowed only at the start of the target:
 * after a name, it could be resolved relative to another link's target.
 */
export function linkStaysInside(path: string, target: string): boolean {
  if (target === '' || target.startsWith('/')) return false
  const parts = target.split('/')
  const ups = parts.findIndex((part) => part !== '..' && part !== '.' && part !== '')
  const names = ups === -1 ? [] : parts.slice(ups)
  const upwards = parts.length - names.length
  const levels = parts.slice(0, upwards).filter((part) => part === '..').length
  return !names.includes('..') && levels <= path.split('/').length - 1
}

/** Picks the folder to suggest ignoring when there are too many files: the deepest one that still contains most of them. */
export function largestFolder(paths: readonly string[]): string {
  const counts = new Map<string, number>()
  for (const path of paths)
    for (let end = path.indexOf('/'); end !== -1; end = path.indexOf('/', end + 1)) {
      const folder = path.slice(0, end)
      counts.set(folder, (counts.get(folder) ?? 0) + 1)
    }
  const byCount = [...counts].sort(([a, countA], [b, countB]) => countB - countA || b.length - a.length)
  const [largest] = byCount
  if (largest === undefined) return '.'
  return byCount
    .filter(([, count]) => count * 2 > largest[1])
    .reduce((a, b) => (b[0].startsWith(`${a[0]}/`) ? b : a))[0]
}

/** Selects items, smallest first, while their total size stays within `bytesMax`. */
export function pickSmallestWithinBudget<Item extends { readonly size: number }>(
  items: readonly Item[],
  bytesMax: number,
): Set<Item> {
  if (items.reduce((sum, { size }) => sum + size, 0) <= bytesMax) return new Set(items)
  const chosen = new Set<Item>()
  let left = bytesMax
  for (const item of items.toSorted((one, other) => one.size - other.size)) {
    left -= item.size
    if (left < 0) break
    chosen.add(item)
  }
  return chosen
}

/** Marks the files at and below `roots`. */
export function markIgnored(entries: readonly Entry[], roots: ReadonlySet<string>): Entry[] {
  let root: string | undefined
  return entries.map((entry) => {
    if (root === undefined || !entry.path.startsWith(`${root}/`))
      root = roots.has(entry.path) ? entry.path : undefined
    return root !== undefined && isFile(entry) ? { ...entry, isIgnored: true } : entry
  })
}

/** Sorts entries depth-first: each folder before its content, and siblings by name. */
export const inWalkOrder = (entries: Iterable<Entry>): Entry[] =>
  Array.from(entries, (entry) => ({ entry, key: entry.path.replaceAll('/', '\0') }))
    .sort((one, other) => (one.key < other.key ? -1 : 1))
    .map(({ entry }) => entry)

export const isFile = (entry: Entry | undefined): entry is FileEntry => entry?.kind === 'file'
export const isOptional = (entry: Entry): boolean => isFile(entry) && entry.isOptional === true
export const isIgnored = (entry: Entry | undefined): boolean => isFile(entry) && entry.isIgnored === true
export const indexByPath = <One extends Entry>(entries: readonly One[]): Map<string, One> =>
  new Map(entries.map((entry) => [entry.path, entry]))

export const NO_STAMPS: FileStamps = { size: 0, mtimeMs: 0, ctimeMs: 0, ino: 0 }
export const stampsToNumbers = ({ size, mtimeMs, ctimeMs, ino }: FileStamps): number[] => [
  size,
  mtimeMs,
  ctimeMs,
  ino,
]

export function stampsFromNumbers(numbers: Float64Array, at: number): FileStamps {
  const [size = 0, mtimeMs = 0, ctimeMs = 0, ino = 0] = numbers.subarray(at, at + 4)
  return { size, mtimeMs, ctimeMs, ino }
}

/** The times tell apart files of different disks that have the same inode number. */
export function listHardLinks(entries: readonly Entry[]): string[] {
  const files = entries.filter((entry) => entry.kind === 'file').filter(({ ino }) => ino !== 0)
  if (new Set(files.map(({ ino }) => ino)).size === files.length) return []
  const byInode = Map.groupBy(
    files,
    ({ ino, size, mtimeMs, ctimeMs }) => `${ino} ${size} ${mtimeMs} ${ctimeMs}`,
  )
  return [...byInode.values()].flatMap((same) => (same.length > 1 ? same.map(({ path }) => path) : []))
}

export const pathsOf = (entries: readonly Entry[]): string[] => entries.map(({ path }) => path)

/** Adds the folders above some files, and sorts all. */
export function withAncestors(files: readonly Entry[]): Entry[] {
  const folders = Array.from(ancestorFoldersOf(pathsOf(files)), (path) => ({ kind: 'folder', path }) as const)
  return inWalkOrder([...folders, ...files])
}

/** @returns whether a result has files in the same top-level folder as a path, or beside a path that is in none. */
export function listRewritten(results: readonly Entry[]): (path: string, isFolder: boolean) => boolean {
  const topOf = (path: string): string => path.slice(0, path.indexOf('/') + 1)
  const written = new Set(results.flatMap(({ kind, path }) => (kind === 'folder' ? [] : topOf(path))))
  return (path, isFolder) => written.has(topOf(isFolder ? `${path}/` : path))
}
