/**
 * Tracks which results a pool has already downloaded from each folder copy. A pool downloads after every call, but the worker always
 * offers all changes, so the earlier ones must be filtered out.
 */

import { LIMITS } from '../../../../base/index.ts'
import { ancestorFoldersOf, decodeManifest, type Entry, indexByPath, isSameEntry } from '../../core/index.ts'
import type { ResultLog } from '../store/result-log.ts'
import type { StoredFileTree } from '../tree-manifests.ts'

/** The entries already downloaded from a folder copy, by path. `undefined` marks a deletion. */
export type DeliveredEntries = ReadonlyMap<string, Entry | undefined>

export class PoolDownloadTracker {
  private readonly log: ResultLog
  private readonly cached = new Map<string, { read: number; delivered: Map<string, Entry | undefined> }>()

  constructor(log: ResultLog) {
    this.log = log
  }

  /** Returns the entries already downloaded from a folder copy. @param since the result log's revision when the pool started. */
  deliveredBy(copy: string, folder: string, since: number): DeliveredEntries {
    const { cached } = this
    const known = cached.get(copy) ?? { read: since, delivered: new Map() }
    cached.delete(copy)
    cached.set(copy, known)
    if (cached.size > LIMITS.folderCopiesMax) cached.delete(cached.keys().next().value ?? copy)
    for (const { revision, copy: from, manifest, deleted } of this.log.since(folder, known.read)) {
      known.read = revision
      if (from?.of !== 'pool' || from.id !== copy) continue
      for (const path of deleted) known.delivered.set(path, undefined)
      for (const entry of decodeManifest(manifest)) known.delivered.set(entry.path, entry)
    }
    return known.delivered
  }
}

type Changes = Pick<StoredFileTree, 'entries' | 'deleted'>

export function omitDownloadedChanges({ entries, deleted }: Changes, delivered: DeliveredEntries): Changes {
  const offered = indexByPath(entries)
  const gone = [
    ...deleted.filter((path) => !delivered.has(path) || delivered.get(path)?.kind === 'folder'),
    ...[...delivered.values()].flatMap((one) =>
      one && one.kind !== 'folder' && !offered.has(one.path) ? one.path : [],
    ),
  ]
  const changed = entries.flatMap((one) => (isSameEntry(one, delivered.get(one.path)) ? [] : one.path))
  const needed = new Set([...changed, ...ancestorFoldersOf([...changed, ...gone])])
  return { entries: entries.filter(({ path }) => needed.has(path)), deleted: gone }
}
