/** Finds what this machine adds to a folder and a copy lacks: locks, mounts, and the processes that pid files name. It holds for any command. */

import { readFileSync } from 'node:fs'
import { tryOrUndefined } from '../../../../base/index.ts'
import { listLockedInodes, listMountPoints, readProcess } from '../../../../os/index.ts'
import { type Entry, isFile } from '../../core/index.ts'
import { statIfExists } from '../disk.ts'
import type { PlacedResultsByPath } from '../store/placed-results.ts'

const PID_FILE = /(?:^|[/._-])pid(?:file)?$|\.lock$/i
const PID_FILE_BYTES_MAX = 16

function namesLiveProcess(path: string): boolean {
  const text = tryOrUndefined(() => readFileSync(path, 'utf8').trim()) ?? ''
  return /^\d+$/.test(text) && readProcess(Number(text))?.alive === true
}

/** @returns the paths by the warning about them. */
export function findMachineState(
  folder: string,
  entries: readonly Entry[],
  placed: PlacedResultsByPath,
): Record<string, string[]> {
  const [locked, mounts] = [listLockedInodes(), listMountPoints(folder)]
  // The entry of a result has the inode number that it had on its worker.
  const isLocked = (path: string, ino: number): boolean =>
    (locked.has(ino) || locked.has(placed.get(path)?.local.ino ?? ino)) &&
    locked.has(statIfExists(`${folder}/${path}`)?.ino ?? 0)
  const inUse = entries
    .filter(isFile)
    .filter(
      ({ path, ino, size }) =>
        isLocked(path, ino) ||
        (size <= PID_FILE_BYTES_MAX && PID_FILE.test(path) && namesLiveProcess(`${folder}/${path}`)),
    )
  return {
    'a program here holds these locks or pid files, which do not stop the command in its copy': inUse.map(
      ({ path }) => path,
    ),
    'these paths are mount points here, and ordinary ones for the command': entries.flatMap(({ path }) =>
      mounts.has(path) ? path : [],
    ),
  }
}
