import { isInHostPidNamespace, readProcess, readProcessVariables } from '../os/index.ts'
import { buildOwnerEnvMarker, MARKER_VARIABLE_PREFIX } from './markers.ts'

/** The node itself, a task that it runs, any other process, or a process that has ended. */
export type ProcessOwner = 'node' | 'task' | 'foreign' | 'gone'

/** The system queries that `findProcessOwner` uses. Tests replace them. */
export interface ProcessInspector {
  /**
   * `undefined` where the kernel shows no such process: it has ended, is hidden by `hidepid`, or runs outside this
   * container.
   */
  readonly read: (pid: number) => { readonly parent: number; readonly alive: boolean } | undefined
  /** Uses `kill(pid, 0)`, which works despite `hidepid`. */
  readonly exists: (pid: number) => boolean
  readonly isMarked: (pid: number, marker: string) => boolean
  /** Whether this process sees the same pids as the GPU driver. */
  readonly sharesPids: boolean
}

const SYSTEM_FACTS: ProcessInspector = {
  read: readProcess,
  exists: (pid) => {
    try {
      return process.kill(pid, 0)
    } catch (thrown) {
      return (thrown as NodeJS.ErrnoException).code !== 'ESRCH'
    }
  },
  isMarked: (pid, marker) => readProcessVariables(pid, MARKER_VARIABLE_PREFIX)?.includes(marker) === true,
  get sharesPids() {
    return isInHostPidNamespace()
  },
}

/**
 * Determines who owns a pid that the GPU driver reported. Descendants of the guardian are tasks, even if they have overwritten their
 * environment. Unreadable processes count as foreign, and so do task processes started by a daemon, such as a container runtime.
 */
export function findProcessOwner(
  pid: number,
  owner: string,
  facts: ProcessInspector = SYSTEM_FACTS,
): ProcessOwner {
  if (pid === process.pid) return 'node'
  const info = facts.read(pid)
  if (info === undefined) return facts.exists(pid) || !facts.sharesPids ? 'foreign' : 'gone'
  if (!info.alive) return 'gone'
  const marker = buildOwnerEnvMarker(owner)
  const seen = new Set<number>()
  for (let at = pid; at > 1 && !seen.has(at); at = facts.read(at)?.parent ?? 0) {
    if (facts.isMarked(at, marker)) return 'task'
    seen.add(at)
  }
  return 'foreign'
}
