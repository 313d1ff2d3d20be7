/** Gathers the facts about the checkpoint folder of a copy, asks `judgeCheckpoints`, and keeps what the polls have seen on disk. */

import { rmSync } from 'node:fs'
import { posix } from 'node:path'
import { z } from 'zod'
import { decode, encode, isAtOrBelow, LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { bootId, filesOpenForWriting, replaceFileSync, type WriteModeByPath } from '../../../../os/index.ts'
import {
  ancestorFoldersOf,
  type CheckpointFile,
  type CheckpointForm,
  type CheckpointHistory,
  type CheckpointMoment,
  type CheckpointVerdict,
  checkpointHistorySchema,
  type Entry,
  type FileEntry,
  indexByPath,
  isFile,
  isLogPath,
  isSameVersion,
  judgeCheckpoints,
  METADATA_RATIO,
  parentOf,
  pathsOf,
} from '../../core/index.ts'
import { decodeFileIfValid, statIfExists } from '../disk.ts'
import type { ServedTree, Tolerance } from '../transfer/served-tree.ts'
import type { CheckpointsAtEnd } from '../tree-manifests.ts'
import { type CopyBaseline, findCopyChanges } from './changes.ts'
import { hasBlankBlock, readCheckpointForm } from './checkpoint-forms.ts'
import type { FolderCopy } from './folder-copies.ts'

/** The folder of `--checkpoint`. */
export interface CheckpointFolder {
  readonly below: string
  /** Other members of an array write into the same folder. */
  readonly isMember: boolean
}

export interface CommandEnd {
  /** The folder of `--checkpoint`. */
  readonly below?: string | undefined
  /** The command has exited with code 0, and nothing had asked it to end. */
  readonly hasSucceeded?: boolean | undefined
  /** The command has exited instead of being killed. */
  readonly hasExited?: boolean | undefined
  /** The command has ended as after an exception, which may have left a save half done. */
  readonly hasRaised?: boolean | undefined
  /** When the command was asked to end, if it then needed no KILL. */
  readonly signalUnixMs?: number | undefined
  /** The files that the command was writing when it was asked to end, if that is known. */
  readonly openAtSignal?: readonly { readonly path: string; readonly isRandomAccess: boolean }[] | undefined
  /** The node has not seen the command end, so the machine may have lost its power. */
  readonly isInterrupted?: boolean | undefined
}

const recordSchema = z.object({
  below: z.string(),
  isMember: z.boolean(),
  /** The boot of the machine in which the command began. */
  boot: z.string().optional(),
  /** Without the uploaded files that the command has not touched. */
  histories: z.array(z.tuple([z.string(), checkpointHistorySchema])),
})
type WatchRecord = z.infer<typeof recordSchema>
type PathHistory = [string, CheckpointHistory]

/** The changes of a copy, with paths relative to its folder. */
interface Changes {
  readonly folder: string
  readonly entries: readonly Entry[]
  readonly deleted: readonly string[]
}

export interface CheckpointsSoFar extends CheckpointsAtEnd {
  /** The parts of saves, which must not change while they are sent. Logs and metadata may. */
  readonly parts: ReadonlyMap<string, Tolerance>
}

export class CheckpointWatcher {
  /** The checkpoints that the submitter has sent for the next command, with paths relative to their folder. */
  restored: readonly Entry[] = []
  private readonly copy: FolderCopy
  private record: WatchRecord | undefined
  private written: Uint8Array = new Uint8Array()

  constructor(copy: FolderCopy) {
    this.copy = copy
    this.record = decodeFileIfValid(this.file, (bytes) =>
      decode(recordSchema, bytes, 'record of checkpoints'),
    )
  }

  private get file(): string {
    return this.copy.stateFile('checkpoints')
  }

  watches(path: string): boolean {
    return this.record !== undefined && isAtOrBelow(path, this.record.below)
  }

  /** Call this before a command starts. The checkpoints that it finds are complete. */
  begin(checkpoints: CheckpointFolder | undefined, readBaseline: () => CopyBaseline): void {
    const fromSubmitter = indexByPath(this.restored)
    this.restored = []
    this.record = undefined
    if (checkpoints === undefined) return rmSync(this.file, { force: true })
    const { below } = checkpoints
    const before = readBaseline()
    const found = findCopyChanges(this.copy.folder, before, { below }).entries
    const histories = found.filter(isFile).map(({ path, size, mtimeMs, ino }): PathHistory => {
      const complete = { size, mtimeMs, ino }
      const sent = fromSubmitter.get(path.slice(below.length + 1))
      // A folder of checkpoints may also have what the last attempt left on this machine.
      if (path === below || (isFile(sent) && isSameVersion(sent, complete)))
        return [path, { complete, stored: 'this' }]
      return [path, { complete, ...((sent || before.placed.has(path)) && { stored: 'earlier' }) }]
    })
    this.record = { ...checkpoints, boot: tryOrUndefined(bootId), histories }
    this.written = encode(this.record)
    replaceFileSync(this.file, this.written)
  }

  /**
   * Judges the checkpoints of a running command.
   * @param isObserved whether a version has stayed unchanged between two polls, and is on disk.
   */
  poll(
    below: string,
    before: CopyBaseline,
    isObserved: (entry: FileEntry) => boolean,
  ): Changes & { readonly verdict: CheckpointVerdict } {
    const changes = this.listChanges(below, before)
    const { folder, entries } = changes
    const nowMs = Date.now()
    let open: WriteModeByPath | undefined
    const files = entries.filter(isFile).map((entry): CheckpointFile => {
      const file = describeFile(folder, entry)
      open ??= filesOpenForWriting(folder)
      const now = {
        idleMs: isObserved(entry) ? nowMs - entry.mtimeMs : 0,
        ageMs: nowMs - (file.bornMs ?? nowMs),
        open: open.get(`${folder}/${entry.path}`),
      }
      return { ...file, now }
    })
    const verdict = this.judge('running', below, files, changes, before)
    const present = new Set(pathsOf(entries.filter(isFile)))
    const histories = [...verdict.histories].filter(([path]) => present.has(path) || !before.placed.has(path))
    this.save({ isMember: false, ...this.record, below, histories })
    return { ...changes, verdict }
  }

  /** Records that the submitter has stored `tree`, whose paths are relative to `below`. Nothing else makes a version count as stored. */
  acknowledge(below: string, { entries, about }: Pick<ServedTree, 'entries' | 'about'>): void {
    if (this.record?.below !== below) return
    const arrived = indexByPath(entries)
    const withheld = new Set(about.withheld)
    const histories = this.record.histories.map(([path, history]): PathHistory => {
      const inside = path.slice(below.length + 1)
      const entry = arrived.get(inside)
      if (isFile(entry)) {
        const isThis = entry.size === history.complete?.size && entry.mtimeMs === history.complete.mtimeMs
        return [path, { ...history, stored: isThis ? 'this' : 'earlier' }]
      }
      const isDeleted = !withheld.has(inside) && statIfExists(`${this.copy.folder}/${path}`) === undefined
      return [path, isDeleted ? { ...history, stored: undefined } : history]
    })
    this.save({ ...this.record, histories })
  }

  /** Judges the results of an ended command. It writes nothing, so a collection can be repeated. */
  judgeEnd(
    end: CommandEnd,
    results: Changes,
    before: CopyBaseline,
    damaged: readonly string[],
  ): CheckpointsAtEnd | undefined {
    const { below = this.record?.below, signalUnixMs, openAtSignal } = end
    if (below === undefined) return undefined
    const isDamaged = new Set(damaged)
    const entries = results.entries.filter(({ path }) => isAtOrBelow(path, below))
    // The exit code does not show a handler of the signal if a shell around the program has died of it.
    const hasHandled = entries
      .filter(isFile)
      .some(({ path, mtimeMs }) => mtimeMs > (signalUnixMs ?? mtimeMs) && !isLogPath(path))
    const unclean = end.hasExited || hasHandled ? 'exited' : 'killed'
    const failure = hasHandled && !end.hasRaised && openAtSignal ? 'handled' : unclean
    const isSameBoot = this.record?.boot !== undefined && this.record.boot === tryOrUndefined(bootId)
    const interruption = isSameBoot ? 'killed' : 'lost'
    const moment = end.isInterrupted ? interruption : end.hasSucceeded ? 'succeeded' : failure
    const files = entries.filter(isFile).map((entry): CheckpointFile => {
      // A container knows the copy by another path.
      const open = openAtSignal?.find(({ path }) => path.endsWith(`/${entry.path}`))
      const isBeforeSignal = entry.mtimeMs <= (signalUnixMs ?? 0)
      const isClosed = openAtSignal && (moment === 'handled' || isBeforeSignal)
      const file = describeFile(results.folder, entry, open?.isRandomAccess)
      return {
        ...file,
        isBeforeSignal,
        ...((open || isClosed) && { wasOpen: open !== undefined }),
        ...(isDamaged.has(entry.path) && { form: () => 'cut' }),
      }
    })
    return this.judgeResults(moment, below, files, { ...results, entries }, before)
  }

  /** Judges a running command as if it were killed now, for a download into the user's folder. It records nothing. */
  judgeSoFar(before: CopyBaseline): CheckpointsSoFar | undefined {
    if (this.record === undefined) return undefined
    const changes = this.listChanges(this.record.below, before)
    const { folder, entries } = changes
    const open = entries.some(isFile) ? filesOpenForWriting(folder) : undefined
    const modeOf = (path: string): string | undefined => open?.get(`${folder}/${path}`)
    const files = entries.filter(isFile).map((entry): CheckpointFile => {
      const wasOpen = modeOf(entry.path) === 'writes'
      return { ...describeFile(folder, entry, wasOpen), wasOpen }
    })
    const largest = files.reduce((bytes, { size }) => Math.max(bytes, size), 0)
    const isPart = ({ path, size }: CheckpointFile): boolean =>
      modeOf(path) === undefined && !isLogPath(path) && size * METADATA_RATIO > largest
    // A small file in no known format may be a log that the command opens for each line.
    const toleranceOf = ({ size, form }: CheckpointFile): Tolerance =>
      size <= LIMITS.liveSmallBytesMax && form() === undefined ? 'growth' : undefined
    return {
      ...this.judgeResults('killed', this.record.below, files, changes, before),
      parts: new Map(files.filter(isPart).map((file) => [file.path, toleranceOf(file)])),
    }
  }

  private listChanges(below: string, before: CopyBaseline): Changes {
    const { folder } = this.copy
    const { entries, gone } = findCopyChanges(folder, before, { below })
    for (const { path } of entries) gone.delete(path)
    return { folder, entries, deleted: [...gone] }
  }

  private judgeResults(
    moment: CheckpointMoment,
    below: string,
    files: readonly CheckpointFile[],
    results: Changes,
    before: CopyBaseline,
  ): CheckpointsAtEnd {
    const { incomplete, unproven, retained } = this.judge(moment, below, files, results, before)
    const dangling =
      moment === 'succeeded' ? [] : listDangling(results.entries, new Set(incomplete), before, below)
    return { incomplete: [...incomplete, ...dangling], unproven, retained }
  }

  private judge(
    moment: CheckpointMoment,
    below: string,
    files: readonly CheckpointFile[],
    { deleted }: Changes,
    { placed }: CopyBaseline,
  ): CheckpointVerdict {
    const isForeign = this.record?.isMember === true
    const uploaded = [...placed].flatMap(([path, { size, mtimeMs, ino }]): PathHistory[] =>
      isAtOrBelow(path, below)
        ? [[path, { complete: { size, mtimeMs, ino }, stored: 'this', isForeign }]]
        : [],
    )
    const histories = new Map([...uploaded, ...(this.record?.below === below ? this.record.histories : [])])
    const [present, isDeleted] = [new Set(files.map(({ path }) => path)), new Set(deleted)]
    const isGone = (path: string): boolean => (placed.has(path) ? isDeleted.has(path) : !present.has(path))
    const gone = new Set([...histories.keys()].filter(isGone))
    return judgeCheckpoints({ moment, below, files, histories, gone })
  }

  private save(record: WatchRecord): void {
    this.record = record
    const bytes = encode(record)
    if (Buffer.compare(bytes, this.written) === 0) return
    // Checkpoints must also leave a full disk. With an older record, the rule only trusts fewer versions.
    tryOrUndefined(() => {
      replaceFileSync(this.file, bytes)
      this.written = bytes
    })
  }
}

/** The new folders without a complete file, and the links to what is left out. A program would take either for its newest checkpoint. */
function listDangling(
  entries: readonly Entry[],
  incomplete: ReadonlySet<string>,
  { folders }: CopyBaseline,
  below: string,
): string[] {
  const complete = entries.filter((entry) => entry.kind !== 'folder' && !incomplete.has(entry.path))
  const needed = new Set([below, ...(folders ?? []), ...ancestorFoldersOf(pathsOf(complete))])
  const empty = new Set(pathsOf(entries.filter(({ kind, path }) => kind === 'folder' && !needed.has(path))))
  const links = complete.filter((entry) => {
    const target = entry.kind === 'link' ? posix.join(parentOf(entry.path), entry.target, '.') : ''
    return incomplete.has(target) || empty.has(target)
  })
  return [...empty, ...pathsOf(links)]
}

/** @param isRandomAccess the file may have had its length before its data, so that length proves nothing. */
function describeFile(folder: string, entry: FileEntry, isRandomAccess = false): CheckpointFile {
  const location = `${folder}/${entry.path}`
  let read: { readonly form: CheckpointForm } | undefined
  const form = (): CheckpointForm => {
    read ??= { form: readCheckpointForm(location) }
    return isRandomAccess && read.form === 'whole' ? undefined : read.form
  }
  const bornMs = statIfExists(location)?.birthtimeMs || undefined
  return { ...entry, form, hasBlankBlock: () => hasBlankBlock(location), bornMs }
}
