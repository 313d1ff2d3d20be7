/** Identifies a container's processes. These `/proc` files do not depend on what the process has done to its environment. */

import { lstatSync, readFileSync, readlinkSync } from 'node:fs'
import { readProcessFile, tryReadProcFile } from './processes.ts'

/** Whether any mount path of the process contains `part`. */
export function processHasMount(pid: number, part: string): boolean {
  try {
    return tryReadProcFile(() => readFileSync(`/proc/${pid}/mountinfo`, 'latin1'))?.includes(part) === true
  } catch (error) {
    // EINVAL means that the process is exiting and no longer has mounts.
    if ((error as NodeJS.ErrnoException).code === 'EINVAL') return false
    throw error
  }
}

/** The pid of a process inside its container; `undefined` if it is in our pid namespace or has ended. */
export function readPidInContainer(pid: number): number | undefined {
  const status = readProcessFile(pid, 'status') ?? ''
  const inner = /^NSpid:.*\d\t(\d+)$/m.exec(status)?.[1]
  return inner === undefined ? undefined : Number(inner)
}

/** Whether our `folder` is mounted at `path` in the process. It compares inodes, because a hostile process can imitate the names in its mount table. */
export function isFolderMountedInProcess(pid: number, folder: string, path: string): boolean {
  try {
    const ours = lstatSync(folder, { bigint: true })
    const theirs = lstatSync(`/proc/${pid}/root${path}`, { bigint: true })
    return ours.dev === theirs.dev && ours.ino === theirs.ino
  } catch {
    return false
  }
}

/** False also for a process that has ended, or that this account may not inspect. */
export function isInOtherNamespace(pid: number, kind: 'net' | 'user'): boolean {
  try {
    return readlinkSync(`/proc/${pid}/ns/${kind}`) !== readlinkSync(`/proc/self/ns/${kind}`)
  } catch {
    return false
  }
}

/** Edits `/etc/group` for an `sshd` in a user namespace. It would give its terminals to the group `tty`, which has no id there, and give up. */
export const removeTerminalGroup = (groups: string): string => groups.replace(/^tty:.*\n/m, '')
