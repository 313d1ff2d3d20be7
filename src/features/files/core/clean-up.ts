/**
 * Decides which kept files a node deletes. Results are deleted only when they expire. Copies of folders can be uploaded
 * again, so they are evicted when space is needed, least recently used first.
 */
import { LIMITS, type TaskId } from '../../../base/index.ts'

export interface CachedFolderCopy {
  readonly id: string
  readonly bytes: number
  readonly usedUnixMs: number
  /** A command is running in the copy. */
  readonly isTaken: boolean
  /** It may exceed the share of the disk that copies and results have. */
  readonly isDataset?: boolean | undefined
}

interface KeptResults {
  readonly id: string
  readonly bytes: number
  readonly leftMs: number
}

interface Disk {
  readonly totalBytes: number
  readonly freeBytes: number
}

interface Kept {
  readonly copies: readonly CachedFolderCopy[]
  readonly results: readonly KeptResults[]
  readonly disk: Disk
}

/** Picks expired results and, if space is short, idle folder copies to delete. @param copiesMin how many copies to delete even if there is space. */
export function chooseDeletions(
  { copies, results, disk }: Kept,
  copiesMin = 0,
): { readonly copies: readonly string[]; readonly results: readonly string[] } {
  const due = results.filter(({ leftMs }) => leftMs <= 0)
  let [aboveShare = 0, belowReserve = 0] = measureExcess({ copies, results, disk }).map(
    (bytes) => bytes - sizeOf(due),
  )
  const chosen: string[] = []
  const idle = copies.filter(({ isTaken }) => !isTaken).sort((a, b) => a.usedUnixMs - b.usedUnixMs)
  for (const { id, bytes, isDataset } of idle) {
    if (belowReserve <= 0 && (aboveShare <= 0 || isDataset) && chosen.length >= copiesMin) continue
    chosen.push(id)
    belowReserve -= bytes
    if (!isDataset) aboveShare -= bytes
  }
  return { copies: chosen, results: due.map(({ id }) => id) }
}

/** Bytes still available for folder copies and results, within their disk quota and the free-space reserve. Evictable copies count as free. */
export function freeBytesForTaskFiles({ copies, results, disk }: Kept): number {
  const taken = copies.filter(({ isTaken }) => isTaken)
  const freeBytes = disk.freeBytes + sizeOf(copies) - sizeOf(taken)
  return Math.max(0, -Math.max(...measureExcess({ copies: taken, results, disk: { ...disk, freeBytes } })))
}

/** How many bytes a download may write: the free space minus a reserve, but at least half of the free space. */
export function freeBytesForDownload({ totalBytes, freeBytes }: Disk): number {
  const reserve = Math.min(totalBytes * LIMITS.keptFilesDiskReserve, LIMITS.downloadReserveBytesMax)
  return Math.max(freeBytes - reserve, freeBytes / 2)
}

function measureExcess({ copies, results, disk }: Kept): [aboveShare: number, belowReserve: number] {
  const { totalBytes, freeBytes } = disk
  const aboveShare =
    sizeOf(copies.filter(({ isDataset }) => !isDataset)) +
    sizeOf(results) -
    totalBytes * LIMITS.keptFilesDiskShare
  const belowReserve = totalBytes * LIMITS.keptFilesDiskReserve - freeBytes
  return [aboveShare, belowReserve]
}

const sizeOf = (kept: readonly { readonly bytes: number }[]): number =>
  kept.reduce((sum, { bytes }) => sum + bytes, 0)

/** Replaces the attempt in the results id of a task with `--restart always`, whose attempts all hold the same copy. */
export const ALL_ATTEMPTS_LABEL = 'all'

export const isOfAllAttempts = (resultsId: string): boolean => resultsId.split('-')[1] === ALL_ATTEMPTS_LABEL

/** Extracts the task id from a results id. The rest of the results id is secret. */
export const taskIdFromResultsId = (id: string): TaskId => (id.split('-', 1)[0] ?? '') as TaskId
