/** Lists what a command has written beside its checkpoints, as far as another worker could go on with it (ADR 0153). */
import { KiB, LIMITS } from '../../../../base/index.ts'
import { filesOpenForWriting, type WriteModeByPath } from '../../../../os/index.ts'
import {
  type Entry,
  type FileEntry,
  filterEntries,
  groupOf,
  isFile,
  isLogPath,
  pathsOf,
  SQLITE_HEADER,
  splitOtherFiles,
} from '../../core/index.ts'
import { statIfExists } from '../disk.ts'
import { ServedTree } from '../transfer/served-tree.ts'
import type { ChangedFiles } from '../tree-manifests.ts'
import { readCheckpointForm, readHead } from './checkpoint-forms.ts'

/** A file that was written more recently may be written again before it is sent. */
const IDLE_MS_MIN = 2000
/** A log that has rested for this long travels with the checkpoints. */
const RESTED_MS = 60_000
/** A file without a NUL byte in so many counts as text. */
const HEAD_BYTES = 8 * KiB

/** @param unusable files that are known to be torn. Those that a running command is writing are withheld too, unless they are logs. */
export function buildOtherFilesTree(
  { folder, entries, deleted, about }: ChangedFiles,
  below: string,
  { isRunning, unusable }: { readonly isRunning: boolean; readonly unusable: readonly string[] },
): ServedTree {
  const writes = isRunning ? new Writes(folder) : undefined
  const inside = entries.filter(isFile).filter(({ path }) => path.startsWith(`${below}/`))
  const { moving, tooLarge } = splitOtherFiles(entries, below, writes?.listLogs(inside))
  const { log = [], part = [] } = Object.groupBy(moving.filter(isFile), (one) => writes?.judge(one) ?? 'idle')
  const torn = new Set([...pathsOf(part), ...unusable].map((path) => groupOf({ path })))
  const [sent, growing] = [new Set(moving.filter((entry) => !torn.has(groupOf(entry)))), new Set(log)]
  return new ServedTree({
    folder,
    within: folder,
    entries: filterEntries(entries, (entry) => sent.has(entry)),
    deleted: deleted.filter((path) => !path.startsWith(`${below}/`) && path !== below),
    about: {
      basis: about?.basis,
      unseen: about?.unseen,
      withheld: pathsOf([...moving.filter((entry) => !sent.has(entry)), ...tooLarge]),
    },
    tolerates: (entry) => (growing.has(entry) ? 'changes' : undefined),
  })
}

/** The files that a running command is writing. */
class Writes {
  private readonly folder: string
  private readonly open: WriteModeByPath
  private readonly nowMs = Date.now()

  constructor(folder: string) {
    this.folder = folder
    this.open = filesOpenForWriting(folder)
  }

  /** A `log` is useful however far it is written, and a `part` is not. */
  judge(entry: FileEntry): 'log' | 'part' | 'idle' {
    const isRecent = this.ageOf(entry) < IDLE_MS_MIN
    if (!isRecent && !this.modeOf(entry) && !isLogPath(entry.path)) return 'idle'
    // A database stays open, and is whole between two transactions.
    if (readHead(`${this.folder}/${groupOf(entry)}`, SQLITE_HEADER.length) === SQLITE_HEADER)
      return isRecent ? 'part' : 'idle'
    return this.isLog(entry) || this.isText(entry) ? 'log' : 'part'
  }

  /** The logs among the checkpoints that still change, and texts that have stayed open throughout a save. */
  listLogs(files: readonly FileEntry[]): Set<Entry> {
    const savedMs = files
      .filter((one) => !this.modeOf(one) && this.ageOf(one) >= LIMITS.checkpointSettledMs)
      .reduce((newest, { mtimeMs }) => Math.max(newest, mtimeMs), 0)
    const isKeptOpen = (one: FileEntry): boolean =>
      this.modeOf(one) === 'writes' &&
      (statIfExists(`${this.folder}/${one.path}`)?.birthtimeMs || savedMs) < savedMs &&
      this.isText(one)
    const logs = files.filter((one) => (this.isLog(one) ? this.ageOf(one) < RESTED_MS : isKeptOpen(one)))
    const groups = new Set(logs.map(groupOf))
    return new Set(files.filter((one) => groups.has(groupOf(one))))
  }

  private ageOf({ mtimeMs }: FileEntry): number {
    return Math.abs(this.nowMs - mtimeMs)
  }

  private modeOf({ path }: FileEntry): 'writes' | 'appends' | undefined {
    return this.open.get(`${this.folder}/${path}`)
  }

  private isLog(entry: FileEntry): boolean {
    return isLogPath(entry.path) || this.modeOf(entry) === 'appends'
  }

  private isText({ path }: FileEntry): boolean {
    const location = `${this.folder}/${path}`
    return readHead(location, HEAD_BYTES)?.includes('\0') === false && readCheckpointForm(location) !== 'cut'
  }
}
