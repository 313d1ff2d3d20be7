/** Handles problematic file names: collisions, names that a file system rejects, and the names of conflict copies. */
import { type Entry, nameOf, parentOf } from './entry.ts'

/** Whether a file system distinguishes names by case and by Unicode form. Linux usually does both, and macOS neither. */
export interface NameSensitivity {
  readonly hasCases: boolean
  /** Whether Unicode normalization forms count as different names, such as `é` and `e` plus a combining accent. */
  readonly hasForms: boolean
}

function foldName(path: string, { hasCases, hasForms }: NameSensitivity): string {
  const form = hasForms ? path : path.normalize('NFD')
  // Some characters have several lowercase forms; converting to uppercase first maps them to one.
  return hasCases ? form : form.toUpperCase().toLowerCase()
}

/** Finds two paths that the given file system treats as the same. */
export function findCollision(
  paths: Iterable<string>,
  disk: NameSensitivity,
): readonly [string, string] | undefined {
  if (disk.hasCases && disk.hasForms) return undefined
  const seen = new Map<string, string>()
  for (const path of paths) {
    const key = foldName(path, disk)
    const other = seen.get(key)
    if (other !== undefined && other !== path) return [other, path]
    seen.set(key, path)
  }
  return undefined
}

/** Renames the second of two colliding paths with `conflictName`, and gives the `refused` names a portable form. The order of the entries is preserved. */
export function renameCollidingEntries(
  entries: readonly Entry[],
  disk: NameSensitivity,
  label: string,
  refused: ReadonlySet<string> = new Set(),
): readonly Entry[] {
  if (disk.hasCases && disk.hasForms && refused.size === 0) return entries
  const [taken, prefixes] = [new Set<string>(), new Map([['', '']])]
  return entries.map((entry) => {
    const [prefix, own] = [prefixes.get(parentOf(entry.path)), nameOf(entry.path)]
    const name = refused.has(own) ? toPortableFileName(own) : own
    let path = prefix + name
    for (let count = 1; taken.has(foldName(path, disk)); count++)
      path = prefix + conflictName(name, label, count)
    taken.add(foldName(path, disk))
    prefixes.set(entry.path, `${path}/`)
    return { ...entry, path }
  })
}

/** A file name length that Windows-formatted and encrypted disks also accept. */
const SHORT_NAME_BYTES_MAX = 140

const FORBIDDEN_BY_WINDOWS = /\p{Cc}|["*:<>?\\|]|[. ]$/gu

export const isPortableFileName = (name: string): boolean =>
  name.search(FORBIDDEN_BY_WINDOWS) === -1 && Buffer.byteLength(name) <= SHORT_NAME_BYTES_MAX

/** Escapes and shortens a file name that the disk rejected. Characters that Windows forbids are percent-encoded. */
export function toPortableFileName(name: string): string {
  const escaped = name.replace(FORBIDDEN_BY_WINDOWS, (char) => {
    const code = char.charCodeAt(0).toString(16).toUpperCase()
    return `%${code.padStart(2, '0')}`
  })
  return shortenedName(escaped, '', SHORT_NAME_BYTES_MAX)
}

/** Decodes a file name. If it is not valid UTF-8, its non-ASCII bytes are percent-encoded. */
export function escapeNonUtf8Name(name: Buffer): string {
  const text = name.toString()
  if (name.equals(Buffer.from(text))) return text
  return name
    .toString('latin1')
    .replace(/[\x80-\xff]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`)
}

/** Inserts `added` before the extension, and truncates the stem if the name would exceed `bytesMax`. */
function shortenedName(name: string, added: string, bytesMax: number): string {
  const [, stem = name, extension = ''] = /^(.+?)(\.[^.]{0,16})?$/s.exec(name) ?? []
  const characters = [...stem]
  const bytes = (): number => Buffer.byteLength(characters.join('') + added + extension)
  while (characters.length > 1 && bytes() > bytesMax) characters.pop()
  return characters.join('') + added + extension
}

/** Matches the suffix of a conflict copy: `.from-NODE-ATTEMPT`, then an optional `~COUNT` and extension. */
const ORIGIN = /\.from-[a-z0-9][a-z0-9-]*-n?[0-9]+(~[0-9]+)?(\.[^.]*)?$/

/** The label in the name of a conflict copy when the result was downloaded from the task's keeper. */
export const KEEPER_CONFLICT_LABEL = 'keeper-1'

const NAME_BYTES_MAX = 255

/** Whether this is the name of a conflict copy, such as `notes.from-attic-98.md`. Such files are uploaded only on request. */
export const isConflictName = (name: string): boolean => name.includes('.from-') && ORIGIN.test(name)

/** Names the conflict copy that is saved next to the user's file, such as `notes.from-attic-98.md`. `count` starts at 1. */
export const conflictName = (name: string, label: string, count: number): string =>
  shortenedName(name, `.from-${label}${count === 1 ? '' : `~${count}`}`, NAME_BYTES_MAX)
