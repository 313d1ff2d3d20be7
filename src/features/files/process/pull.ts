/** Makes a folder equal to a tree that another machine serves. */
import { lstatSync } from 'node:fs'
import { compareFolder, type FolderChanges } from '../core/index.ts'
import { requireDistinctNames } from './disk-names.ts'
import type { Source } from './operations.ts'
import { PlacedTree } from './placed.ts'
import { prepareFolder } from './prepare-folder.ts'
import type { Staging } from './staging.ts'
import { type Received, type Receiving, type Running, type Told, Transfer } from './transfer.ts'
import { walk } from './walk.ts'

/** Downloads a whole tree to a disk of the user. @throws CodedError. The next call uses what has arrived. */
export async function pull(source: Source, { folder, record }: Staging, running: Running): Promise<Told> {
  const old = PlacedTree.read(record)
  using transfer = await Transfer.open(source, old, running)
  const { placed } = transfer.told
  const changes = compareFolder(placed.entries, walk(folder), (path) => old?.find(path))
  await applyChanges(transfer, changes, { folder, record, placed, leavesReserve: true })
  return transfer.told
}

interface Target extends Receiving {
  /** Where `placed` is written, also after a failure. */
  readonly record: string
  /** Makes way when a folder whose name is needed has something left in it. */
  readonly moveAway?: (path: string) => void
}

export async function applyChanges(
  transfer: Transfer,
  changes: FolderChanges,
  target: Target,
): Promise<Received> {
  const { folder, record, placed, moveAway } = target
  if (changes.files.length + changes.folders.length > 0) requireDistinctNames(folder, placed.entries)
  prepareFolder(folder, changes, placed.entries, moveAway)
  for (const { index, present } of changes.unchanged) placed.set(index, present, true)
  for (const [index, { kind, path }] of placed.entries.entries()) {
    const link = kind === 'link' ? lstatSync(`${folder}/${path}`, { throwIfNoEntry: false }) : undefined
    if (link !== undefined) placed.set(index, link, true)
  }
  try {
    return await transfer.receive(changes.files, target)
  } finally {
    placed.write(record)
  }
}
