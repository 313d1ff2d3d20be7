/** The files that processes have open. */

import { constants, readFileSync, readlinkSync, realpathSync } from 'node:fs'
import { listKernelFolder } from './kernel-files.ts'

/** The mask for the access mode in `open` flags. A mode of 0 means read-only. */
const ACCESS_MODE = 0o3

/** Maps the path of each file that is open for writing to its write mode. */
export type WriteModeByPath = ReadonlyMap<string, 'writes' | 'appends'>

/** Lists files under `folder` that are open for writing. Sees only this account's processes, on Linux; use modification times for other writers. */
export function filesOpenForWriting(folder: string): WriteModeByPath {
  const real = realpathSync(folder)
  const open = new Map<string, 'writes' | 'appends'>()
  for (const pid of listKernelFolder('/proc').filter((name) => /^\d+$/.test(name)))
    for (const fd of listKernelFolder(`/proc/${pid}/fd`))
      try {
        const file = readlinkSync(`/proc/${pid}/fd/${fd}`)
        if (!file.startsWith(`${real}/`)) continue
        const [, digits = '0'] =
          /flags:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/fdinfo/${fd}`, 'utf8')) ?? []
        const flags = Number.parseInt(digits, 8)
        if ((flags & ACCESS_MODE) !== 0)
          open.set(folder + file.slice(real.length), flags & constants.O_APPEND ? 'appends' : 'writes')
      } catch {
        // The file was closed during the scan.
      }
  return open
}

/** Whether an open file is inside the folder. Checking its path instead would race with a program that swaps a folder for a symlink. */
export const isOpenFileInFolder = (file: number, folder: string): boolean =>
  process.platform !== 'linux' || readlinkSync(`/proc/self/fd/${file}`).startsWith(`${realpathSync(folder)}/`)

/** A path to an open file that stays valid if the file is renamed or deleted. `undefined` outside Linux. */
export const pathOfOpenFile = (file: number): string | undefined =>
  process.platform === 'linux' ? `/proc/self/fd/${file}` : undefined
