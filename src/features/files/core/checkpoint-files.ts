/** Decides which files in the folder of the checkpoints are complete. A program may be writing the newest one at this moment. */
import { LIMITS } from '../../../base/index.ts'
import { parentOf } from './entry.ts'

interface CheckpointFile {
  /** Within the folder of the checkpoints. */
  readonly path: string
  /** Since its last change. */
  readonly idleMs: number
  /** Since it was created. */
  readonly ageMs: number
  /** How a process has it open for writing. */
  readonly open?: 'writes' | 'appends' | undefined
}

/**
 * Each file is judged by itself, so an open log holds nothing back. But the files of one subfolder are often one checkpoint, and wait for each other.
 * @returns `writing`: parts of a checkpoint that is not complete. The files in neither list are logs.
 */
export function judgeCheckpoints(files: readonly CheckpointFile[]): {
  complete: Set<string>
  writing: string[]
} {
  const isIdle = ({ idleMs }: CheckpointFile): boolean => idleMs >= LIMITS.checkpointSettledMs
  const isWritten = (file: CheckpointFile): boolean =>
    !isIdle(file) && file.open !== 'appends' && file.ageMs < LIMITS.checkpointWriteMsMax
  const busyFolders = new Set(files.filter(isWritten).map(({ path }) => parentOf(path)))
  busyFolders.delete('')
  const waits = (file: CheckpointFile): boolean => isWritten(file) || busyFolders.has(parentOf(file.path))
  const complete = files.filter((file) => isIdle(file) && file.open === undefined && !waits(file))
  const writing = files.filter((file) => waits(file) && (file.open === undefined || isWritten(file)))
  return { complete: new Set(complete.map(({ path }) => path)), writing: writing.map(({ path }) => path) }
}
