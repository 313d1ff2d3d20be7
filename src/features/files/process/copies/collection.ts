/**
 * Takes the results out of a copy when its command has ended, so that nothing can change them until their submitter has them. A collection
 * that has failed at any step can be repeated.
 */

import { lstatSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { CodedError, LIMITS } from '../../../../base/index.ts'
import {
  type Entry,
  hasResultsInPlace,
  isAtOrBelow,
  isFile,
  isOfAllAttempts,
  mustCollect,
  STATE_FOLDER_NAME,
  setupFileOf,
} from '../../core/index.ts'
import { isBlank } from '../damage.ts'
import { listFolderIfExists, readTopMode, setOwnMtime, statIfExists } from '../disk.ts'
import type { CollectedResults, FilesOpRequest, PathLeftOnWorker } from '../operations.ts'
import { buildCheckpointTree } from '../store/checkpoints.ts'
import type { StoredFileTree } from '../tree-manifests.ts'
import { sizeOf } from '../walk.ts'
import { collectResults, countEmptyFolders, listLostProperties } from './changes.ts'
import { bundleCommits, forgetRefs } from './commits.ts'
import type { CopyBaselines } from './copy-baselines.ts'
import type { FolderCopyIndex } from './copy-index.ts'
import { readKeptPaths, writeKeptPaths } from './fill.ts'
import type { HeldResults } from './held-results.ts'
import { trimLostAppends } from './lost-appends.ts'
import type { RecentResults } from './recent-results.ts'
import { recordRememberedPaths } from './remembered-paths.ts'
import { LOG_FILE_PATTERN } from './resumed-files.ts'
import { discardInterruptedSetup, interruptSetupWithResults, recordWhatSetupMade } from './setup-record.ts'
import { folderIdOf, type Workspace, type Workspaces } from './workspaces.ts'

type Request = FilesOpRequest<'collect'>
type Results = Omit<StoredFileTree, 'manifest'>

export class ResultCollection {
  private readonly workspaces: Workspaces
  private readonly baselines: CopyBaselines
  private readonly held: HeldResults
  private readonly recent: RecentResults

  constructor(workspaces: Workspaces, baselines: CopyBaselines, held: HeldResults, recent: RecentResults) {
    this.workspaces = workspaces
    this.baselines = baselines
    this.held = held
    this.recent = recent
  }

  /**
   * The members of a shared copy take turns, or each of the last two could leave the results to the other.
   * @throws CodedError `files.forgotten` if the execution has neither a copy nor results. After any other error, its copy still owes them.
   */
  collect(request: Request): Promise<CollectedResults> {
    return this.workspaces.inTurn(request.execution, async () => summarize(await this.collectInTurn(request)))
  }

  /** Collects the results of all executions not listed. Those are orphans of a node that has stopped. */
  async collectAllBut(executions: readonly string[]): Promise<void> {
    const holders = this.workspaces.list().flatMap(({ state }) => state.holders)
    // The cleanup must go on, also on a full disk. A submitter that asks for the results gets the error.
    for (const execution of holders.filter((one) => !executions.includes(one) && !isOfAllAttempts(one)))
      await this.collect({ execution, isInterrupted: true }).catch(() => undefined)
  }

  private async collectInTurn(request: Request): Promise<Results> {
    const { execution, keptMs = LIMITS.resultsKeptMs, isInterrupted, hasCheckpoints } = request
    const server = this.workspaces.ofServer(execution)
    if (server !== undefined) return this.leaveServerCopy(server, execution)
    const earlier = this.held.find(execution)
    if (earlier !== undefined && !this.workspaces.findOrRuleOut(({ holders }) => holders.includes(execution)))
      return earlier
    const workspace = this.workspaces.get(execution)
    if (!mustCollect(workspace.state)) return this.leaveWithoutResults(workspace, execution)
    if (statIfExists(workspace.folder) === undefined) {
      this.workspaces.delete(workspace, { resultsOf: execution })
      throw new CodedError('files.forgotten', { id: execution })
    }
    // A manifest that calls checkpoints complete must not reach the disk before them.
    if (hasCheckpoints) await this.baselines.syncChanges(workspace)
    workspace.apply({ type: 'end', execution, atMs: workspace.touch() })
    // An empty manifest may be from a try at which other members still held the copy.
    const held = earlier === undefined || isEmpty(earlier) ? await this.hold(workspace, request) : earlier
    if (keptMs !== LIMITS.resultsKeptMs) this.held.keepUntil(execution, Date.now() + keptMs)
    if (!isEmpty(held)) await this.held.sync(execution, held)
    // Such a copy could not be filled again.
    if (held.stays?.some(isForeign)) {
      this.baselines.dropIndex(workspace)
      this.workspaces.delete(workspace, { resultsOf: execution })
      return held
    }
    if (isInterrupted) {
      await this.baselines.indexOf(workspace).barrier.sync()
      // Breaks the seal: a write of the command may have reached the disk without the new stamps of its file.
      setOwnMtime(workspace.record, Date.now())
      this.baselines.dropIndex(workspace)
    } else this.recent.add(folderIdOf(workspace), held)
    workspace.apply({ type: 'collected', execution })
    // Nobody waits for this: after a power cut before it, the next collection finds the manifest.
    workspace.syncState().catch(() => undefined)
    forgetRefs(workspace, execution)
    return held
  }

  /** The copy was not filled yet, or its results stay there for the last member. */
  private async leaveWithoutResults(workspace: Workspace, execution: string): Promise<Results> {
    const bundled = await bundleCommits(workspace, execution)
    if (hasResultsInPlace(workspace.state) && statIfExists(workspace.folder))
      await this.baselines.syncChanges(workspace)
    const held = this.held.keep(execution, { ...this.nothingOf(execution), ...bundled })
    workspace.apply({ type: 'end', execution, atMs: Date.now() })
    // Otherwise a power cut could leave the results to a member that has already reported none.
    await workspace.syncState()
    forgetRefs(workspace, execution)
    return held
  }

  /** Lists the data of a server, which stays where it is. */
  private async leaveServerCopy(workspace: Workspace, execution: string): Promise<Results> {
    this.baselines.discardLatestSetup(workspace)
    const bundled = await bundleCommits(workspace, execution)
    if (workspace.state.phase !== 'free') workspace.apply({ type: 'end', execution, atMs: workspace.touch() })
    forgetRefs(workspace, execution)
    return { folder: workspace.folder, ...this.baselines.listChanges(workspace), ...bundled }
  }

  private nothingOf(execution: string): Results {
    return { folder: this.held.treeFolderOf(execution), entries: [], deleted: [] }
  }

  private async hold(
    workspace: Workspace,
    { execution, hasExited, saving, isInterrupted, isEarlySetup, origin }: Request,
  ): Promise<StoredFileTree> {
    const folder = this.held.treeFolderOf(execution)
    const { commits, stays: unbundled = [] } = await bundleCommits(workspace, execution)
    if (isOfAllAttempts(execution)) this.baselines.discardLatestSetup(workspace)
    const { before, about } = this.baselines.read(workspace, this.baselines.indexOf(workspace).focus())
    if (isEarlySetup) interruptSetupWithResults(workspace, before)
    if (discardInterruptedSetup(workspace, before))
      return this.held.keep(execution, this.nothingOf(execution))
    const { ctimeMs, mtimeMs } = lstatSync(workspace.folder)
    const hasChmod = ctimeMs !== mtimeMs && ctimeMs > (before.beganMs ?? ctimeMs)
    const topMode = readTopMode(workspace.folder)
    const isUnsynced = isInterrupted === true && !this.baselines.indexOf(workspace).isTrusted
    const collected = collectResults(workspace.folder, before.placed, folder, { ...before, isUnsynced })
    const { stays, folderTimes } = collected
    // The files of a renamed folder look untouched, so they must not be deleted under their old names.
    const deleted = isUnsynced ? [] : collected.deleted
    const found = this.baselines.withKnownModes(workspace, collected.entries)
    const entries = isInterrupted ? trimLostAppends(folder, found, before) : found
    const hasTopMode = !this.baselines.ignoresModes && (hasChmod || entries.length + deleted.length > 0)
    const left = stays.filter(({ because }) => because === 'leads_out' || because === 'too_deep')
    const { keep, kept } = readKeptPaths(workspace)
    if (left.length > 0) writeKeptPaths(workspace, { keep, kept: [...kept, ...left.map(({ path }) => path)] })
    recordWhatSetupMade(workspace, entries, this.baselines.indexOf(workspace), before.beganMs)
    this.held.setPlace(execution, workspace.place)
    // The exit code does not show a save after TERM if a shell around the program has died of that signal.
    const hasSaved =
      saving !== undefined &&
      entries
        .filter(isFile)
        .some(
          ({ path, mtimeMs }) =>
            mtimeMs > saving.termUnixMs && isAtOrBelow(path, saving.below) && !LOG_FILE_PATTERN.test(path),
        )
    // The cutoff for judging checkpoints complete. A killed command may have been writing, and a power cut loses what was not synced.
    const completeUntilMs =
      hasExited || hasSaved
        ? Date.now() + LIMITS.checkpointSettledMs
        : Math.max(workspace.state.syncedMs ?? 0, saving?.termUnixMs ?? 0)
    const named = [
      ...(saving ? listRecentCheckpoints({ folder, entries }, saving.below, completeUntilMs) : []),
      ...writtenBeside(workspace, before.beganMs),
      ...unbundled,
      ...(origin ? recordRememberedPaths(this.workspaces, workspace, { folder, entries }, origin) : []),
      ...stays,
      ...listLostProperties(folder, entries),
    ]
      .sort((one, other) => Number(isForeign(other)) - Number(isForeign(one)))
      .slice(0, LIMITS.placedNamesMax)
      .map((one) => ({ ...one, path: one.path.slice(0, LIMITS.fileNameBytesMax) }))
    return this.held.keep(execution, {
      folder,
      entries,
      deleted,
      about: { ...about, folderTimes, ...(hasTopMode && { topMode }) },
      completeUntilMs,
      stays: named,
      ...(commits && { commits }),
      damaged: isInterrupted ? listBlankFiles(folder, entries, this.baselines.indexOf(workspace)) : [],
    })
  }
}

const isForeign = ({ because }: PathLeftOnWorker): boolean => because === 'foreign'

const isEmpty = ({ entries, deleted, about }: Results): boolean =>
  entries.length + deleted.length === 0 && about?.topMode === undefined

function summarize({ entries, deleted, stays = [], about, commits }: Results): CollectedResults {
  const hasOnlyTopMode = about?.topMode !== undefined && entries.length + deleted.length === 0
  const folders = hasOnlyTopMode ? 1 : countEmptyFolders(entries)
  return {
    files: entries.filter(({ kind }) => kind !== 'folder').length,
    bytes: sizeOf(entries).bytes,
    deleted: deleted.slice(0, LIMITS.deletedNamesMax),
    ...(folders > 0 && { folders }),
    ...(commits && { commits }),
    ...(stays.length > 0 && { stays }),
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

/** The first checkpoint that was written too shortly before the end to count as complete. */
function listRecentCheckpoints(
  results: Pick<StoredFileTree, 'folder' | 'entries'>,
  below: string,
  nowMs: number,
): PathLeftOnWorker[] {
  const { withheld = [] } = buildCheckpointTree({
    ...results,
    deleted: [],
    below,
    nowMs,
    open: new Map(),
  }).about
  const path = withheld.find((one) => !LOG_FILE_PATTERN.test(one))
  return path === undefined ? [] : [{ path: `${below}/${path}`, because: 'recent' }]
}

/** Finds the paths that a command has written beside its folder, such as `../results`. */
function writtenBeside({ folder }: Workspace, beganMs = 0): PathLeftOnWorker[] {
  const own = [basename(folder), STATE_FOLDER_NAME, basename(setupFileOf(folder))]
  return listFolderIfExists(dirname(folder))
    .filter((name) => !own.includes(name))
    .filter((name) => (statIfExists(join(dirname(folder), name))?.ctimeMs ?? 0) >= beganMs)
    .map((name) => ({ path: `../${name}`, because: 'outside' }))
}
