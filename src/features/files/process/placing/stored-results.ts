/** Copies inputs, downloaded results and displaced files out of the store, where they outlast later changes of the user's folder. */

import { randomUUID } from 'node:crypto'
import { chmodSync, mkdirSync, statSync, utimesSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import {
  abridgeReceipt,
  combineReceipts,
  includesTask,
  invalidInput,
  LIMITS,
  type Receipt,
  type TaskRanges,
  toUserPath,
  tryOrUndefined,
  withUserPaths,
} from '../../../../base/index.ts'
import { makeFolderSync } from '../../../../os/index.ts'
import {
  decodeManifest,
  type Entry,
  filterEntries,
  isFile,
  isOptional,
  isSameVersion,
  pathsOf,
  placeAtHome,
} from '../../core/index.ts'
import { WriteBarrier } from '../barrier.ts'
import { copyAsIs, copyWithHoles } from '../copy-with-holes.ts'
import { listFolderIfExists, makeLink, statIfExists, wrapWriteErrors } from '../disk.ts'
import { requireSubmission } from '../store/input-differences.ts'
import { isUneditedResult } from '../store/placed-results.ts'
import { selectCurrentResults } from '../store/receipts.ts'
import type { LoggedResult } from '../store/result-log.ts'
import type { FolderSnapshotStore } from '../store/store.ts'
import { splitUnsupportedLinks, withLocalEntryNames } from '../transfer/disk-features.ts'
import { chooseFileMode } from '../transfer/file-writer.ts'
import { DownloadStagingArea } from '../transfer/staging.ts'
import { sizeOf, type TreeSize, walk } from '../walk.ts'
import { readAgreedPaths } from './outside-results.ts'
import { placeDownloadedResults } from './placement.ts'
import { compareFileContents } from './versions.ts'

type Request = { readonly folder: string; readonly tasks: TaskRanges; readonly to: string }

type CopiedFromStore = TreeSize & {
  readonly beside: string[]
  /** The files that the store no longer has. */
  readonly missing: string[]
  readonly displaced?: string[] | undefined
}

/** Copies the stored results of the tasks. No file in `to` is replaced: a result that differs from it gets a conflict name. */
export async function copyStoredResults(
  store: FolderSnapshotStore,
  { folder, tasks, to: top }: Request,
): Promise<CopiedFromStore> {
  const summary = { files: 0, bytes: 0, beside: [] as string[], missing: [] as string[] }
  const trees = selectCurrentResults(store.log.ofTasks(folder, tasks)).flatMap((result) => [
    { to: top, task: result.task, entries: decodeManifest(result.manifest) },
    { to: `${top}/deleted-by-${result.task}`, task: result.task, entries: listDeleted(result) },
  ])
  for (const { to, task, entries } of trees.filter(({ to, entries }) => to === top || entries.length > 0)) {
    using _held = store.hold(entries)
    wrapWriteErrors(to, () => makeFolderSync(to))
    const staging = new DownloadStagingArea(to, randomUUID())
    try {
      const staged: Entry[] = []
      const label = `task-${task}`
      const [possible, links] = splitUnsupportedLinks(staging.folder, entries)
      summary.missing.push(...pathsOf(links))
      for (const [at, local] of withLocalEntryNames(staging.folder, possible, label).entries())
        if (await stage(store, folder, possible[at] ?? local, `${staging.folder}/${local.path}`))
          staged.push(local)
        else summary.missing.push(local.path)
      await staging.sync(staged)
      const { files, bytes, beside } = placeDownloadedResults({
        folder: to,
        staging: staging.folder,
        entries: staged,
        sent: new Map(),
        deleted: [],
        deletes: false,
        label,
        barrier: staging.barrier,
      })
      summary.files += files
      summary.bytes += bytes
      summary.beside.push(...beside.flatMap(({ as, because }) => (because === 'unlisted' ? [] : as)))
    } finally {
      staging.remove()
    }
    await staging.barrier.sync()
  }
  const named = (paths: string[]): string[] => paths.slice(0, LIMITS.namedPathsMax).map(toUserPath)
  return { ...summary, beside: named(summary.beside), missing: named(summary.missing) }
}

/** The downloaded files of the tasks under whose names the folder has other content. */
export function listReplacedResults(
  store: FolderSnapshotStore,
  { folder, tasks }: Omit<Request, 'to'>,
): string[] {
  const files = selectCurrentResults(store.log.ofTasks(folder, tasks)).flatMap(({ manifest, receipt }) => {
    // These have notices of their own.
    const known = new Set([...receipt.beside.map(({ path }) => path), ...(receipt.merged ?? [])])
    return decodeManifest(manifest)
      .filter(isFile)
      .filter(({ path }) => !known.has(toUserPath(path)))
  })
  const placed = store.placed.of(folder, pathsOf(files))
  const replaced = files.filter((entry) => {
    const [location, result] = [placeAtHome(folder, entry.path), placed.get(entry.path)]
    const now = tryOrUndefined(() => statIfExists(location))
    if (now === undefined) return false
    if (result && includesTask(tasks, result.task) && isUneditedResult(result, now)) return false
    const stored = store.content.find(entry)
    if (stored === undefined) return !isSameVersion(entry, now)
    return now.size !== entry.size || compareFileContents(location, stored) !== 'same'
  })
  return pathsOf(replaced).slice(0, LIMITS.namedPathsMax).map(toUserPath)
}

/** Gives the files that the tasks have displaced their names again. The files that have those names are displaced in turn, except in another folder. */
export function restoreDisplaced(
  store: FolderSnapshotStore,
  { folder, tasks, to }: Request,
): Promise<CopiedFromStore> {
  return store.turns.run(folder, async () => {
    const sync = store.begin(to)
    const receipts: Receipt[] = []
    for (const saved of store.displaced.listFolders(tasks)) {
      if (to === folder) store.mounts.require(folder)
      wrapWriteErrors(to, () => makeFolderSync(to))
      const [staging, entries, task] = [
        new DownloadStagingArea(to, randomUUID()),
        walk(saved),
        basename(saved),
      ]
      try {
        await copyAsIs(saved, staging.folder)
        await staging.sync(entries)
        const receipt = placeDownloadedResults({
          folder: to,
          staging: staging.folder,
          entries,
          sent: new Map(),
          deleted: [],
          deletes: false,
          displaces: true,
          ...(to === folder && {
            submittedMs: Number.POSITIVE_INFINITY,
            outside: readAgreedPaths(store, folder, [task], pathsOf(entries)),
          }),
          label: `before-${task}`,
          barrier: store.barrier,
          saveOutside: (path, from) => store.displaced.save(`${task}-restore`, path, from),
        })
        if (to === folder) trackRestoredResults(store, folder, entries)
        receipts.push(withUserPaths(receipt))
        await sync()
      } finally {
        staging.remove()
      }
    }
    const { files, bytes, beside, displaced = [] } = abridgeReceipt(combineReceipts(receipts))
    return { files, bytes, beside: beside.map(({ as }) => as), missing: [], displaced: [...displaced] }
  })
}

/** The next command gets a restored result even if git ignores it. The user's own ignored files stay here. */
function trackRestoredResults(store: FolderSnapshotStore, folder: string, entries: readonly Entry[]): void {
  for (const entry of entries.filter(isFile)) {
    const location = placeAtHome(folder, entry.path)
    const now = statIfExists(location)
    const made =
      now && isSameVersion(entry, now) && store.made.list(now).find(({ path }) => path === location)
    if (made) store.placed.trackRestored(folder, entry.path, String(made.task), now)
  }
}

/** Restores the folder of a submission, without the large results that it did not upload. @throws CodedError `input.invalid` */
export async function copyStoredInputs(
  store: FolderSnapshotStore,
  { task, to }: { readonly task: string; readonly to: string },
): Promise<CopiedFromStore> {
  const { folder, readEntries } = requireSubmission(store, task)
  if (listFolderIfExists(to).length > 0)
    throw invalidInput('--to', to, 'a new or empty folder for the inputs')
  const entries = readEntries().filter((entry) => !isOptional(entry))
  using _held = store.hold(entries)
  wrapWriteErrors(to, () => makeFolderSync(to))
  const [copied, missing]: [Entry[], string[]] = [[], []]
  for (const entry of entries)
    if (await stage(store, folder, entry, `${to}/${entry.path}`)) copied.push(entry)
    else missing.push(entry.path)
  await new WriteBarrier().add(to, pathsOf(copied.filter(({ kind }) => kind !== 'link'))).sync()
  return { ...sizeOf(copied), beside: [], missing: missing.slice(0, LIMITS.namedPathsMax) }
}

/** The versions that a command saw of the files that `--delete` has deleted. */
function listDeleted({ deletes, deleted, seen }: LoggedResult): Entry[] {
  const paths = new Set(deletes ? deleted : [])
  return filterEntries(decodeManifest(seen), ({ path }) => paths.has(path))
}

/** @returns whether the content is still stored. */
async function stage(store: FolderSnapshotStore, folder: string, entry: Entry, at: string): Promise<boolean> {
  if (entry.kind === 'folder') mkdirSync(at, { recursive: true })
  else if (entry.kind === 'link') makeLink(entry.target, at, entry.mtimeMs)
  else {
    const found = store.locate(folder, entry)
    if (found === undefined) return false
    await copyWithHoles(typeof found === 'string' ? found : store.placeOf(folder, found.path), at, entry.size)
    chmodSync(at, chooseFileMode(entry, statSync(dirname(at)).mode))
    utimesSync(at, new Date(), new Date(entry.mtimeMs))
  }
  return true
}
