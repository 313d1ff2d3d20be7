import { readKernelFile } from './kernel-files.ts'

/** The part of ZFS's cache that it gives back under pressure. `MemAvailable` leaves it out (openzfs/zfs, issue 10255). */
export function readZfsReclaimableBytes(arcstats = readKernelFile('/proc/spl/kstat/zfs/arcstats')): number {
  const read = (name: string): number =>
    Number(new RegExp(`^${name} +\\d+ +(\\d+)$`, 'm').exec(arcstats)?.[1] ?? 0)
  return Math.max(0, read('size') - read('c_min'))
}
