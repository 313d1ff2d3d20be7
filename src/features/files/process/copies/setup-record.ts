/** Post-processes a setup run (`../../node/setup.ts`): cleans up after an interrupted one, and records the files that a finished one created. */
import { lstatSync, rmSync } from 'node:fs'
import { LIMITS } from '../../../../base/index.ts'
import { replaceFileSync } from '../../../../os/index.ts'
import {
  type Entry,
  isFile,
  isMachineSpecificFolder,
  SETUP_RUNNING_MARKER,
  setupFileOf,
} from '../../core/index.ts'
import { listFolderIfExists, readNonEmptyText, removeTree, statIfExists } from '../disk.ts'
import { walk } from '../walk.ts'
import { type CopyBaseline, findCopyChanges } from './changes.ts'
import type { FolderCopyIndex } from './copy-index.ts'
import type { FolderCopy } from './folder-copies.ts'

/** A setup whose results are dropped must be undone as a whole. Its stamps in a cache would keep it from making them again. */
export function interruptSetupWithResults({ folder }: FolderCopy, before: CopyBaseline): void {
  const { entries, gone } = findCopyChanges(folder, before, { hasEnded: true })
  if (entries.length + gone.size > 0) replaceFileSync(setupFileOf(folder), SETUP_RUNNING_MARKER)
}

/** Deletes every environment or cache that an interrupted setup wrote to, because tools would trust a half-installed package. */
export function discardInterruptedSetup({ folder }: FolderCopy, before: CopyBaseline): boolean {
  if (readNonEmptyText(setupFileOf(folder))?.trim() !== SETUP_RUNNING_MARKER) return false
  const { entries, stays } = findCopyChanges(
    folder,
    { ...before, probesMax: Number.POSITIVE_INFINITY },
    { hasEnded: true },
  )
  const isNew = (entry: Entry): boolean => isFile(entry) && entry.ctimeMs >= (before.beganMs ?? 0)
  for (const { path } of entries.filter(isNew)) removeTree(`${folder}/${path}`)
  for (const { path, because } of stays) {
    const root = `${folder}/${path}`
    // A `--keep` path may also contain the work of earlier commands, so only its new files are deleted.
    const isMixed =
      because === 'kept' &&
      lstatSync(root).isDirectory() &&
      !isMachineSpecificFolder(listFolderIfExists(root))
    for (const one of isMixed ? walk(root).filter(isNew) : []) removeTree(`${root}/${one.path}`)
    if (!isMixed && because !== 'too_deep' && because !== 'mode') removeTree(root)
  }
  rmSync(setupFileOf(folder))
  return true
}

/** Rewrites the setup file to list only the paths that the setup created, not uploaded ones. The setup reruns if a listed path is missing. */
export function recordWhatSetupMade(
  { folder }: FolderCopy,
  results: readonly Entry[],
  record: FolderCopyIndex,
  beganMs = 0,
): void {
  const file = setupFileOf(folder)
  const endedMs = statIfExists(file)?.mtimeMs
  if (endedMs === undefined || endedMs < beganMs) return
  const [state, ...names] = (readNonEmptyText(file) ?? '').trimEnd().split('\n')
  const { placed, folders } = record.list(names)
  const own = names.filter((name) => !placed.has(name) && !folders.includes(name))
  const made = results.filter(
    (entry) => isFile(entry) && entry.mtimeMs <= endedMs && !entry.path.includes('\n'),
  )
  replaceFileSync(
    file,
    [state, ...own, ...made.slice(0, LIMITS.keptFolderProbesMax).map(({ path }) => path), ''].join('\n'),
  )
}
