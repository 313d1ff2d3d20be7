/** Completes the file in which a setup records its beginning and its end (`../../node/setup.ts`). */
import { lstatSync, rmSync, writeFileSync } from 'node:fs'
import { LIMITS } from '../../../../base/index.ts'
import { type Entry, isFile, isMachineFolder, SETUP_BEGUN, setupFileOf } from '../../core/index.ts'
import { namesIn, removeTree, statIfExists, textOf } from '../disk.ts'
import { walk } from '../walk.ts'
import { type Before, changesIn } from './changes.ts'
import type { CopyRecord } from './copy-record.ts'
import type { Workspace } from './workspaces.ts'

/** Tools trust what they find, such as half a package. So every environment or cache that the setup has written into is deleted. */
export function discardInterruptedSetup({ folder }: Workspace, before: Before): boolean {
  if (textOf(setupFileOf(folder))?.trim() !== SETUP_BEGUN) return false
  const { entries, stays } = changesIn(
    folder,
    { ...before, probesMax: Number.POSITIVE_INFINITY },
    { hasEnded: true },
  )
  const isNew = (entry: Entry): boolean => isFile(entry) && entry.ctimeMs >= (before.beganMs ?? 0)
  for (const { path } of entries.filter(isNew)) removeTree(`${folder}/${path}`)
  for (const { path, because } of stays) {
    const root = `${folder}/${path}`
    // A path of `--keep` may also have the work of earlier commands.
    const isMixed = because === 'kept' && lstatSync(root).isDirectory() && !isMachineFolder(namesIn(root))
    for (const one of isMixed ? walk(root).filter(isNew) : []) removeTree(`${root}/${one.path}`)
    if (!isMixed && because !== 'too_deep') removeTree(root)
  }
  rmSync(setupFileOf(folder))
  return true
}

/** The setup runs again when a path in its file is missing. It lists all names, and those of the user do not count. */
export function recordWhatSetupMade(
  { folder }: Workspace,
  results: readonly Entry[],
  record: CopyRecord,
  beganMs = 0,
): void {
  const file = setupFileOf(folder)
  const endedMs = statIfExists(file)?.mtimeMs
  if (endedMs === undefined || endedMs < beganMs) return
  const [state, ...names] = (textOf(file) ?? '').trimEnd().split('\n')
  const { placed, folders } = record.list(names)
  const own = names.filter((name) => !placed.has(name) && !folders.includes(name))
  const made = results.filter(
    (entry) => isFile(entry) && entry.mtimeMs <= endedMs && !entry.path.includes('\n'),
  )
  rmSync(file)
  writeFileSync(
    file,
    [state, ...own, ...made.slice(0, LIMITS.keptFolderProbesMax).map(({ path }) => path), ''].join('\n'),
  )
}
