import { environmentOf, isInFirstPidNamespace, readProcess } from '../os/index.ts'
import { MARK_PREFIX, ownerMarker } from './markers.ts'

/** The node itself, a task that it runs, any other process, or a process that has ended. */
export type ProcessOwner = 'node' | 'task' | 'foreign' | 'gone'

/** The facts that `processOwner` decides from. Tests supply their own. */
export interface ProcessFacts {
  /**
   * `undefined` where the kernel shows no such process: it has ended, is hidden by `hidepid`, or runs outside this
   * container.
   */
  readonly read: (pid: number) => { readonly parent: number; readonly alive: boolean } | undefined
  /** `kill(pid, 0)`: asks the kernel, from which `hidepid` hides nothing. */
  readonly exists: (pid: number) => boolean
  readonly isMarked: (pid: number, marker: string) => boolean
  /** Whether this process sees the same pids as the GPU driver. */
  readonly sharesPids: boolean
}

const SYSTEM_FACTS: ProcessFacts = {
  read: readProcess,
  exists: (pid) => {
    try {
      return process.kill(pid, 0)
    } catch (thrown) {
      return (thrown as NodeJS.ErrnoException).code !== 'ESRCH'
    }
  },
  isMarked: (pid, marker) => environmentOf(pid, MARK_PREFIX)?.includes(marker) === true,
  get sharesPids() {
    return isInFirstPidNamespace()
  },
}

/**
 * Says to whom a process belongs that is known by its pid alone, from the GPU driver. Descendants of the guardian are
 * tasks, even if they have overwritten their environment. A process that cannot be read counts as foreign, and so does
 * a process of a task that a daemon started, as container runtimes do.
 */
export function processOwner(pid: number, owner: string, facts: ProcessFacts = SYSTEM_FACTS): ProcessOwner {
  if (pid === process.pid) return 'node'
  const info = facts.read(pid)
  if (info === undefined) return facts.exists(pid) || !facts.sharesPids ? 'foreign' : 'gone'
  if (!info.alive) return 'gone'
  const marker = ownerMarker(owner)
  const seen = new Set<number>()
  for (let at = pid; at > 1 && !seen.has(at); at = facts.read(at)?.parent ?? 0) {
    if (facts.isMarked(at, marker)) return 'task'
    seen.add(at)
  }
  return 'foreign'
}
