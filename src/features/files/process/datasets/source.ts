/** Lists a data set on the machine that is its source. */

import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { CodedError, checkLimit, formatFirstFew, LIMITS } from '../../../../base/index.ts'
import { type Entry, isDoubted, markDoubted, nameOf } from '../../core/index.ts'
import { readMachineName, statIfExists, wrapReadErrors } from '../disk.ts'
import { listWithLinkTargets } from '../transfer/path-tree.ts'
import { ServedTree } from '../transfer/served-tree.ts'
import { sizeOf, type TreeSize } from '../walk.ts'

export interface DatasetSummary extends TreeSize {
  readonly state: string
}

/** Only root may read it, at the top of a disk. */
const OF_FILE_SYSTEM = 'lost+found'
const STATE_CHARS = 12
const EDIT_CHARS = 8
const HASHED_AT_ONCE = 4096

type Inspection = { readonly path: string; readonly isWhole: boolean }

export const buildDatasetTree = (folder: string): ServedTree =>
  new ServedTree({ folder, entries: markDoubted(list(folder)), isFollowed: true, tolerates: 'growth' })

/** Refuses a folder that can be no data set. With `isWhole`, it also lists and describes it. */
export function inspectDataset({
  path,
  isWhole,
}: Inspection): (DatasetSummary & { hasOutsideLinks: boolean }) | null {
  const followed: string[] = []
  if (isWhole)
    return {
      ...summarizeDataset(markDoubted(list(path, followed)), path),
      hasOutsideLinks: followed.length > 0,
    }
  requireData(path)
  return null
}

/** Whether the listing alone gives the state. On a disk with coarse stamps, the content of small files counts too. */
export const isStateListed = (entries: readonly Entry[]): boolean =>
  !entries.some((one) => one.kind === 'file' && isDoubted(one))

/**
 * `state` has only the source's values, so that it is the same on every machine. The part before its dash covers names, sizes and modification times,
 * and the rest shows an edit that keeps those.
 * @param folder has the files. Without it, the state is only the first part unless `isStateListed`.
 */
export function summarizeDataset(entries: readonly Entry[], folder?: string): DatasetSummary {
  const [hash, edits] = [createHash('sha256'), createHash('sha256')]
  const describe = (one: Entry): string =>
    `${one.path}\0${one.kind === 'file' ? `${one.size} ${Math.floor(one.mtimeMs)}` : one.kind === 'link' ? one.target : ''}\0`
  for (let at = 0; at < entries.length; at += HASHED_AT_ONCE) {
    const some = entries.slice(at, at + HASHED_AT_ONCE)
    hash.update(some.map(describe).join(''))
    edits.update(
      some.map((one) => (one.kind === 'file' ? `${Math.floor(one.ctimeMs * 1000)} ` : '')).join(''),
    )
  }
  const listed = hash.digest('hex').slice(0, STATE_CHARS)
  if (folder === undefined && !isStateListed(entries)) return { state: listed, ...sizeOf(entries) }
  for (const one of entries)
    if (one.kind === 'file' && isDoubted(one) && one.size <= LIMITS.doubtedBytesMax)
      edits.update(wrapReadErrors(one.path, () => readFileSync(`${folder}/${one.path}`)))
  return { state: `${listed}-${edits.digest('hex').slice(0, EDIT_CHARS)}`, ...sizeOf(entries) }
}

/** @throws CodedError `dataset.empty`, `dataset.incomplete`, `files.unreadable`, `limit.exceeded` */
function list(folder: string, followed: string[] = []): Entry[] {
  requireData(folder)
  const skipped: string[] = []
  const entries = listWithLinkTargets(folder, (one) => skipped.push(one), followed, {
    entriesMax: LIMITS.datasetEntriesMax,
    omits: (path) => path === OF_FILE_SYSTEM,
  })
  checkLimit(`the number of files in ${folder}`, entries.length, LIMITS.datasetEntriesMax)
  // Sockets and pipes have no content. A name that is no UTF-8 is listed with U+FFFD, and not found again.
  const lost = skipped.filter(
    (path) => statIfExists(`${folder}/${path}`)?.isSymbolicLink() ?? nameOf(path).includes('\uFFFD'),
  )
  if (lost.length === 0) return entries
  throw new CodedError('dataset.incomplete', {
    node: readMachineName(),
    path: folder,
    paths: formatFirstFew(lost),
  })
}

/** An empty mount point often has folders, or a hidden file such as `.gitkeep`. */
function requireData(root: string): void {
  const top = wrapReadErrors(root, () => statIfExists(root, statSync))
  if (!top?.isDirectory())
    throw new CodedError(top ? 'dataset.no_folder' : 'files.absent', { node: readMachineName(), path: root })
  const folders = new Set([root])
  for (const folder of folders)
    for (const name of wrapReadErrors(folder, () => readdirSync(folder))) {
      const stats =
        name.startsWith('.') || name === OF_FILE_SYSTEM
          ? undefined
          : statIfExists(`${folder}/${name}`, statSync)
      if (stats?.isFile()) return
      if (stats?.isDirectory()) folders.add(realpathSync(`${folder}/${name}`))
    }
  throw new CodedError('dataset.empty', { node: readMachineName(), path: root })
}
