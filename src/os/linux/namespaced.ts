/** What tells a process of a container from others. Every account may read these files, whatever the process has done to its environment. */
import { readFileSync } from 'node:fs'
import { orUndefined } from './processes.ts'

/** Whether the path of a folder that is mounted for the process contains this text. */
export function hasMount(pid: number, part: string): boolean {
  try {
    return orUndefined(() => readFileSync(`/proc/${pid}/mountinfo`, 'latin1'))?.includes(part) === true
  } catch (error) {
    // A process that is ending has no mounts any more.
    if ((error as NodeJS.ErrnoException).code === 'EINVAL') return false
    throw error
  }
}

/** The pid that a process has in its container; `undefined` when it shares the pids of this process, or has ended. */
export function innerPidOf(pid: number): number | undefined {
  const status = orUndefined(() => readFileSync(`/proc/${pid}/status`, 'utf8')) ?? ''
  const inner = /^NSpid:.*\d\t(\d+)$/m.exec(status)?.[1]
  return inner === undefined ? undefined : Number(inner)
}
