/** Caches what was transferred into each copy, against which its changes are found and synced. */

import { existsSync } from 'node:fs'
import { LIMITS } from '../../../../base/index.ts'
import { ignoresModes } from '../../../../os/index.ts'
import {
  type Entry,
  isReadOnly,
  modeOf,
  setupFileOf,
  withUploadedMode,
  withWritePermission,
} from '../../core/index.ts'
import { WriteBarrier } from '../barrier.ts'
import { hasLinkedDatasets, listDatasetNames } from '../datasets/installed-datasets.ts'
import { statIfExists } from '../disk.ts'
import type { TreeMetadata } from '../transfer/wire.ts'
import { type CopyBaseline, findCopyChanges } from './changes.ts'
import { CheckpointWatcher } from './checkpoint-watcher.ts'
import { FolderCopyIndex, type PartialScanScope } from './copy-index.ts'
import { RunningCopySync } from './copy-sync.ts'
import { readKeptPaths } from './fill.ts'
import type { FolderCopy } from './folder-copies.ts'
import { discardInterruptedSetup } from './setup-record.ts'

export class CopyBaselines {
  private readonly root: string
  private isWithoutModes: boolean | undefined
  /** The indexes of recently used copies. */
  private readonly indexes = new Map<FolderCopy, FolderCopyIndex>()
  /** A copy keeps its barrier when its index is dropped, or a late batch would seal a newer one. */
  private readonly barriers = new Map<string, WriteBarrier>()
  private readonly syncs = new WeakMap<FolderCopyIndex, RunningCopySync>()
  private readonly watchers = new WeakMap<FolderCopy, CheckpointWatcher>()

  /** @param root the `files` subfolder of the node's data directory. */
  constructor(root: string) {
    this.root = root
  }

  get ignoresModes(): boolean {
    this.isWithoutModes ??= ignoresModes(this.root)
    return this.isWithoutModes
  }

  indexOf(copy: FolderCopy): FolderCopyIndex {
    if (statIfExists(copy.record) === undefined) this.dropIndex(copy)
    const barrier = this.barriers.get(copy.id) ?? new WriteBarrier()
    const index = this.indexes.get(copy) ?? new FolderCopyIndex(copy, barrier)
    this.barriers.set(copy.id, barrier)
    this.indexes.set(copy, index)
    for (const other of this.indexes.keys())
      if (
        this.indexes.size > LIMITS.cachedFoldersMax &&
        (other.state.phase === 'free' || !existsSync(other.folder))
      )
        this.dropIndex(other)
    return index
  }

  dropIndex(copy: FolderCopy): void {
    this.indexes.get(copy)?.unwatch()
    this.indexes.delete(copy)
  }

  /** Call this when the copy was filled again. */
  forgetSyncs(copy: FolderCopy): void {
    this.syncs.delete(this.indexOf(copy))
  }

  syncOf(copy: FolderCopy): RunningCopySync {
    const record = this.indexOf(copy)
    const sync = this.syncs.get(record) ?? new RunningCopySync(record.barrier)
    this.syncs.set(record, sync)
    return sync
  }

  checkpointsOf(copy: FolderCopy): CheckpointWatcher {
    const watcher = this.watchers.get(copy) ?? new CheckpointWatcher(copy)
    this.watchers.set(copy, watcher)
    return watcher
  }

  pollCheckpoints(copy: FolderCopy, below: string): ReturnType<CheckpointWatcher['poll']> {
    const sync = this.syncOf(copy)
    return this.checkpointsOf(copy).poll(below, this.read(copy).before, (one) => sync.hasStayedUnchanged(one))
  }

  syncChanges(copy: FolderCopy): Promise<void> {
    return this.syncOf(copy).syncChanges(copy, () => this.read(copy, this.indexOf(copy).focus()).before)
  }

  read(copy: FolderCopy, focus?: PartialScanScope): { before: CopyBaseline; about: TreeMetadata } {
    const record = this.indexOf(copy)
    const beganMs = copy.state.filledMs
    const before = {
      ...readKeptPaths(copy),
      ...record.list(focus?.paths),
      beganMs,
      focus,
      datasets: listDatasetNames(copy),
    }
    const unseen = record.missing().map(({ path }) => path)
    return {
      before,
      about: { basis: record.hash, unseen, folderTimes: [], isByRoot: process.getuid?.() === 0 },
    }
  }

  withKnownModes(copy: FolderCopy, results: Entry[]): Entry[] {
    if (!this.ignoresModes) {
      const needsPermission = this.buildPermissionTest(copy)
      return results.map((one) => (needsPermission(one.path) ? withWritePermission(one) : one))
    }
    const record = this.indexOf(copy)
    return results.map((one) => withUploadedMode(one, record.entryAt(one.path)))
  }

  /** `cp` passes the mode of a hard link on. So with those, only a file that was uploaded read-only stays so. */
  buildPermissionTest(copy: FolderCopy): (path: string) => boolean {
    if (!hasLinkedDatasets(copy)) return () => false
    const record = this.indexOf(copy)
    return (path) => {
      const uploaded = record.entryAt(path)
      return uploaded?.kind !== 'file' || !isReadOnly(modeOf(uploaded))
    }
  }

  listChanges(copy: FolderCopy, before = this.read(copy).before): { entries: Entry[]; deleted: string[] } {
    const { entries, gone } = findCopyChanges(copy.folder, before, {})
    for (const { path } of entries) gone.delete(path)
    return { entries: this.withKnownModes(copy, entries), deleted: [...gone] }
  }

  /** Undoes an interrupted setup, and spares the files that earlier attempts have made in the same copy. */
  discardLatestSetup(copy: FolderCopy): void {
    const beganMs = statIfExists(setupFileOf(copy.folder))?.mtimeMs
    if (beganMs !== undefined) discardInterruptedSetup(copy, { ...this.read(copy).before, beganMs })
  }
}
