/**
 * Takes the results out of a copy when its command has ended, so that nothing can change them until their submitter has them. A collection
 * that has failed at any step can be repeated.
 */

import { lstatSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { CodedError, isAtOrBelow, isDataCacheName, LIMITS, NAMED_MAX } from '../../../../base/index.ts'
import {
  ancestorFoldersOf,
  type Entry,
  hasResultsInPlace,
  isFile,
  isOfAllAttempts,
  mustCollect,
  REPLACED_DATA_FOLDER,
  STATE_FOLDER_NAME,
  setupFileOf,
  splitOtherFiles,
} from '../../core/index.ts'
import { isBlank } from '../damage.ts'
import { findDatasetChanges } from '../datasets/installed-datasets.ts'
import { listFolderIfExists, readTopMode, setOwnMtime, statIfExists } from '../disk.ts'
import type { CheckpointsAtEnd, PathLeftOnWorker, StoredFileTree } from '../tree-manifests.ts'
import { sizeOf, type TreeSize } from '../walk.ts'
import { collectResults, countEmptyFolders, listLostProperties, sendReplacedFile } from './changes.ts'
import type { CommandEnd } from './checkpoint-watcher.ts'
import { bundleCommits, forgetRefs } from './commits.ts'
import type { CopyBaselines } from './copy-baselines.ts'
import type { FolderCopyIndex } from './copy-index.ts'
import { readKeptPaths, writeKeptPaths } from './fill.ts'
import { type FolderCopies, type FolderCopy, folderIdOf } from './folder-copies.ts'
import type { HeldResults } from './held-results.ts'
import { trimLostAppends } from './lost-appends.ts'
import type { RecentResults } from './recent-results.ts'
import { recordRememberedPaths } from './remembered-paths.ts'
import { discardInterruptedSetup, interruptSetupWithResults, recordWhatSetupMade } from './setup-record.ts'

export interface CollectRequest extends CommandEnd {
  readonly execution: string
  readonly keptMs?: number | undefined
  /** The folder's path at its user. With it, the results are searched for the paths of the folder. */
  readonly origin?: string | undefined
  /** Only a setup has run, ahead of its task. Nobody takes its results. */
  readonly isEarlySetup?: boolean | undefined
}

/** The files and links that a command created or changed. */
type CollectedResults = TreeSize &
  Pick<StoredFileTree, 'commits' | 'stays'> & {
    /** Up to 100 paths that the command deleted. */
    readonly deleted: readonly string[]
    /** The number of new empty folders. */
    readonly folders?: number | undefined
    /** The command has checkpoints, and results outside their folder. `large` ones do not all move with them. */
    readonly others?: 'small' | 'large'
  }

type Results = Omit<StoredFileTree, 'manifest'>

export class ResultCollection {
  private readonly copies: FolderCopies
  private readonly baselines: CopyBaselines
  private readonly held: HeldResults
  private readonly recent: RecentResults

  constructor(copies: FolderCopies, baselines: CopyBaselines, held: HeldResults, recent: RecentResults) {
    this.copies = copies
    this.baselines = baselines
    this.held = held
    this.recent = recent
  }

  /**
   * Moves what a command has made or changed out of its copy. All its processes must have exited.
   * The members of a shared copy take turns, or each of the last two could leave the results to the other.
   * @throws CodedError `files.forgotten` if the execution has neither a copy nor results. After any other error, its copy still owes them.
   */
  collect(request: CollectRequest): Promise<CollectedResults> {
    return this.copies.inTurn(request.execution, async () =>
      summarize(await this.collectInTurn(request), request.below),
    )
  }

  /** Collects the results of all executions not listed. Those are orphans of a node that has stopped. */
  async collectAllBut(executions: readonly string[]): Promise<void> {
    const holders = this.copies.list().flatMap(({ state }) => state.holders)
    // The cleanup must go on, also on a full disk. A submitter that asks for the results gets the error.
    for (const execution of holders.filter((one) => !executions.includes(one) && !isOfAllAttempts(one)))
      await this.collect({ execution, isInterrupted: true }).catch(() => undefined)
  }

  private async collectInTurn(request: CollectRequest): Promise<Results> {
    const { execution, keptMs = LIMITS.resultsKeptMs, isInterrupted, below } = request
    const server = this.copies.ofServer(execution)
    if (server !== undefined) return this.leaveServerCopy(server, execution)
    const earlier = this.held.find(execution)
    if (earlier !== undefined && !this.copies.findOrRuleOut(({ holders }) => holders.includes(execution)))
      return earlier
    const copy = this.copies.get(execution)
    if (!mustCollect(copy.state)) return this.leaveWithoutResults(copy, execution)
    if (statIfExists(copy.folder) === undefined) {
      this.copies.delete(copy, { resultsOf: execution })
      throw new CodedError('files.forgotten', { id: execution })
    }
    // A manifest that calls checkpoints complete must not reach the disk before them.
    if (below !== undefined) await this.baselines.syncChanges(copy)
    copy.apply({ type: 'end', execution, atMs: copy.touch() })
    // An empty manifest may be from a try at which other members still held the copy.
    const held = earlier === undefined || isEmpty(earlier) ? await this.hold(copy, request) : earlier
    if (keptMs !== LIMITS.resultsKeptMs) this.held.markCancelled(execution)
    if (!isEmpty(held)) await this.held.sync(execution, held)
    // Such a copy could not be filled again.
    if (held.stays?.some(isForeign)) {
      this.baselines.dropIndex(copy)
      this.copies.delete(copy, { resultsOf: execution })
      return held
    }
    if (isInterrupted) {
      await this.baselines.indexOf(copy).barrier.sync()
      // Breaks the seal: a write of the command may have reached the disk without the new stamps of its file.
      setOwnMtime(copy.record, Date.now())
      this.baselines.dropIndex(copy)
    } else this.recent.add(folderIdOf(copy), held)
    copy.apply({ type: 'collected', execution })
    // Nobody waits for this: after a power cut before it, the next collection finds the manifest.
    copy.syncState().catch(() => undefined)
    forgetRefs(copy, execution)
    return held
  }

  /** The copy was not filled yet, or its results stay there for the last member. */
  private async leaveWithoutResults(copy: FolderCopy, execution: string): Promise<Results> {
    const bundled = await bundleCommits(copy, execution)
    if (hasResultsInPlace(copy.state) && statIfExists(copy.folder)) await this.baselines.syncChanges(copy)
    const held = this.held.keep(execution, { ...this.nothingOf(execution), ...bundled })
    copy.apply({ type: 'end', execution, atMs: Date.now() })
    // Otherwise a power cut could leave the results to a member that has already reported none.
    await copy.syncState()
    forgetRefs(copy, execution)
    return held
  }

  /** Lists the data of a server, which stays where it is. */
  private async leaveServerCopy(copy: FolderCopy, execution: string): Promise<Results> {
    this.baselines.discardLatestSetup(copy)
    const bundled = await bundleCommits(copy, execution)
    if (copy.state.phase !== 'free') copy.apply({ type: 'end', execution, atMs: copy.touch() })
    forgetRefs(copy, execution)
    return { folder: copy.folder, ...this.baselines.listChanges(copy), ...bundled }
  }

  private nothingOf(execution: string): Results {
    return { folder: this.held.treeFolderOf(execution), entries: [], deleted: [] }
  }

  private async hold(copy: FolderCopy, request: CollectRequest): Promise<StoredFileTree> {
    const { execution, isInterrupted, isEarlySetup, origin } = request
    const folder = this.held.treeFolderOf(execution)
    const { commits, stays: unbundled = [] } = await bundleCommits(copy, execution)
    if (isOfAllAttempts(execution)) this.baselines.discardLatestSetup(copy)
    const {
      added: addedToDatasets,
      isShared,
      stays: inDatasets,
    } = await findDatasetChanges(
      copy,
      execution,
      (path) => !isEarlySetup && sendReplacedFile(copy.folder, path, folder),
    )
    const { before: uploaded, about } = this.baselines.read(copy, this.baselines.indexOf(copy).focus())
    const before = {
      ...uploaded,
      addedToDatasets,
      isShared,
      needsWritePermission: this.baselines.buildPermissionTest(copy),
    }
    if (isEarlySetup) interruptSetupWithResults(copy, before)
    if (discardInterruptedSetup(copy, before)) return this.held.keep(execution, this.nothingOf(execution))
    const { ctimeMs, mtimeMs } = lstatSync(copy.folder)
    const hasChmod = ctimeMs !== mtimeMs && ctimeMs > (before.beganMs ?? ctimeMs)
    const topMode = readTopMode(copy.folder)
    const isUnsynced = isInterrupted === true && !this.baselines.indexOf(copy).isTrusted
    const collected = collectResults(copy.folder, before.placed, folder, { ...before, isUnsynced })
    const { stays, folderTimes } = collected
    // The files of a renamed folder look untouched, so they must not be deleted under their old names.
    const deleted = isUnsynced ? [] : collected.deleted
    const found = this.baselines.withKnownModes(copy, collected.entries)
    const entries = isInterrupted ? trimLostAppends(folder, found, before) : found
    const hasTopMode = !this.baselines.ignoresModes && (hasChmod || entries.length + deleted.length > 0)
    const left = stays.filter(({ because }) => because === 'leads_out' || because === 'too_deep')
    const { keep, kept } = readKeptPaths(copy)
    if (left.length > 0) writeKeptPaths(copy, { keep, kept: [...kept, ...left.map(({ path }) => path)] })
    recordWhatSetupMade(copy, entries, this.baselines.indexOf(copy), before.beganMs)
    this.held.setCopyId(execution, copy.id)
    const damaged = isInterrupted ? listBlankFiles(folder, entries, this.baselines.indexOf(copy)) : []
    const checkpoints = this.baselines
      .checkpointsOf(copy)
      .judgeEnd(request, { folder, entries, deleted: collected.deleted }, before, damaged)
    const retained = new Set([
      ...(checkpoints?.retained ?? []),
      ...ancestorFoldersOf(checkpoints?.retained ?? []),
    ])
    const caches = new Set(addedToDatasets.filter(isDataCacheName))
    const searched = entries.filter(
      ({ path }) => !caches.has(path) && !isAtOrBelow(path, REPLACED_DATA_FOLDER),
    )
    const named = [
      ...listDoubtedCheckpoints(entries, checkpoints),
      ...writtenBeside(copy, before.beganMs),
      ...unbundled,
      ...inDatasets,
      ...(origin ? recordRememberedPaths(this.copies, copy, { folder, entries: searched }, origin) : []),
      ...stays,
      ...listLostProperties(folder, entries),
    ]
      .sort((one, other) => Number(isForeign(other)) - Number(isForeign(one)))
      .slice(0, LIMITS.placedNamesMax)
      .map((one) => ({ ...one, path: one.path.slice(0, LIMITS.fileNameBytesMax) }))
    return this.held.keep(execution, {
      folder,
      entries,
      deleted: deleted.filter((path) => !retained.has(path)),
      about: { ...about, folderTimes, ...(hasTopMode && { topMode }) },
      ...(checkpoints && { checkpoints }),
      stays: named,
      ...(commits && { commits }),
      damaged,
    })
  }
}

const isForeign = ({ because }: PathLeftOnWorker): boolean => because === 'foreign'

const isEmpty = ({ entries, deleted, about, checkpoints }: Results): boolean =>
  entries.length + deleted.length + (checkpoints?.retained.length ?? 0) === 0 && about?.topMode === undefined

function summarize(
  { entries, deleted, stays = [], about, commits, checkpoints }: Results,
  below?: string,
): CollectedResults {
  const { moving = [], tooLarge = [] } = below === undefined ? {} : splitOtherFiles(entries, below)
  const hasOnlyTopMode = about?.topMode !== undefined && entries.length + deleted.length === 0
  const folders = hasOnlyTopMode ? 1 : countEmptyFolders(entries)
  return {
    files: entries.filter(({ kind }) => kind !== 'folder').length + (checkpoints?.retained.length ?? 0),
    bytes: sizeOf(entries).bytes,
    deleted: deleted.slice(0, LIMITS.deletedNamesMax),
    ...(folders > 0 && { folders }),
    ...(commits && { commits }),
    ...(stays.length > 0 && { stays }),
    ...(moving.length + tooLarge.length > 0 && { others: tooLarge.length > 0 ? 'large' : 'small' }),
  }
}

/** The files of an interrupted command of which only the name or the size has reached the disk. */
function listBlankFiles(folder: string, entries: readonly Entry[], record: FolderCopyIndex): string[] {
  const wasFilled = (path: string): boolean =>
    record.hash === undefined || Boolean(record.find(path)?.local.size)
  return entries
    .filter(isFile)
    .flatMap(({ path, size }) => ((size === 0 ? wasFilled(path) : isBlank(`${folder}/${path}`)) ? path : []))
}

function listDoubtedCheckpoints(entries: readonly Entry[], verdict?: CheckpointsAtEnd): PathLeftOnWorker[] {
  const incomplete = new Set(verdict?.incomplete)
  const files = entries.flatMap((entry) => (isFile(entry) && incomplete.has(entry.path) ? entry.path : []))
  const name = (because: PathLeftOnWorker['because'], paths: readonly string[] = []): PathLeftOnWorker[] =>
    paths.slice(0, NAMED_MAX).map((path) => ({ path, because }))
  return [...name('incomplete', files), ...name('unproven', verdict?.unproven)]
}

/** Finds the paths that a command has written beside its folder, such as `../results`. */
function writtenBeside({ folder }: FolderCopy, beganMs = 0): PathLeftOnWorker[] {
  const own = [basename(folder), STATE_FOLDER_NAME, basename(setupFileOf(folder))]
  return listFolderIfExists(dirname(folder))
    .filter((name) => !own.includes(name))
    .filter((name) => (statIfExists(join(dirname(folder), name))?.ctimeMs ?? 0) >= beganMs)
    .map((name) => ({ path: `../${name}`, because: 'outside' }))
}
