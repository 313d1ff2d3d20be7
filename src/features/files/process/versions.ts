/** Compares the version of a file that is here with the one that was sent, and with a result. */
import { lstatSync, readlinkSync, type Stats } from 'node:fs'
import { LIMITS } from '../../../base/index.ts'
import type { Entry, Relation } from '../core/index.ts'
import { relate, sha256Of } from './compare-files.ts'
import { travellingTarget } from './link-target.ts'

/** The hash, in hexadecimal digits, is known for files that were fresh when they were sent. */
export type SentEntry = Entry & { readonly sha256?: string }

/** `location` is where the version of `path` lies now. It can have been moved there, which changes only `ctimeMs`. */
export function isAsSent(
  location: string,
  path: string,
  sent: SentEntry | undefined,
  { roots, isMoved = false }: { readonly roots: readonly string[]; readonly isMoved?: boolean },
): boolean {
  const here = lstatSync(location)
  if (sent?.kind === 'link')
    return here.isSymbolicLink() && travellingTarget(path, readlinkSync(location), roots) === sent.target
  if (sent?.kind !== 'file' || !here.isFile() || here.size !== sent.size) return false
  const hasSameStamps =
    here.mtimeMs === sent.mtimeMs && here.ino === sent.ino && (isMoved || here.ctimeMs === sent.ctimeMs)
  return (hasSameStamps && !sent.isFresh) || (sent.sha256 !== undefined && sha256Of(location) === sent.sha256)
}

/** How the version at `here` relates to the result at `result`. */
export function relationOf(here: string, result: string): Relation {
  const [own, other] = [lstatSync(here), lstatSync(result)]
  if (own.isFile() && other.isFile())
    return own.ino === other.ino && own.dev === other.dev ? 'same' : relate(here, result)
  const areLinks = own.isSymbolicLink() && other.isSymbolicLink()
  return areLinks && readlinkSync(here) === readlinkSync(result) ? 'same' : 'other'
}

/** Whether a file has surely not changed between two looks, apart from its name. */
export const isUntouched = (before: Stats, lookedAtMs: number, now: Stats): boolean =>
  before.ctimeMs < lookedAtMs - LIMITS.folderFreshMs &&
  before.ino === now.ino &&
  before.size === now.size &&
  before.mtimeMs === now.mtimeMs
