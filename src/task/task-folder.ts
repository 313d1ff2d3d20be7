/** Updates the folder state in a task's record. */
import { LIMITS, type NodeId, type TaskId } from '../base/index.ts'
import { type DownloadState, isFinal, type TaskRecord } from './task-record.ts'
import type { TaskRecorder } from './task-recorder.ts'

type Folder = NonNullable<TaskRecord['folder']>

export function updateTaskFolderState(recorder: TaskRecorder, change: Partial<Folder>): void {
  const { folder } = recorder.record
  if (folder === undefined) return
  recorder.update({ folder: { ...folder, ...change } })
  recorder.mustWrite()
}

/** Results that are downloaded this long after their command has ended were missing when the user last looked at the folder. */
export const LATE_RESULTS_MS = 5000

/** Whether the download of an ended task begins late, because this node could not reach the worker. */
export function hasLateResults({ folder, endedUnixMs, runs }: TaskRecord): boolean {
  if (folder === undefined || folder.snapshot !== undefined || endedUnixMs === undefined) return false
  if (folder.home !== undefined) return folder.home.state === 'waiting'
  return endedUnixMs - (runs.at(-1)?.atUnixMs ?? endedUnixMs) > LATE_RESULTS_MS
}

/** Adds a warning to the answer of a command that marks late results as seen, because the next submission will not name them. */
export function withLateResultsWarning<
  View extends { folder?: { warnings?: readonly string[] | undefined } | undefined },
>(view: View, late: readonly TaskId[]): View {
  if (view.folder === undefined || late.length === 0) return view
  const warning = `the results of task ${late.slice(-LIMITS.namedPathsMax).join(', ')} arrived late; if you have cleaned the folder or moved files aside since that submission, repeat that now, or the next task gets them and can overwrite them; \`populi files ${late.length === 1 ? late[0] : 'ID'} --to FOLDER\` restores overwritten ones`
  return { ...view, folder: { ...view.folder, warnings: [...(view.folder.warnings ?? []), warning] } }
}

const union = (one: readonly string[], other: readonly string[]): string[] => [...new Set([...one, ...other])]

/** Combines the download states of two group ranks or array members. */
export function mergeDownloadStates(one: DownloadState, other: DownloadState): DownloadState {
  const beside = [...one.beside, ...other.beside]
  const more =
    (one.moreBeside ?? 0) + (other.moreBeside ?? 0) + Math.max(0, beside.length - LIMITS.namedPathsMax)
  const refused = [...(one.refused ?? []), ...(other.refused ?? [])].slice(0, LIMITS.namedPathsMax)
  const join = (list: 'merged' | 'deduplicated' | 'recreated' | 'removed' | 'stale' | 'setAside'): string[] =>
    union(one[list] ?? [], other[list] ?? []).slice(0, LIMITS.placedNamesMax)
  const [merged, deduplicated, recreated] = [join('merged'), join('deduplicated'), join('recreated')]
  const [removed, stale, setAside] = [join('removed'), join('stale'), join('setAside')]
  return {
    ...other,
    ...(setAside.length > 0 && { setAside }),
    ...(stale.length > 0 && { stale }),
    ...(removed.length > 0 && { removed }),
    ...(merged.length > 0 && { merged }),
    ...(deduplicated.length > 0 && { deduplicated }),
    ...(recreated.length > 0 && { recreated }),
    ...(one.isFolderReplaced && { isFolderReplaced: true }),
    files: one.files + other.files - other.names.filter((name) => one.names.includes(name)).length,
    bytes: one.bytes + other.bytes,
    names: union(one.names, other.names).slice(0, LIMITS.placedNamesMax),
    beside: beside.slice(0, LIMITS.namedPathsMax),
    stayed: union(one.stayed, other.stayed).slice(0, LIMITS.namedPathsMax),
    ...(more > 0 && { moreBeside: more }),
    ...(refused.length > 0 && { refused }),
  }
}

/** Merges a member's download state into its array's folder state. @param before the member's previous download state. */
export function addMemberDownload(
  folder: Folder,
  node: NodeId,
  home: DownloadState,
  before?: DownloadState,
): Folder {
  const waiting = (one: DownloadState | undefined, what: 'files' | 'bytes'): number =>
    one && one.state !== 'home' ? one[what] : 0
  const sum = (what: 'files' | 'bytes'): number =>
    Math.max(0, (folder.unfetched?.[what] ?? 0) + waiting(home, what) - waiting(before, what))
  const expected = Math.max(
    0,
    (folder.unfetched?.expected ?? 0) +
      Number(home.state === 'waiting') -
      Number(before?.state === 'waiting'),
  )
  const at = home.state === 'home' ? (folder.unfetched?.node ?? node) : node
  return {
    ...folder,
    unfetched:
      sum('files') === 0 ? undefined : { node: at, files: sum('files'), bytes: sum('bytes'), expected },
    ...(home.state === 'home' && {
      home: folder.home === undefined ? home : mergeDownloadStates(folder.home, home),
    }),
  }
}

/** The files that the last interrupted attempt of an ended task has left on its worker, as after a reboot. */
export function findInterruptedFiles({ state, outcome, earlier = [] }: TaskRecord): Folder['unfetched'] {
  if (!isFinal(state) || outcome?.files !== undefined) return undefined
  const last = earlier.findLast((one) => one.outcome?.files !== undefined)
  const { files = 0, bytes = 0 } = last?.outcome?.files ?? {}
  if (last === undefined || files === 0 || last.home?.state === 'home') return undefined
  return { node: last.nodeId, files, bytes, expected: 0 }
}

/**
 * Adds the downloaded checkpoints of a member, and the files of its interrupted attempt, to its array's folder state.
 * @returns `undefined` if neither has changed from `before` to `member`.
 */
export function addInterruptedMember(
  { unfetched, checkpoint }: Folder,
  before: TaskRecord,
  member: TaskRecord,
): Pick<Folder, 'unfetched' | 'checkpoint'> | undefined {
  const [was, is] = [findInterruptedFiles(before), findInterruptedFiles(member)]
  const own = member.folder?.checkpoint
  const placed = before.folder?.checkpoint?.home === undefined ? own?.home : undefined
  if (placed === undefined && was?.files === is?.files && was?.bytes === is?.bytes) return undefined
  const sum = (what: 'files' | 'bytes'): number =>
    Math.max(0, (unfetched?.[what] ?? 0) + (is?.[what] ?? 0) - (was?.[what] ?? 0))
  const known = sum('files') === 0 ? undefined : (unfetched ?? is)
  return {
    unfetched: known && { ...known, files: sum('files'), bytes: sum('bytes') },
    checkpoint:
      own && placed
        ? { ...own, home: checkpoint?.home ? mergeDownloadStates(checkpoint.home, placed) : placed }
        : checkpoint,
  }
}
