/** Decides which files in a task's checkpoint folder are complete. The task may still be writing the newest one. */
import { LIMITS } from '../../../base/index.ts'
import { parentOf } from './entry.ts'

interface CheckpointFile {
  /** Relative to the checkpoint folder. */
  readonly path: string
  /** The time since the file last changed. */
  readonly idleMs: number
  /** The time since the file was created. */
  readonly ageMs: number
  /** Set while a process has the file open for writing. */
  readonly open?: 'writes' | 'appends' | undefined
}

/**
 * Each file is judged separately, so an open log delays no other file. But the files of one subfolder often form one checkpoint, so none
 * is complete while another is being written.
 * @returns `writing`: parts of an incomplete checkpoint. The files in neither list are logs.
 */
export function classifyCheckpointFiles(files: readonly CheckpointFile[]): {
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
