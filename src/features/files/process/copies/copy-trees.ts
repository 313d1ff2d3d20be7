/** The trees that a worker serves of an execution: from its copy while it runs, and from its results afterwards. */

import { join } from 'node:path'
import { CodedError, isAtOrBelow } from '../../../../base/index.ts'
import {
  type Entry,
  filterEntries,
  hasResultsInPlace,
  indexByPath,
  inWalkOrder,
  isFile,
  withAncestors,
} from '../../core/index.ts'
import { listAddedSoFar, locateLeftFile } from '../datasets/installed-datasets.ts'
import { statIfExists } from '../disk.ts'
import { RUNNING_SAVE } from '../protocol.ts'
import { buildCheckpointTree } from '../store/checkpoints.ts'
import { ServedTree, type Tolerance } from '../transfer/served-tree.ts'
import { walk } from '../walk.ts'
import { findCopyChanges } from './changes.ts'
import type { CheckpointsSoFar } from './checkpoint-watcher.ts'
import type { CopyBaselines } from './copy-baselines.ts'
import type { FolderCopies, FolderCopy } from './folder-copies.ts'
import {
  findDamagedResults,
  type HeldResults,
  readCheckpointVerdict,
  setIncompleteAside,
} from './held-results.ts'
import { buildOtherFilesTree } from './other-files-tree.ts'
import { readServerState, recordDownloadedVersions } from './server-copy.ts'

/** The files and links that a running execution has created or changed at or below some paths. */
type LiveScope = {
  readonly execution: string
  readonly below: readonly string[]
}

/** `only` some of those. The receiver has earlier versions of the `deleted` ones. */
export interface LiveSelection extends LiveScope {
  readonly only: readonly string[]
  readonly deleted: readonly string[]
}

type MadeFile = {
  readonly path: string
  readonly size: number
  readonly mtimeMs: number
  /** These two are about the files of `--checkpoint`. */
  readonly isPartOfSave: boolean
  readonly isIncomplete: boolean
}

type PathOfExecution = { readonly folderId: string; readonly execution: string; readonly path: string }

export class CopyTrees {
  private readonly copies: FolderCopies
  private readonly baselines: CopyBaselines
  private readonly held: HeldResults

  constructor(copies: FolderCopies, baselines: CopyBaselines, held: HeldResults) {
    this.copies = copies
    this.baselines = baselines
    this.held = held
  }

  /** Returns the stored results of a finished execution, ready to serve. @throws CodedError `files.forgotten`, `files.uncollected` */
  heldTree(execution: string): ServedTree {
    const server = this.copies.ofServer(execution)
    if (server !== undefined) return this.serverTree(server, true)
    if (this.copies.of(execution) !== undefined) throw uncollected()
    if (this.held.find(execution) === undefined) {
      const copy = this.copies.findOrRuleOut(({ last, holders }) => [last, ...holders].includes(execution))
      if (copy?.state.holders.length) throw uncollected()
      this.held.rebuild(execution, copy ? this.baselines.read(copy).about : { folderTimes: [] })
    }
    return this.held.serve(execution)
  }

  /** Returns the files that an execution has created or changed so far. It writes nothing, so it also serves results that cannot be collected. @throws CodedError `files.forgotten` */
  madeTree(execution: string): ServedTree {
    const server = this.copies.ofServer(execution)
    if (server !== undefined) return this.serverTree(server, false)
    const copy = this.copies.get(execution)
    const { folder, state } = copy
    if (state.phase === 'filling') throw new CodedError('files.forgotten', { id: execution })
    const { before, about } = this.baselines.read(copy)
    const held = this.held.treeFolderOf(execution)
    const moved = indexByPath(statIfExists(held) ? walk(held) : [])
    const found = findCopyChanges(
      folder,
      { ...before, addedToDatasets: listAddedSoFar(copy) },
      { isStrict: state.phase === 'collecting' },
    ).entries
    const all = inWalkOrder([...indexByPath([...found, ...moved.values()]).values()])
    const entries = this.baselines.withKnownModes(copy, all)
    const checkpoints =
      state.phase === 'in_use' ? this.baselines.checkpointsOf(copy).judgeSoFar(before) : undefined
    const tree = setIncompleteAside({ folder, entries, about, ...(checkpoints && { checkpoints }) })
    return new ServedTree({
      ...tree,
      folder,
      within: folder,
      tolerates: tolerateExcept(checkpoints),
      locate: (entry) => (moved.has(entry.path) ? `${held}/${entry.path}` : tree.locate(entry)),
    })
  }

  listMade(scope: LiveScope): MadeFile[] {
    const { entries, checkpoints } = this.findLive(scope)
    const incomplete = new Set(checkpoints?.incomplete)
    return entries.map(({ path, mtimeMs = 0, ...entry }) => ({
      path,
      size: 'size' in entry ? entry.size : 0,
      mtimeMs,
      isPartOfSave: checkpoints?.parts.has(path) === true,
      isIncomplete: incomplete.has(path),
    }))
  }

  private findLive({ execution, below: paths }: LiveScope): {
    entries: Exclude<Entry, { kind: 'folder' }>[]
    checkpoints: CheckpointsSoFar | undefined
  } {
    const copy = this.getIntact(execution)
    const { before } = this.baselines.read(copy)
    const made = paths.flatMap((below) => findCopyChanges(copy.folder, before, { below }).entries)
    const all = [...indexByPath(this.baselines.withKnownModes(copy, made)).values()]
    const watcher = this.baselines.checkpointsOf(copy)
    return {
      entries: all.filter((one) => one.kind !== 'folder'),
      checkpoints: all.some(({ path }) => watcher.watches(path)) ? watcher.judgeSoFar(before) : undefined,
    }
  }

  /** `seen` has the uploaded versions, because a submitter forgets its snapshot when a keeper has it. */
  liveTree({ only, deleted, ...scope }: LiveSelection): ServedTree {
    const copy = this.copies.get(scope.execution)
    const [{ folder }, record, chosen] = [copy, this.baselines.indexOf(copy), new Set(only)]
    const { entries: made, checkpoints } = this.findLive(scope)
    const begun = checkpoints?.incomplete.find((path) => chosen.has(path))
    if (begun !== undefined) throw new CodedError('files.changed', { path: begun })
    const entries = withAncestors(made.filter(({ path }) => chosen.has(path)))
    const about = { basis: record.hash, seen: entries.flatMap(({ path }) => record.entryAt(path) ?? []) }
    if (copy.state.server) recordDownloadedVersions(copy, entries)
    const gone = deleted.filter((path) => record.entryAt(path) === undefined)
    return new ServedTree({
      folder,
      within: folder,
      entries,
      deleted: gone,
      about,
      tolerates: tolerateExcept(checkpoints),
    })
  }

  /** Returns an execution's complete checkpoints in the subfolder `below`. @throws CodedError `files.forgotten` */
  checkpointTree(execution: string, below: string): ServedTree {
    const held = this.copies.of(execution) ? undefined : this.held.find(execution)
    // A manifest that says nothing about the copy must not read as the deletion of all checkpoints.
    if (held !== undefined && (held.entries.length > 0 || held.about !== undefined)) {
      const entries = filterEntries(held.entries, ({ path }) => isAtOrBelow(path, below))
      const damaged = findDamagedResults({ ...held, entries })
      const { incomplete, retained } = readCheckpointVerdict(held, below)
      // The submitter keeps its own version of a damaged file too.
      const writing = [...incomplete, ...damaged]
      return buildCheckpointTree(held, below, { incomplete: writing, writing, retained }, 'ended')
    }
    const copy = this.getIntact(execution)
    const { entries, verdict, ...changes } = this.baselines.pollCheckpoints(copy, below)
    const known = this.baselines.withKnownModes(copy, [...entries])
    return buildCheckpointTree({ ...changes, entries: known }, below, verdict, RUNNING_SAVE)
  }

  /** Returns the files that an execution has written outside `below`. @throws CodedError `files.forgotten`, `files.uncollected` */
  otherFilesTree(execution: string, below: string): ServedTree {
    if (this.copies.of(execution) === undefined) {
      const held = this.held.get(execution)
      if (held.about === undefined) throw new CodedError('files.forgotten', { id: execution })
      const unusable = [...findDamagedResults(held), ...(held.checkpoints?.incomplete ?? [])]
      return buildOtherFilesTree(held, below, { isRunning: false, unusable })
    }
    const copy = this.getIntact(execution)
    const { before, about } = this.baselines.read(copy, this.baselines.indexOf(copy).focus())
    const baseline = { ...before, addedToDatasets: listAddedSoFar(copy) }
    const changes = { ...this.baselines.listChanges(copy, baseline), folder: copy.folder, about }
    const isOneFile = changes.entries.some((entry) => isFile(entry) && entry.path === below)
    const unusable = isOneFile ? this.baselines.pollCheckpoints(copy, below).verdict.incomplete : []
    return buildOtherFilesTree(changes, below, { isRunning: true, unusable })
  }

  /** Resolves a path of an execution to its location in the folder copy or the stored results. @throws CodedError `files.forgotten` */
  locate({ folderId, execution, path }: PathOfExecution): string {
    const own = this.copies.of(execution)
    if (own !== undefined) return join(own.folder, path)
    // Resolve `.` and `..` only in the folder copy: the stored results are just part of the folder, under a different name.
    const held = /^\.\.?(\/|$)/.test(path) ? undefined : this.held.find(execution)
    const copies = this.copies.list().filter(({ id }) => this.copies.isCopyOf(id, folderId))
    const last = copies.find(({ state }) => state.last === execution)
    const folders = [held, last].flatMap((one) => one?.folder ?? [])
    const found = folders.map((folder) => join(folder, path))
    const left = copies.flatMap((copy) => locateLeftFile(copy, execution, path))
    const location = [...found, ...left].find((one) => statIfExists(one) !== undefined) ?? found.at(-1)
    if (location === undefined) throw new CodedError('files.forgotten', { id: execution })
    return location
  }

  private serverTree(copy: FolderCopy, hasEnded: boolean): ServedTree {
    const [{ folder }, { entries, deleted }, { about }] = [
      copy,
      this.baselines.listChanges(copy),
      this.baselines.read(copy),
    ]
    recordDownloadedVersions(copy, entries)
    const unseen = [...(about.unseen ?? []), ...readServerState(copy).refused]
    const tree = { folder, within: folder, entries, deleted: hasEnded ? deleted : [] }
    return new ServedTree({ ...tree, about: { ...about, unseen }, tolerates: 'changes' })
  }

  /** @throws CodedError `files.forgotten`, `files.uncollected` */
  private getIntact(execution: string): FolderCopy {
    const copy = this.copies.get(execution)
    if (hasResultsInPlace(copy.state)) return copy
    throw copy.state.phase === 'filling'
      ? new CodedError('files.forgotten', { id: execution })
      : uncollected()
  }
}

/** A running command may change any file while it is sent, but a part of a save would arrive torn. */
const tolerateExcept =
  (checkpoints: CheckpointsSoFar | undefined) =>
  ({ path }: Entry): Tolerance =>
    checkpoints?.parts.has(path) ? checkpoints.parts.get(path) : 'changes'

const uncollected = (): CodedError =>
  new CodedError('files.uncollected', { reason: 'they are still in the copy of the folder' })
