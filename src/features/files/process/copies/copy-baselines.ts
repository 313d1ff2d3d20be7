/** Caches what was transferred into each copy, against which its changes are found and synced. */

import { existsSync } from 'node:fs'
import { LIMITS } from '../../../../base/index.ts'
import { ignoresModes } from '../../../../os/index.ts'
import { type Entry, setupFileOf, withUploadedMode } from '../../core/index.ts'
import { WriteBarrier } from '../barrier.ts'
import { statIfExists } from '../disk.ts'
import type { TreeMetadata } from '../transfer/wire.ts'
import { type CopyBaseline, findCopyChanges } from './changes.ts'
import { FolderCopyIndex, type PartialScanScope } from './copy-index.ts'
import { RunningCopySync } from './copy-sync.ts'
import { readKeptPaths } from './fill.ts'
import { discardInterruptedSetup } from './setup-record.ts'
import type { Workspace } from './workspaces.ts'

export class CopyBaselines {
  private readonly root: string
  private isWithoutModes: boolean | undefined
  /** The indexes of recently used copies. */
  private readonly indexes = new Map<Workspace, FolderCopyIndex>()
  /** A copy keeps its barrier when its index is dropped, or a late batch would seal a newer one. */
  private readonly barriers = new Map<string, WriteBarrier>()
  private readonly syncs = new WeakMap<FolderCopyIndex, RunningCopySync>()

  /** @param root the `files` subfolder of the node's data directory. */
  constructor(root: string) {
    this.root = root
  }

  get ignoresModes(): boolean {
    this.isWithoutModes ??= ignoresModes(this.root)
    return this.isWithoutModes
  }

  indexOf(workspace: Workspace): FolderCopyIndex {
    if (statIfExists(workspace.record) === undefined) this.dropIndex(workspace)
    const barrier = this.barriers.get(workspace.place) ?? new WriteBarrier()
    const index = this.indexes.get(workspace) ?? new FolderCopyIndex(workspace, barrier)
    this.barriers.set(workspace.place, barrier)
    this.indexes.set(workspace, index)
    for (const other of this.indexes.keys())
      if (
        this.indexes.size > LIMITS.cachedFoldersMax &&
        (other.state.phase === 'free' || !existsSync(other.folder))
      )
        this.dropIndex(other)
    return index
  }

  dropIndex(workspace: Workspace): void {
    this.indexes.get(workspace)?.unwatch()
    this.indexes.delete(workspace)
  }

  /** Call this when the copy was filled again. */
  forgetSyncs(workspace: Workspace): void {
    this.syncs.delete(this.indexOf(workspace))
  }

  syncOf(workspace: Workspace): RunningCopySync {
    const record = this.indexOf(workspace)
    const sync = this.syncs.get(record) ?? new RunningCopySync(record.barrier)
    this.syncs.set(record, sync)
    return sync
  }

  syncChanges(workspace: Workspace): Promise<void> {
    return this.syncOf(workspace).syncChanges(
      workspace,
      () => this.read(workspace, this.indexOf(workspace).focus()).before,
    )
  }

  read(workspace: Workspace, focus?: PartialScanScope): { before: CopyBaseline; about: TreeMetadata } {
    const record = this.indexOf(workspace)
    const beganMs = workspace.state.filledMs
    const before = { ...readKeptPaths(workspace), ...record.list(focus?.paths), beganMs, focus }
    const unseen = record.missing().map(({ path }) => path)
    return {
      before,
      about: { basis: record.hash, unseen, folderTimes: [], isByRoot: process.getuid?.() === 0 },
    }
  }

  withKnownModes(workspace: Workspace, results: Entry[]): Entry[] {
    if (!this.ignoresModes) return results
    const record = this.indexOf(workspace)
    return results.map((one) => withUploadedMode(one, record.entryAt(one.path)))
  }

  listChanges(workspace: Workspace): { entries: Entry[]; deleted: string[] } {
    const { entries, gone } = findCopyChanges(workspace.folder, this.read(workspace).before, {})
    for (const { path } of entries) gone.delete(path)
    return { entries: this.withKnownModes(workspace, entries), deleted: [...gone] }
  }

  /** Undoes an interrupted setup, and spares the files that earlier attempts have made in the same copy. */
  discardLatestSetup(workspace: Workspace): void {
    const beganMs = statIfExists(setupFileOf(workspace.folder))?.mtimeMs
    if (beganMs !== undefined) discardInterruptedSetup(workspace, { ...this.read(workspace).before, beganMs })
  }
}
