/**
 * Decides which versions of the files in a checkpoint folder are complete (ADR 0135). The worker asks at each poll and once at the end,
 * and the submitter's store, the next attempt and the user's folder all follow that answer.
 */
import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import {
  isLogPath,
  isMarkerPath,
  isNumberedPath,
  isOccasionalPath,
  isTemporaryPath,
  seriesOf,
  stepOf,
  withoutNumbers,
} from './checkpoint-names.ts'
import { nameOf, parentOf } from './entry.ts'
import { groupOf } from './file-types.ts'

/** The files of one save are finished within this time of each other. */
const SAVE_SPAN_MS = 60_000
/** The pause between two saves is at least this much longer than that between the files of one. */
const SAVE_PAUSE_MS = 1000
/** A slow disk. Files that are written at the same time can finish in any order within the time that it needs. */
const WRITTEN_BYTES_PER_MS = 10_000
/** An archive with the same tensors varies by its padding and its pickled numbers. */
const ARCHIVE_SLACK = { share: 0.01, bytes: 256 }
/** A file that a running command has closed and left alone is doubted only if it has lost more than this share. */
const SETTLED_SLACK = 0.1
/** A note of this size, such as the best score, is written in one call. */
const ONE_WRITE_BYTES_MAX = 64
/** A file this many times smaller than the largest one is metadata, which a program writes in one call. */
export const METADATA_RATIO = 100

const versionSchema = z.object({ size: z.number(), mtimeMs: z.number(), ino: z.number() })
type Version = z.infer<typeof versionSchema>

/** The polls record this about each path. */
export const checkpointHistorySchema = z.object({
  /** The last version that was judged complete. */
  complete: versionSchema.optional(),
  /** The submitter has acknowledged this version, or an `earlier` complete one. Any other value proves nothing. */
  stored: z.enum(['this', 'earlier']).optional().catch(undefined),
  /** The version was uploaded, and another member of the array may have written it. */
  isForeign: z.boolean().optional(),
  /** A newer version at the last poll. `finished`: it was closed, and nothing spoke against it. */
  last: versionSchema.extend({ state: z.enum(['open', 'closed', 'finished']) }).optional(),
  /** A finished version that the command has replaced before it was judged complete. */
  skipped: versionSchema.optional(),
  /** An earlier version was complete too. */
  isRewritten: z.boolean().optional(),
  /** The command appends to it. */
  isLog: z.boolean().optional(),
})
export type CheckpointHistory = Readonly<z.infer<typeof checkpointHistorySchema>>

/**
 * The content of a file in a known format shows how far it was written. `whole`: it has the length that its header or syntax demands. `terminated`: it has the end marker of an archive,
 * which a library also writes after an exception. `cut`: it lacks either.
 */
export type CheckpointForm = 'whole' | 'terminated' | 'cut' | undefined

export interface CheckpointFile extends Version {
  readonly path: string
  readonly form: () => CheckpointForm
  /** Whether a whole block of it is zeros, as a power cut leaves one that was not synced. Without this, it may be. */
  readonly hasBlankBlock?: () => boolean
  /** When the file was created. Without it, the time of its last write counts. */
  readonly bornMs?: number | undefined
  /** Whether the command was still writing the file when its end came. Without it, the last poll decides. */
  readonly wasOpen?: boolean | undefined
  /** Its last write came before the signal, so no handler has finished it. */
  readonly isBeforeSignal?: boolean | undefined
  /** Only while the command runs. `idleMs` is 0 until two polls have seen this version and it is on disk. */
  readonly now?: {
    readonly idleMs: number
    readonly ageMs: number
    readonly open: 'writes' | 'appends' | undefined
  }
}

/**
 * - `succeeded`: the command has ended by itself with exit code 0.
 * - `handled`: it has written after a signal, nothing points to an exception, and the files that were open at the signal are known.
 * - `exited`: it has closed its files, after an error or a signal. A save may have been abandoned.
 * - `killed`: it may have been in the middle of any write.
 * - `lost`: the machine has also booted since. It may have lost its power, and with it whatever was not synced.
 */
export type CheckpointMoment = 'running' | 'succeeded' | 'handled' | 'exited' | 'killed' | 'lost'

interface CheckpointFacts {
  readonly moment: CheckpointMoment
  /** The checkpoint folder, or the one file. All paths are at or below it. */
  readonly below: string
  /** The files that differ from the upload. */
  readonly files: readonly CheckpointFile[]
  readonly histories: ReadonlyMap<string, CheckpointHistory>
  /** The paths of `histories` that no longer exist. */
  readonly gone: ReadonlySet<string>
}

export interface CheckpointVerdict {
  /** The versions that must not get their names. All others do. */
  readonly incomplete: readonly string[]
  /** Those of `incomplete` that are parts of a save, and not logs. */
  readonly writing: readonly string[]
  /** These versions get their names only because the submitter has no earlier one. */
  readonly unproven: readonly string[]
  /** Deleted checkpoints without a complete successor. Their deletion does not count. */
  readonly retained: readonly string[]
  readonly histories: ReadonlyMap<string, CheckpointHistory>
}

/** A complete version, with which a newer one is compared. */
interface Reference extends Version, Pick<CheckpointHistory, 'stored' | 'isForeign' | 'isRewritten'> {
  readonly path: string
}

/** A version that was not judged complete before. */
interface Candidate extends CheckpointFile {
  readonly history: CheckpointHistory
  /** The last complete version of the same path, or else of its series. */
  readonly earlier: Reference | undefined
  /** The command has gone on to the next file of its series. */
  readonly hasSuccessor: boolean
  readonly isMetadata: boolean
  /** The file is open as a part of a save. */
  readonly isUnderWay: boolean
  /** The command has closed this file and gone on, as from a sample to its model. Such files vary in size. */
  isLeft: boolean
}

type State = 'complete' | 'unproven' | 'incomplete'

export function judgeCheckpoints(facts: CheckpointFacts): CheckpointVerdict {
  const { moment, below, files, histories, gone } = facts
  // The names above the checkpoints, such as `tmp` or `run-3`, say nothing about them.
  const isOneFile = histories.has(below) || files.some(({ path }) => path === below)
  const prefix = isOneFile ? below.slice(0, -nameOf(below).length) : `${below}/`
  const inside = (path: string): string => path.slice(prefix.length)
  const outside = (path: string): string => prefix + path
  const verdict = judgeInside({
    moment,
    files: files.map((file) => ({ ...file, path: inside(file.path) })),
    histories: new Map(Array.from(histories, ([path, history]) => [inside(path), history])),
    gone: new Set(Array.from(gone, inside)),
  })
  return {
    incomplete: verdict.incomplete.map(outside),
    writing: verdict.writing.map(outside),
    unproven: verdict.unproven.map(outside),
    retained: verdict.retained.map(outside),
    histories: new Map(Array.from(verdict.histories, ([path, history]) => [outside(path), history])),
  }
}

function judgeInside({ moment, gone, ...facts }: Omit<CheckpointFacts, 'below'>): CheckpointVerdict {
  const histories = new Map(facts.histories)
  const files = facts.files.map((file) => {
    const { last } = histories.get(file.path) ?? {}
    const isOpen = file.now ? file.now.open !== undefined : last?.state === 'open' && last.ino === file.ino
    return { ...file, wasOpen: file.wasOpen ?? isOpen }
  })
  if (moment === 'succeeded') return { incomplete: [], writing: [], unproven: [], retained: [], histories }
  const changed = files.filter((file) => !isSame(file, histories.get(file.path)?.complete))
  for (const file of changed) histories.set(file.path, advance(histories.get(file.path) ?? {}, file))
  const isLog = ({ path }: { readonly path: string }): boolean =>
    isLogPath(path) || histories.get(path)?.isLog === true
  const known = [...histories].flatMap(([path, { complete, stored, isForeign, isRewritten }]) =>
    complete && !isLog({ path }) ? { ...complete, path, stored, isForeign, isRewritten } : [],
  )
  const saves = new Saves(
    known,
    changed.filter((file) => !isLog(file)),
    files.filter((file) => !isLog(file) && !file.wasOpen),
    { moment, histories, gone },
  )
  const states = saves.judge()
  // A log or a database may stay open for the whole run.
  const busy = new Set(files.filter((file) => file.now && !isIdle(file)).map(groupOf))
  for (const log of changed.filter(isLog))
    states.set(log.path, busy.has(groupOf(log)) ? 'incomplete' : 'complete')
  const listAll = (state: State): string[] => [...states].flatMap(([path, is]) => (is === state ? path : []))
  const accepted = saves.candidates.filter(({ path }) => states.get(path) !== 'incomplete')
  const retained = listRetained(known, accepted, gone)
  // A stored version is needed again if its successor is deleted before it has arrived.
  for (const path of gone) if (!retained.has(path) && !histories.get(path)?.stored) histories.delete(path)
  for (const file of saves.candidates)
    histories.set(file.path, { ...file.history, last: { ...versionOf(file), state: describe(file) } })
  for (const file of changed.filter(({ path }) => states.get(path) === 'complete'))
    histories.set(file.path, {
      complete: versionOf(file),
      isRewritten: histories.get(file.path)?.complete !== undefined,
      ...(histories.get(file.path)?.isLog && { isLog: true }),
      ...(histories.get(file.path)?.stored && { stored: 'earlier' }),
    })
  const isWriting = (file: Candidate): boolean =>
    states.get(file.path) === 'incomplete' && (!file.now || isBusy(file) || isSettled(file))
  return {
    incomplete: listAll('incomplete'),
    writing: saves.candidates.filter(isWriting).map(({ path }) => path),
    unproven: listAll('unproven').filter((path) => !isTemporaryPath(path)),
    retained: [...retained],
    histories,
  }
}

const versionOf = ({ size, mtimeMs, ino }: Version): Version => ({ size, mtimeMs, ino })
const isSame = (one: Version, other: Version | undefined): boolean =>
  one.size === other?.size && one.mtimeMs === other.mtimeMs

const isIdle = ({ now }: CheckpointFile): boolean => (now?.idleMs ?? 0) >= LIMITS.checkpointSettledMs
const isSettled = (file: CheckpointFile): boolean => isIdle(file) && file.now?.open === undefined

/** A file that has kept changing for longer than any save is taken for a log. */
const isBusy = ({ now }: CheckpointFile): boolean =>
  now !== undefined && now.idleMs < LIMITS.checkpointSettledMs && now.ageMs < LIMITS.checkpointWriteMsMax

/** After this time, a doubt about a closed file was wrong, and must not hold back all later checkpoints. */
const isOverdue = (file: CheckpointFile): boolean =>
  isSettled(file) && (file.now?.idleMs ?? 0) >= LIMITS.checkpointWriteMsMax

/** Notes what a new version tells about the one that the last poll saw. */
function advance({ last, ...history }: CheckpointHistory, file: CheckpointFile): CheckpointHistory {
  const isAppended = file.now?.open === 'appends' || history.isLog === true
  const isLog = isAppended && file.size >= (history.complete?.size ?? 0)
  if (isSame(file, last)) return { ...history, isLog, last }
  return { ...history, isLog, ...(last?.state === 'finished' && { skipped: versionOf(last) }) }
}

function describe(file: Candidate): 'open' | 'closed' | 'finished' {
  if (file.now?.open !== undefined) return 'open'
  return file.size > 0 && (isSettled(file) || !isTorn(file)) ? 'finished' : 'closed'
}

const slackOf = (bytes: number): number => Math.max(bytes * ARCHIVE_SLACK.share, ARCHIVE_SLACK.bytes)

/** Whether the content or the size of a file shows that its save has not ended. */
function isTorn(file: Candidate): boolean {
  const { path, size, history, earlier, isMetadata } = file
  if (file.isLeft) return file.form() === 'cut'
  const expected = history.skipped?.size ?? earlier?.size
  if (size === 0) return expected === undefined ? !isMarkerPath(path) && !isSettled(file) : expected > 0
  const form = file.form()
  if (form === 'cut' || form === 'whole') return form === 'cut'
  if (expected === undefined || isMetadata) return false
  const ofArchive = form === 'terminated' ? slackOf(expected) : 0
  return size < expected - Math.max(ofArchive, isSettled(file) ? expected * SETTLED_SLACK : 0)
}

/** Whether something shows that the save of a file has ended. Its age does not: it may have been open all the time. */
function isProven(file: Candidate, end: CheckpointMoment): boolean {
  const moment = end === 'handled' && file.isBeforeSignal ? 'exited' : end
  const { size, ino, history, earlier, hasSuccessor, isMetadata, wasOpen } = file
  const isInPlace = ino === (history.skipped ?? history.complete)?.ino
  const expected = history.skipped?.size ?? earlier?.size
  if (size === 0) return true
  if (moment === 'lost') return !isInPlace && hasReachedDisk(file, expected) && isProven(file, 'killed')
  if (isMetadata || file.isLeft || file.form() === 'whole') return true
  if (file.form() === 'terminated') {
    // A library also ends an archive that the command abandons, so such a one must have the size of the last.
    const mayBeAbandoned = wasOpen ? moment !== 'killed' : isInPlace && moment === 'exited'
    return (
      !mayBeAbandoned || (expected !== undefined && size >= expected && size <= expected + slackOf(expected))
    )
  }
  if (wasOpen) return false
  // The size of such a file says nothing, because it may be allocated ahead or overwritten without truncation.
  const isNextOfSeries = earlier !== undefined && earlier.path !== file.path && !hasSuccessor
  if (isInPlace || isNextOfSeries) return moment === 'handled'
  if (moment !== 'killed' || hasSuccessor || history.last?.state === 'finished') return true
  return history.skipped !== undefined || size === earlier?.size
}

/** What a power cut takes from a new file is its end, or blocks that then read as zeros. A file that is overwritten may keep old ones. */
function hasReachedDisk(
  { size, form, hasBlankBlock }: Candidate,
  expectedBytes: number | undefined,
): boolean {
  const hasItsEnd = form() !== undefined || size === expectedBytes || size <= ONE_WRITE_BYTES_MAX
  return hasItsEnd && hasBlankBlock?.() === false
}

/** Whether an open file is no save under way, but one that the command never closes, such as a log or a database. */
function isKeptOpen(
  { size, mtimeMs, bornMs = mtimeMs }: CheckpointFile,
  history: CheckpointHistory,
  closed: readonly CheckpointFile[],
): boolean {
  if (history.complete || history.skipped) return false
  const isLaterSave = (other: CheckpointFile): boolean =>
    (other.bornMs ?? other.mtimeMs) > bornMs + SAVE_PAUSE_MS && other.size * METADATA_RATIO > size
  return mtimeMs - bornMs >= LIMITS.checkpointWriteMsMax || closed.some(isLaterSave)
}

/** A deletion counts once a later save is complete, because many programs delete first. */
function listRetained(
  known: readonly Reference[],
  accepted: readonly Candidate[],
  gone: ReadonlySet<string>,
): Set<string> {
  if (gone.size === 0) return new Set()
  const isSave = ({ path, size }: Reference): boolean => size > 0 && !isTemporaryPath(path)
  const present = [...known.filter(({ path }) => !gone.has(path)), ...accepted].filter(isSave)
  const newestMs = present.reduce((newest, { mtimeMs }) => Math.max(newest, mtimeMs), 0)
  const newestOfSeries = indexNewest(present, seriesOf)
  const hasSuccessor = (one: Reference): boolean =>
    newestMs > one.mtimeMs + SAVE_SPAN_MS || inOrder(one, newestOfSeries.get(seriesOf(one.path)) ?? one) < 0
  return new Set(
    known.flatMap((one) => (gone.has(one.path) && isSave(one) && !hasSuccessor(one) ? one.path : [])),
  )
}

const byNumbers = new Intl.Collator('en', { numeric: true })
const inOrder = (one: Reference, other: Reference): number =>
  one.mtimeMs - other.mtimeMs || byNumbers.compare(one.path, other.path)

const indexNewest = (all: readonly Reference[], keyOf: (path: string) => string): Map<string, Reference> =>
  new Map(all.toSorted(inOrder).map((one) => [keyOf(one.path), one]))

/** A file has the same role as the file of its name in the folder of another save. */
const roleOf = (path: string): string => `${seriesOf(parentOf(path))}/${nameOf(path)}`

const isNewAndClosed = ({ wasOpen }: CheckpointFile, { complete, skipped }: CheckpointHistory): boolean =>
  !wasOpen && complete === undefined && skipped === undefined

/** Whether one file was begun after another had its last write. Shards, and the files of two members, are written side by side. */
function follows(one: Candidate, other: Candidate): boolean {
  const { bornMs = one.mtimeMs, ino, history } = one
  const isInPlace = ino === (history.skipped ?? history.complete)?.ino
  return (
    (isInPlace || bornMs >= other.mtimeMs) &&
    withoutNumbers(nameOf(one.path)) !== withoutNumbers(nameOf(other.path))
  )
}

/** The new versions, each with the save before it. */
class Saves {
  readonly candidates: readonly Candidate[]
  private readonly moment: CheckpointMoment
  private readonly references: ReadonlyMap<string, readonly Reference[]>
  /** The paths that still have a complete version. */
  private readonly intact: ReadonlySet<string>
  /** The series of which the submitter has a file. */
  private readonly storedSeries: ReadonlySet<string>

  constructor(
    known: readonly Reference[],
    changed: readonly CheckpointFile[],
    closed: readonly CheckpointFile[],
    { moment, histories, gone }: Omit<CheckpointFacts, 'files' | 'below'>,
  ) {
    const byPath = new Map(known.map((one) => [one.path, one]))
    const own = changed.length === 0 ? [] : known.filter(({ isForeign }) => !isForeign)
    const [byRole, bySeries] = [indexNewest(own, roleOf), indexNewest(own, seriesOf)]
    const newest = indexNewest(changed, seriesOf)
    const largest = changed.reduce((bytes, { size }) => Math.max(bytes, size), 0)
    const superseded: Reference[] = []
    const newestFolder = indexNewest(changed, (path) => seriesOf(parentOf(path)))
    const isLeftBehind = (file: CheckpointFile, folder = parentOf(file.path)): boolean =>
      newest.get(seriesOf(file.path)) !== file ||
      parentOf(newestFolder.get(seriesOf(folder))?.path ?? '') !== folder
    this.candidates = changed.toSorted(inOrder).map((file) => {
      const { path, size } = file
      const earlier = byPath.get(path) ?? byRole.get(roleOf(path)) ?? bySeries.get(seriesOf(path))
      const hasSuccessor = !byPath.has(path) && isLeftBehind(file)
      const isMetadata = size > 0 && Math.max(size, earlier?.size ?? 0) * METADATA_RATIO <= largest
      const history = histories.get(path) ?? {}
      const isUnderWay = file.wasOpen === true && !isKeptOpen(file, history, closed)
      // A handler's save relies on all that the command had closed before the signal.
      const isLeft =
        isNewAndClosed(file, history) &&
        (hasSuccessor || (moment === 'handled' && file.isBeforeSignal === true))
      const candidate = { ...file, history, earlier, hasSuccessor, isMetadata, isUnderWay, isLeft }
      // A command may end within seconds of the save before, which no poll has judged yet.
      if (hasSuccessor && moment !== 'running' && moment !== 'lost' && !isTorn(candidate)) {
        superseded.push(file)
        byRole.set(roleOf(path), file)
        bySeries.set(seriesOf(path), file)
      }
      return candidate
    })
    const rewritten = new Set(changed.map(({ path }) => path))
    const unchanged = known.filter(({ path }) => !gone.has(path) && !rewritten.has(path))
    this.moment = moment
    this.storedSeries = new Set(own.flatMap(({ path, stored }) => (stored ? seriesOf(path) : [])))
    this.references = Map.groupBy([...known, ...superseded], ({ path }) => parentOf(path))
    this.intact = new Set([...unchanged, ...superseded].map(({ path }) => path))
  }

  /** Judges each file by itself, and then with the other files of its folder: a save counts only as a whole. */
  judge(): Map<string, State> {
    const states = new Map<string, State>()
    // A command that resumes from a save does not write the files before it again, so that save vouches for them.
    let later: Candidate[] = []
    for (const file of this.candidates.toReversed()) {
      file.isLeft ||= !file.wasOpen && later.some((one) => this.hasGoneOn(file, one))
      states.set(file.path, this.judgeAlone(file))
      // After an exception, `finally` may still write metadata.
      const isSave =
        file.size > 0 && !isTemporaryPath(file.path) && !(file.isMetadata && this.moment === 'exited')
      if (isSave && states.get(file.path) === 'complete') later = [...later.slice(0, 1), file]
    }
    for (const [folder, files] of Map.groupBy(this.candidates, ({ path }) => parentOf(path))) {
      const isFailed = ({ path }: Candidate): boolean =>
        states.get(path) === 'incomplete' && !isTemporaryPath(path)
      const failed = files.filter(isFailed)
      const parts = [
        ...listMixed(files),
        ...this.listPartial(folder, files, failed),
        ...this.listBeside(folder, files, failed),
      ]
      for (const file of parts) if (!isOverdue(file)) states.set(file.path, 'incomplete')
      for (const { path } of this.listUnfetched(folder, files.filter(isFailed)))
        states.set(path, 'incomplete')
    }
    // Metadata after an incomplete file of a series would claim that file, also from another folder.
    const at = this.candidates.findLastIndex(({ isMetadata }) => !isMetadata)
    const [last, ...notes] = this.moment === 'exited' && at >= 0 ? this.candidates.slice(at) : []
    if (
      last &&
      states.get(last.path) === 'incomplete' &&
      isNumberedPath(last.path) &&
      !isTemporaryPath(last.path)
    )
      for (const { path } of notes) states.set(path, 'incomplete')
    return states
  }

  private hasGoneOn(from: Candidate, to: Candidate): boolean {
    if (!follows(to, from)) return false
    if (isNewAndClosed(from, from.history) || (from.size > 0 && from.size <= ONE_WRITE_BYTES_MAX)) return true
    // A handler or `finally` may save after it has abandoned a rewrite.
    const isRegular =
      ['running', 'killed'].includes(this.moment) ||
      to.isBeforeSignal ||
      (to.earlier?.path !== to.path && to.earlier !== undefined)
    return isRegular === true && from.size > 0 && !to.isMetadata
  }

  private judgeAlone(file: Candidate): State {
    if (this.moment === 'running')
      return isOverdue(file) || (isSettled(file) && !isTorn(file)) ? 'complete' : 'incomplete'
    if (isTorn(file)) return 'incomplete'
    if (isProven(file, this.moment)) return 'complete'
    // A fresh start is better than a file that was being written.
    return file.isUnderWay ? 'incomplete' : this.doubt(file)
  }

  private doubt({ earlier }: Candidate): State {
    if (this.moment === 'running') return 'incomplete'
    if (earlier === undefined) return 'unproven'
    const { path, stored } = earlier
    return stored || this.storedSeries.has(seriesOf(path)) || this.intact.has(path)
      ? 'incomplete'
      : 'unproven'
  }

  /** The files of a save that lacks a file which the save before it had. */
  private listPartial(
    folder: string,
    files: readonly Candidate[],
    failed: readonly Candidate[],
  ): Candidate[] {
    const parts = files.filter(({ path, earlier }) => earlier && !isTemporaryPath(path))
    const before = parts.flatMap(({ earlier }) => earlier ?? []).toSorted(inOrder)
    const last = before.at(-1)
    if (last === undefined) return []
    const source = parentOf(last.path)
    const isOfLastSave = (one: Reference | undefined): boolean =>
      one !== undefined &&
      parentOf(one.path) === source &&
      Math.abs(one.mtimeMs - last.mtimeMs) <= SAVE_SPAN_MS
    const saved = parts.filter(({ earlier }) => isOfLastSave(earlier))
    const beganMs = before.find(isOfLastSave)?.mtimeMs ?? last.mtimeMs
    const shards = new Set(saved.map(({ path }) => withoutNumbers(nameOf(path))))
    const present = [...files, ...(source === folder ? [] : (this.references.get(folder) ?? []))]
    const names = new Set(present.map(({ path }) => nameOf(path)))
    const renumbered = new Set(
      saved.flatMap(({ path, earlier }) =>
        nameOf(path) === nameOf(earlier?.path ?? '') ? [] : seriesOf(path),
      ),
    )
    const isLacking = (one: Reference): boolean => {
      const { path, size, mtimeMs, isForeign } = one
      if (!isOfLastSave(one) || size === 0 || isTemporaryPath(path) || isOccasionalPath(path)) return false
      if ((isForeign && source === '') || names.has(nameOf(path)) || renumbered.has(seriesOf(path)))
        return false
      // A file that was written before the others is not due yet, and may never be written again.
      return source !== folder || mtimeMs >= beganMs || shards.has(withoutNumbers(nameOf(path)))
    }
    // A command that has saved twice without a file does not save it every time.
    const lacking = saved.some(({ history }) => history.skipped === undefined)
      ? (this.references.get(source) ?? []).filter(isLacking)
      : []
    const isAwaited = ({ path, earlier, now, isMetadata }: Candidate): boolean =>
      isOfLastSave(earlier) && !isOccasionalPath(path) && !(now && isMetadata)
    const awaited = failed.filter(isAwaited)
    // `epoch-4.pt` waits neither for `epoch-5.pt` nor for `sample-5.png`.
    const waitsFor = (file: Candidate, { path, earlier }: Candidate): boolean =>
      !(isStepInSeries(file) && stepOf(path) !== stepOf(file.path)) &&
      !((stepOf(file.path) ?? Number.POSITIVE_INFINITY) < (stepOf(path) ?? 0)) &&
      (path === earlier?.path || needs(file, earlier))
    return saved.filter(
      (file) => lacking.some((one) => needs(file, one)) || awaited.some((one) => waitsFor(file, one)),
    )
  }

  /** The files that form one checkpoint with a failed one: those of a subfolder, and those of a first save. */
  private listBeside(folder: string, files: readonly Candidate[], failed: readonly Candidate[]): Candidate[] {
    if (this.moment === 'running') {
      if (folder !== '' && failed.some((file) => isBusy(file) || isSettled(file))) return [...files]
      const isSaving = ({ isUnderWay, isMetadata, earlier, now }: Candidate): boolean =>
        isUnderWay && !isMetadata && !earlier && (now?.ageMs ?? 0) < LIMITS.checkpointWriteMsMax
      return failed.some(isSaving) ? files.filter((file) => !file.earlier && !isStepInSeries(file)) : []
    }
    // A new empty file is a flag, unless it was open, or is the last one and has an extension.
    const newestMs = files.at(-1)?.mtimeMs ?? 0
    const isFlag = ({ path, size, earlier, mtimeMs, wasOpen }: Candidate): boolean =>
      size === 0 && !earlier && !wasOpen && (mtimeMs < newestMs || !nameOf(path).includes('.'))
    const torn = failed.filter((file) => !isFlag(file))
    const isOfOneSave = ({ earlier }: Candidate): boolean => folder !== '' || earlier === undefined
    if (torn.some(isOfOneSave)) return files.filter((file) => isOfOneSave(file) && !isStepInSeries(file))
    // New metadata, such as the epoch that a handler notes, describes the file before it.
    const described = files.findLast(({ isMetadata, size }) => !isMetadata && size > 0)
    return described && torn.includes(described)
      ? files.slice(files.indexOf(described)).filter(({ earlier, isMetadata }) => isMetadata && !earlier)
      : []
  }

  /** The rest of a complete save that the command has begun to overwrite before the submitter had it. */
  private listUnfetched(folder: string, failed: readonly Candidate[]): Reference[] {
    const { earlier } = failed.find(({ history }) => history.complete && history.stored !== 'this') ?? {}
    if (earlier === undefined) return []
    return (this.references.get(folder) ?? []).filter(
      ({ path, stored, mtimeMs }) =>
        this.intact.has(path) &&
        (stored === 'earlier' || (stored !== 'this' && !isNumberedPath(path))) &&
        !isOccasionalPath(path) &&
        Math.abs(mtimeMs - earlier.mtimeMs) <= SAVE_SPAN_MS,
    )
  }
}

/** Files of two saves that were too quick to be complete: in an earlier save one has followed the other closely, and it is now a whole pause older. */
function listMixed(files: readonly Candidate[]): Candidate[] {
  const parts = files.filter(
    ({ path, history }) =>
      !isTemporaryPath(path) &&
      !isOccasionalPath(path) &&
      (history.skipped !== undefined || !isNumberedPath(path)),
  )
  const mixed = new Set<Candidate>()
  for (const ahead of parts) {
    const { skipped, complete } = ahead.history
    const savedMs = (skipped ?? complete)?.mtimeMs
    if (savedMs === undefined) continue
    const pauseMs = SAVE_PAUSE_MS + (skipped ? 0 : ahead.size / WRITTEN_BYTES_PER_MS)
    for (const behind of parts) {
      const { mtimeMs, history } = behind
      const before = (skipped ? history.skipped : history.complete)?.mtimeMs ?? 0
      const followedMs = skipped && before < savedMs ? mtimeMs : before
      if (followedMs >= savedMs && followedMs - savedMs + pauseMs < ahead.mtimeMs - mtimeMs)
        mixed.add(ahead).add(behind)
    }
  }
  return [...mixed]
}

/** `last.pt` is whole without the successor of `epoch-3.pt` or `sample-3.png`. A note that may point to that file is not, nor is a shard. */
const needs = (file: Candidate, other: Reference | undefined): boolean =>
  other === undefined ||
  other.isRewritten === true ||
  !isNumberedPath(other.path) ||
  file.path !== file.earlier?.path ||
  file.size * METADATA_RATIO <= other.size ||
  withoutNumbers(file.path) === withoutNumbers(other.path)

/** Whether a file is a save of its own, which a later one in the same folder has followed. */
const isStepInSeries = ({ path, earlier, hasSuccessor }: Candidate): boolean =>
  hasSuccessor && parentOf(earlier?.path ?? path) === parentOf(path)
