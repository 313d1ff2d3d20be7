/** Identifies a container's processes. Every account can read these `/proc` files, whatever the process has done to its environment. */

import { readFileSync } from 'node:fs'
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
