/** Up to version 0.5, a copy has its state in several files, some of which mean something by their time. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { tryOrUndefined } from '../../../../base/index.ts'
import type { CopyState } from '../../core/index.ts'
import { readNonEmptyText, statIfExists } from '../disk.ts'

const MARKERS = ['name', 'execution', 'last', 'server', 'filling', 'filled', 'ended', 'synced'] as const
type Marker = (typeof MARKERS)[number]

/** @param folder the `.populi` of a copy. */
export function readCopyMarkers(folder: string): CopyState | undefined {
  const read = (marker: Marker): string | undefined => readNonEmptyText(join(folder, marker))
  const readTime = (marker: Marker): number | undefined => statIfExists(join(folder, marker))?.mtimeMs
  const [name, holders = [], filled = ''] = [read('name'), read('execution')?.split('\n'), read('filled')]
  if (name === undefined) return undefined
  return {
    name,
    phase: holders.length === 0 ? 'free' : readTime('filling') === undefined ? 'in_use' : 'filling',
    holders,
    last: read('last'),
    server: read('server'),
    git: tryOrUndefined(() => JSON.parse(filled).git),
    filledMs: readTime('filled'),
    endedMs: readTime('ended'),
    syncedMs: readTime('synced'),
  }
}

/** Call this once the record is on disk. A marker that stays is never read again. */
export function removeCopyMarkers(folder: string): void {
  for (const marker of MARKERS) tryOrUndefined(() => rmSync(join(folder, marker), { force: true }))
}
