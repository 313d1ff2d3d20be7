/** What `stat` values are worth on shares and external disks, where they are only hints (ADR 0128). */
import { LIMITS, MINUTE_MS } from '../../../base/index.ts'
import { type Entry, type FileEntry, type FileStamps, isFile, pickSmallestWithinBudget } from './entry.ts'

/** Made-up inode numbers start here. They identify stored content that its real `stat` values cannot, such as merged files. */
export const SYNTHETIC_INODE_BASE = 2 ** 52

/** mergerfs and overlayfs use all 64 bits of an inode number. */
export const foldInode = (ino: number): number => ino % SYNTHETIC_INODE_BASE

/** FAT, exFAT and SFTP keep times in steps of 10 ms or more, and have no change time: `cp -p` can leave all stamps as they were. */
const hasCoarseStamps = ({ ctimeMs }: Pick<FileStamps, 'ctimeMs'>): boolean =>
  ctimeMs > 0 && ctimeMs % 10 === 0

/** The files whose content is read because their stamps are coarse. */
export const pickDoubted = <File extends Pick<FileStamps, 'size' | 'ctimeMs'>>(
  files: readonly File[],
): Set<File> => pickSmallestWithinBudget(files.filter(hasCoarseStamps), LIMITS.doubtedBytesMax)

export const isDoubted = (entry: FileEntry): boolean => entry.isFresh && hasCoarseStamps(entry)

export function markDoubted(entries: Entry[]): Entry[] {
  const doubted = pickDoubted(entries.filter(isFile))
  if (doubted.size === 0) return entries
  return entries.map((entry) => (isFile(entry) && doubted.has(entry) ? { ...entry, isFresh: true } : entry))
}

const ZONE_STEP_MS = 15 * MINUTE_MS
const ZONE_SPAN_MS = 26 * 60 * MINUTE_MS
/** FAT rounds a time to two seconds, and a cached `stat` shows the exact one until the next mount. */
const COARSEST_TIME_MS = 2000

/** Whether two `stat` results may be of one version, whatever a remount has done to them. FAT stores local time, which shifts with the time zone. */
export function maySameVersion(one: FileStamps, other: FileStamps): boolean {
  const apartMs = Math.abs(one.mtimeMs - other.mtimeMs)
  const restMs = Math.abs(apartMs - Math.round(apartMs / ZONE_STEP_MS) * ZONE_STEP_MS)
  const isRounded = (one.mtimeMs % 10 === 0) !== (other.mtimeMs % 10 === 0)
  return one.size === other.size && apartMs <= ZONE_SPAN_MS && restMs < (isRounded ? COARSEST_TIME_MS : 1)
}
