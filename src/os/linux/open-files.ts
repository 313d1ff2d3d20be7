/** The files that processes have open. */

import { constants, lstatSync, readFileSync, readlinkSync, realpathSync, statSync } from 'node:fs'
import { tryOrUndefined } from '../../base/index.ts'
import { listKernelFolder } from './kernel-files.ts'

/** The mask for the access mode in `open` flags. A mode of 0 means read-only. */
const ACCESS_MODE = 0o3

/** Maps the path of each file that is open for writing to its write mode. */
export type WriteModeByPath = ReadonlyMap<string, 'writes' | 'appends'>

/** Lists files under `folder` that are open for writing. Sees only this account's processes, on Linux; use modification times for other writers. */
export function filesOpenForWriting(folder: string): WriteModeByPath {
  const real = realpathSync(folder)
  const open = new Map<string, 'writes' | 'appends'>()
  for (const pid of listKernelFolder('/proc').filter((name) => /^\d+$/.test(name))) {
    const hasOwnMounts = readMountNamespace(pid) !== readMountNamespace('self')
    for (const fd of listKernelFolder(`/proc/${pid}/fd`))
      try {
        const link = `/proc/${pid}/fd/${fd}`
        const file = (hasOwnMounts && findInFolder(link, real)) || readlinkSync(link)
        if (!file.startsWith(`${real}/`)) continue
        const [, digits = '0'] =
          /flags:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/fdinfo/${fd}`, 'utf8')) ?? []
        const flags = Number.parseInt(digits, 8)
        if ((flags & ACCESS_MODE) !== 0)
          open.set(folder + file.slice(real.length), flags & constants.O_APPEND ? 'appends' : 'writes')
      } catch {
        // The file was closed during the scan.
      }
  }
  return open
}

const readMountNamespace = (pid: string): string | undefined =>
  tryOrUndefined(() => readlinkSync(`/proc/${pid}/ns/mnt`))

/** A process with mounts of its own may know the folder by another path. Some end of that path then names the same file here. */
function findInFolder(link: string, folder: string): string | undefined {
  const names = readlinkSync(link).split('/').slice(1)
  const open = names.length > 0 ? statSync(link) : undefined
  if (open?.isFile() !== true) return undefined
  return names
    .map((_, at) => [folder, ...names.slice(at)].join('/'))
    .find((path) => {
      const here = tryOrUndefined(() => lstatSync(path, { throwIfNoEntry: false }))
      return here?.ino === open.ino && here.dev === open.dev
    })
}

/** Whether an open file is inside the folder. Checking its path instead would race with a program that swaps a folder for a symlink. */
export const isOpenFileInFolder = (file: number, folder: string): boolean =>
  process.platform !== 'linux' || readlinkSync(`/proc/self/fd/${file}`).startsWith(`${realpathSync(folder)}/`)

/** A path to an open file that stays valid if the file is renamed or deleted. `undefined` outside Linux. */
export const pathOfOpenFile = (file: number): string | undefined =>
  process.platform === 'linux' ? `/proc/self/fd/${file}` : undefined
