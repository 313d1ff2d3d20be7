/** What a worker has: copies of folders, results that wait for their download, and versions of data sets. */

import { existsSync, readlinkSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { tryOrUndefined } from '../../../../base/index.ts'
import { syncPathSync } from '../../../../os/index.ts'
import { DatasetStore, keyOf } from '../../../datasets/node/store.ts'
import { DATASETS_FOLDER, isFile, isMachineSpecificName, parentOf } from '../../../files/core/index.ts'
import { readKeptPaths } from '../../../files/process/copies/fill.ts'
import { FolderCopies } from '../../../files/process/copies/folder-copies.ts'
import { HeldResults } from '../../../files/process/copies/held-results.ts'
import { writeCopyState } from '../../../files/process/copies/state-file.ts'
import { endsInZeros } from '../../../files/process/damage.ts'
import { summarizeDataset } from '../../../files/process/datasets/source.ts'
import {
  listFolderIfExists,
  readNonEmptyText,
  STAT_BLOCK_BYTES,
  statIfExists,
  staysInsideFolder,
} from '../../../files/process/disk.ts'
import { TransferredTreeRecord } from '../../../files/process/transfer/tree-record.ts'

const MARKERS = ['name', 'execution', 'last', 'server', 'filling', 'filled', 'ended', 'synced'] as const
const DATASET_LINK_TARGET = /^\/.*\/files\/datasets\/[^/]+\/tree$/s

export function migrateCopies(root: string): void {
  const copies = join(root, 'workspaces')
  for (const id of listFolderIfExists(copies)) replaceMarkers(join(copies, id, '.populi'))
  // Version 0.6 showed a data set as a symbolic link at a kept path. A command that holds the copy may still read through it.
  for (const copy of new FolderCopies(copies).list().filter(({ state }) => state.phase === 'free'))
    for (const path of readKeptPaths(copy).keep) {
      const link = join(copy.folder, path)
      const target =
        staysInsideFolder(copy.folder, parentOf(path)) && tryOrUndefined(() => readlinkSync(link))
      if (!target || !DATASET_LINK_TARGET.test(target)) continue
      rmSync(link)
      syncPathSync(dirname(link))
    }
}

/** Up to version 0.5, a copy had its state in several files, some of which meant something by their time. */
function replaceMarkers(folder: string): void {
  const read = (marker: (typeof MARKERS)[number]) => readNonEmptyText(join(folder, marker))
  const readTime = (marker: (typeof MARKERS)[number]) => statIfExists(join(folder, marker))?.mtimeMs
  const name = read('name')
  const holders = read('execution')?.split('\n') ?? []
  if (name !== undefined && !existsSync(join(folder, 'state')))
    writeCopyState(join(folder, 'state'), {
      name,
      phase: holders.length === 0 ? 'free' : readTime('filling') === undefined ? 'in_use' : 'filling',
      holders,
      last: read('last'),
      server: read('server'),
      git: tryOrUndefined(() => JSON.parse(read('filled') ?? '').git),
      filledMs: readTime('filled'),
      endedMs: readTime('ended'),
    })
  if (name === undefined) return
  // The record may be from a run that failed before its sync.
  syncPathSync(folder)
  for (const marker of MARKERS.toReversed()) rmSync(join(folder, marker), { force: true })
}

export function migrateHeldResults(root: string): void {
  const held = new HeldResults(join(root, 'held'))
  for (const execution of held.list()) {
    const tree = held.find(execution)
    if (tree === undefined || tree.damaged !== undefined) continue
    // Up to version 0.4, results were not synced. Zeros that a command has written take blocks on the disk, and lost content takes none.
    const isUnwritten = (location: string, now = statIfExists(location)): boolean =>
      now !== undefined && now.blocks * STAT_BLOCK_BYTES < now.size && endsInZeros(location)
    const damaged = tree.entries
      .filter(isFile)
      .flatMap(({ path }) => (isUnwritten(`${tree.folder}/${path}`) ? path : []))
    // Version 0.2 has listed everything in a folder like `.git` as deleted.
    const deleted = tree.deleted.filter((path) => tree.about || !path.split('/').some(isMachineSpecificName))
    if (damaged.length > 0 || deleted.length < tree.deleted.length)
      held.replace(execution, { ...tree, damaged, deleted })
  }
}

/** The state of version 0.6 is the part of today's before the dash. The record of a version has what the rest needs. */
export function migrateDatasets(root: string): void {
  const store = new DatasetStore(join(root, DATASETS_FOLDER))
  const keys = new Set(listFolderIfExists(join(root, DATASETS_FOLDER)).map(keyOf))
  for (const { folder, title, summary: old } of [...keys].flatMap((key) => store.listComplete(key))) {
    const record = old.state.includes('-') ? undefined : TransferredTreeRecord.read(join(folder, 'placed'))
    // A version whose files cannot be read fails its next check, and is fetched again.
    const summary = record && tryOrUndefined(() => summarizeDataset(record.entries, join(folder, 'tree')))
    if (summary) store.save(folder, { title, summary })
  }
}
