import { LIMITS } from '../../../../base/index.ts'
import { type Entry, isFile, isLogPath, stampsToNumbers } from '../../core/index.ts'
import { syncDisk, type WriteBarrier } from '../barrier.ts'
import { type CopyBaseline, findCopyChanges } from './changes.ts'
import type { FolderCopy } from './folder-copies.ts'

/** A second write within one tick of the kernel's clock can leave the stamps of a file as they are. */
const TICK_MS = 10

const versionOf = (entry: Entry): string => `${isFile(entry) ? stampsToNumbers(entry) : ''} ${entry.path}`

export class RunningCopySync {
  private readonly barrier: WriteBarrier
  /** The versions that the last scan has found and synced. */
  private synced: ReadonlySet<string> = new Set()
  /** When a poll first saw each current version of a checkpoint file. */
  private firstSeenMs: ReadonlyMap<string, number> = new Map()
  /** The versions of checkpoint files that are on disk. */
  private durable: ReadonlySet<string> = new Set()
  private scannedPaths = 0

  constructor(barrier: WriteBarrier) {
    this.barrier = barrier
  }

  /** @param readBaseline is not called if a scan for each array member would cost more than a sync of the whole disk. */
  async syncChanges({ folder }: FolderCopy, readBaseline: () => CopyBaseline): Promise<void> {
    if (this.scannedPaths > LIMITS.singleSyncsMax && (await syncDisk(folder))) return
    await this.scanAndSync(folder, readBaseline())
  }

  /** Syncs the checkpoints in `below` before they count as complete, and with each new one the other files, which a resumed attempt gets too. */
  async syncCheckpoints({ folder }: FolderCopy, before: CopyBaseline, below: string): Promise<void> {
    const nowMs = Date.now()
    const files = findCopyChanges(folder, before, { below }).entries.filter(isFile)
    // The clock may have been set back.
    this.firstSeenMs = new Map(
      files
        .map(versionOf)
        .map((version) => [version, Math.min(this.firstSeenMs.get(version) ?? nowMs, nowMs)]),
    )
    const idle = files.filter((one) => nowMs - one.mtimeMs >= LIMITS.checkpointSettledMs / 2)
    const due = idle.filter((one) => !this.synced.has(versionOf(one))).map(({ path }) => path)
    if (due.some((path) => !isLogPath(path))) await this.scanAndSync(folder, before)
    else if (due.length > 0) await this.barrier.add(folder, due).sync()
    this.durable = new Set(idle.map(versionOf))
  }

  /** Whether a version is on disk, and two polls have seen it. A file's own time does not prove the latter: while ext4 truncates one, it shows the new size with the old time, and is not open yet. */
  hasStayedUnchanged(entry: Entry): boolean {
    const version = versionOf(entry)
    const seenMs = Date.now() - (this.firstSeenMs.get(version) ?? Date.now())
    return seenMs >= LIMITS.checkpointObservedMs && this.durable.has(version)
  }

  private async scanAndSync(folder: string, before: CopyBaseline): Promise<void> {
    const nowMs = Date.now()
    const { entries, gone } = findCopyChanges(folder, before, {})
    const paths = entries.flatMap((entry) => (this.synced.has(versionOf(entry)) ? [] : entry.path))
    await this.barrier.add(folder, [...paths, ...gone]).sync()
    const settled = entries.filter((one) =>
      isFile(one) ? one.ctimeMs < nowMs - TICK_MS : one.kind === 'folder',
    )
    this.synced = new Set(settled.map(versionOf))
    this.scannedPaths = entries.length + before.placed.size
  }
}
