/** Keeps the files that a submitter fetches from a running command readable until the transfer ends, and records which of them have arrived. */
import { LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { isFile } from '../../core/index.ts'
import { readDiskSpace } from '../disk.ts'
import type { PinnedFile } from '../transfer/pinned-file.ts'
import type { ServedTree } from '../transfer/served-tree.ts'
import type { CopyBaselines } from './copy-baselines.ts'
import type { FolderCopies } from './folder-copies.ts'

/** Each takes a file descriptor. The newest files come first, because a command is most likely to replace those. */
const PINNED_FILES_MAX = 512
/** The submitter waits for the answer to its request. A longer copy goes on beside the transfer. */
const COPY_AWAITED_MS = LIMITS.checkpointSettledMs

/** The checkpoints of an execution, or its `others`. */
interface Source {
  readonly execution: string
  readonly below: string
  readonly others?: true | undefined
}

/** The transfers from one source, which follow each other. */
interface Transfers {
  pinned: readonly PinnedFile[]
  /** The paths that were overwritten during a transfer, each with the time of the last version that was sent since. */
  readonly overwritten: Map<string, number | undefined>
  told?: ServedTree
}

const keyOf = ({ execution, others }: Omit<Source, 'below'>): string => `${others === true} ${execution}`

export class OutgoingCheckpoints {
  private readonly bySource = new Map<string, Transfers>()
  private readonly root: string
  private readonly copies: FolderCopies
  private readonly baselines: CopyBaselines

  /** @param root the `files` subfolder of the node's data directory. */
  constructor(root: string, copies: FolderCopies, baselines: CopyBaselines) {
    this.root = root
    this.copies = copies
    this.baselines = baselines
  }

  /** Call this in the turn in which `tree` was listed. A copy doubles the writes, so only a file that was overwritten during a transfer gets one. */
  async pin(source: Source, tree: ServedTree): Promise<void> {
    this.unpin(source)
    if (this.copies.of(source.execution)?.state.phase !== 'in_use') return
    const transfers = this.bySource.getOrInsert(keyOf(source), { pinned: [], overwritten: new Map() })
    const newest = tree.entries.filter(isFile).sort((one, other) => other.mtimeMs - one.mtimeMs)
    transfers.pinned = newest.slice(0, PINNED_FILES_MAX).flatMap((entry) => tree.pin(entry) ?? [])
    const { overwritten } = transfers
    const endangered = transfers.pinned.filter(
      ({ entry }) => overwritten.has(entry.path) && overwritten.get(entry.path) !== entry.mtimeMs,
    )
    if (endangered.length === 0) return
    const late = Promise.withResolvers<void>()
    const timer = setTimeout(late.resolve, COPY_AWAITED_MS)
    await Promise.race([this.copy(endangered), late.promise])
    clearTimeout(timer)
  }

  /** Leaves at least half of the free space to the command. Without its copy, a file arrives only if the link is fast enough. */
  private async copy(files: readonly PinnedFile[]): Promise<void> {
    let leftBytes = (tryOrUndefined(() => readDiskSpace(this.root).freeBytes) ?? 0) / 2
    for (const file of files) {
      leftBytes -= file.entry.size
      if (leftBytes >= 0) await file.copy(this.root).catch(() => undefined)
    }
  }

  unpin(source: Omit<Source, 'below'>): void {
    const transfers = this.bySource.get(keyOf(source))
    if (transfers === undefined) return
    const { pinned, overwritten } = transfers
    transfers.pinned = []
    for (const file of pinned) {
      const { path, mtimeMs } = file.entry
      if (file.wasSent && overwritten.has(path)) overwritten.set(path, mtimeMs)
      else if (!file.wasSent && tryOrUndefined(() => file.isOverwritten)) overwritten.set(path, undefined)
      file.close()
    }
  }

  /**
   * Call this when a transfer of checkpoints begins.
   * @param has the hash of the last tree that the receiver has stored completely, from its hello. This is its acknowledgement.
   */
  onHello(source: Source, tree: ServedTree, has: string | undefined): void {
    const transfers = this.bySource.get(keyOf(source))
    const copy = this.copies.of(source.execution)
    if (transfers === undefined || copy === undefined) return
    const stored = [tree, transfers.told].find((one) => one !== undefined && one.hash === has)
    transfers.told = tree
    if (stored !== undefined) this.baselines.checkpointsOf(copy).acknowledge(source.below, stored)
  }

  /** Call this when a command has ended, because its submitter may never end its transfer. */
  forget(execution: string): void {
    for (const source of [{ execution }, { execution, others: true } as const]) {
      this.unpin(source)
      this.bySource.delete(keyOf(source))
    }
  }
}
