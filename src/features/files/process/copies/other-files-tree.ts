/** Lists what a command has written outside its checkpoints, as far as another worker could go on with it (ADR 0153). */
import { KiB } from '../../../../base/index.ts'
import { filesOpenForWriting } from '../../../../os/index.ts'
import {
  type FileEntry,
  filterEntries,
  groupOf,
  isFile,
  isLogPath,
  pathsOf,
  SQLITE_HEADER,
  splitOtherFiles,
} from '../../core/index.ts'
import { ServedTree } from '../transfer/served-tree.ts'
import type { ChangedFiles } from '../tree-manifests.ts'
import { readCheckpointForm, readHead } from './checkpoint-forms.ts'

/** A file that was written more recently may be written again before it is sent. */
const IDLE_MS_MIN = 2000
/** A file without a NUL byte in so many counts as text. */
const HEAD_BYTES = 8 * KiB

/** @param damaged of a command that has ended. Without it, the command runs, and a file that it is writing is withheld unless it is a log. */
export function buildOtherFilesTree(
  { folder, entries, deleted, about }: ChangedFiles,
  below: string,
  damaged?: ReadonlySet<string>,
): ServedTree {
  const { moving, tooLarge } = splitOtherFiles(entries, below)
  const { logs = [], parts = [] } = damaged ? {} : listBusyFiles(folder, moving.filter(isFile))
  const unusable = new Set([...pathsOf(parts), ...(damaged ?? [])].map((path) => groupOf({ path })))
  const sent = new Set(moving.filter((entry) => !unusable.has(groupOf(entry))))
  const growing = new Set(logs)
  return new ServedTree({
    folder,
    within: folder,
    entries: filterEntries(entries, (entry) => sent.has(entry)),
    deleted: deleted.filter((path) => !path.startsWith(`${below}/`)),
    about: {
      basis: about?.basis,
      unseen: about?.unseen,
      withheld: pathsOf([...moving.filter((entry) => !sent.has(entry)), ...tooLarge]),
    },
    tolerates: (entry) => (growing.has(entry) ? 'changes' : undefined),
  })
}

/** The files that a running command is writing: `logs` are useful however far they are written, and `parts` are not. */
function listBusyFiles(
  folder: string,
  files: readonly FileEntry[],
): Partial<Record<'logs' | 'parts' | 'idle', FileEntry[]>> {
  if (files.length === 0) return {}
  const [open, nowMs] = [filesOpenForWriting(folder), Date.now()]
  return Object.groupBy(files, (entry) => {
    const location = `${folder}/${entry.path}`
    const isRecent = Math.abs(nowMs - entry.mtimeMs) < IDLE_MS_MIN
    if (!isRecent && !open.has(location) && !isLogPath(entry.path)) return 'idle'
    // A database stays open, and is whole between two transactions.
    if (readHead(`${folder}/${groupOf(entry)}`, SQLITE_HEADER.length) === SQLITE_HEADER)
      return isRecent ? 'parts' : 'idle'
    if (isLogPath(entry.path) || open.get(location) === 'appends') return 'logs'
    const isText = readHead(location, HEAD_BYTES)?.includes('\0') === false
    return isText && readCheckpointForm(location) !== 'cut' ? 'logs' : 'parts'
  })
}
