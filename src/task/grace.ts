import { LIMITS, type Resources } from '../base/index.ts'
import { uploadedFolderOf, type Work } from './work.ts'

/**
 * The task's own time between TERM and KILL, or `undefined` if the node's applies. The default is not stored in the task, so tasks of
 * older submitters get it too.
 */
export function readGraceMs(
  work: Work | undefined,
  resources: Resources | undefined,
  nodeGraceMs = 0,
): number | undefined {
  const asked = resources?.extra?.['grace']
  // The schema of `extra` accepts any number.
  if (typeof asked === 'number') return Math.min(Math.max(0, Math.round(asked)), LIMITS.taskGraceMsMax)
  const hasCheckpoints = work !== undefined && uploadedFolderOf(work)?.checkpoint !== undefined
  return hasCheckpoints ? Math.max(LIMITS.checkpointGraceMs, nodeGraceMs) : undefined
}
