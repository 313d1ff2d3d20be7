import { LIMITS, type Resources } from '../base/index.ts'
import { uploadedFolderOf, type Work } from './work.ts'

/** The task's own time between TERM and KILL, or `undefined` if the node's applies. */
export function readGraceMs(
  work: Work | undefined,
  resources: Resources | undefined,
  nodeGraceMs = 0,
): number | undefined {
  if (resources?.grace !== undefined) return resources.grace
  const hasCheckpoints = work !== undefined && uploadedFolderOf(work)?.checkpoint !== undefined
  return hasCheckpoints ? Math.max(LIMITS.checkpointGraceMs, nodeGraceMs) : undefined
}
