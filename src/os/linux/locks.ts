import { readKernelFile } from './kernel-files.ts'

/** The inode numbers of files with an exclusive lock. Their devices are ignored, because on btrfs `stat` names another one. */
export function listLockedInodes(): Set<number> {
  const locks = readKernelFile('/proc/locks').matchAll(
    /^\d+: (?:FLOCK|POSIX|OFDLCK) +\w+ +WRITE \S+ \w+:\w+:(\d+)/gm,
  )
  return new Set(Array.from(locks, ([, inode]) => Number(inode)))
}
