/** A result that has no other place lies beside the file of the user, under a name that tells where it comes from: `notes.from-attic-98.md`. */
import { shortenedName } from './names.ts'

/** A node id and the label of its attempt, and a counter if several results need the same name. */
const ORIGIN = /\.from-[a-z0-9][a-z0-9-]*-n?[0-9]+(~[0-9]+)?(\.[^.]*)?$/

const NAME_BYTES_MAX = 255

/** Files with such names are uploaded only on request. */
export const isConflictName = (name: string): boolean => name.includes('.from-') && ORIGIN.test(name)

/** `count` is 1 for the first name that is tried. */
export const conflictName = (name: string, label: string, count: number): string =>
  shortenedName(name, `.from-${label}${count === 1 ? '' : `~${count}`}`, NAME_BYTES_MAX)
