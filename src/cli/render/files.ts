/** Describes the uploads and downloads of commands. */

import { relative } from 'node:path'
import {
  bundleNameOf,
  type Conflict,
  formatSize,
  LIMITS,
  MINUTE_MS,
  type Outcome,
  quoteForShell,
  type Receipt,
  SIZE_UNITS,
} from '../../base/index.ts'
import type {
  DownloadStateView,
  ExcludedPathView,
  FileTransferProgress,
  PlacementExplanationView,
  TaskView,
} from '../../node/control/index.ts'
import { printable } from './text.ts'
import { ago, duration, formatMilliseconds, moment } from './time.ts'

interface Size {
  readonly files: number
  readonly bytes: number
}

const LEFT_OUT_NAMED_MAX = 5
const NAMED_MAX = 3

/** Such as `2026-12-27`. */
const day = (unixMs: number): string => moment(unixMs).slice(0, 10)

const count = (files: number): string => (files === 1 ? '1 file' : `${files} files`)

/** Lists the first few paths, as in `a, b, c and 2 more`. @param total the full count, if `paths` is already truncated. */
export function formatTruncatedList(paths: readonly string[], total = paths.length): string {
  const named = paths.slice(0, NAMED_MAX).map(printable)
  return `${named.join(', ')}${total > named.length ? ` and ${total - named.length} more` : ''}`
}

/** Such as `3 files (1.2 GB)`. */
export const formatFileCountAndSize = ({ files, bytes }: Size): string =>
  `${count(files)} (${formatSize(bytes)})`

/**
 * Describes the uploaded and the excluded files, so that nobody has to guess why a file is missing on the worker.
 * @param start the user's current subfolder, to which `--with` is relative.
 */
export function formatUploadSummary(
  folder: Size & { leftOut: readonly ExcludedPathView[] },
  start = '',
): string {
  const { files, leftOut } = folder
  const uploaded = `${formatFileCountAndSize(folder)} ${files === 1 ? 'goes' : 'go'} along`
  if (leftOut.length === 0) return uploaded
  const named = mostMissed(leftOut).map((one) => leftOutText(one, start))
  const more = leftOut.length - named.length
  return `${uploaded}; left out: ${named.join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}

/** The lists of `--dry-run`. */
export function formatUploadList(folder: PlacementExplanationView['folder'], start = ''): string {
  const uploaded = folder?.uploaded?.map(
    (one) =>
      `${printable(one.path)} (${one.path.endsWith('/') ? `${count(one.files)}, ` : ''}${formatSize(one.bytes)})`,
  )
  const section = (title: string, lines: readonly string[] = []): string =>
    lines.length === 0 ? '' : `\n${title}:\n${lines.map((line) => `  ${line}\n`).join('')}`
  return (
    section('Uploaded', uploaded) +
    section(
      'Not uploaded',
      folder?.leftOut.map((one) => leftOutText(one, start)),
    )
  )
}

/** Picks the excluded paths to mention. Large ones come first and machine-specific ones last, by how likely the user is to miss them. */
function mostMissed(leftOut: readonly ExcludedPathView[]): readonly ExcludedPathView[] {
  const weightOf = ({ because, bytes = Number.MAX_VALUE }: ExcludedPathView): number =>
    because === 'machine' ? -1 / (bytes + 1) : bytes
  const chosen = new Set(
    leftOut.toSorted((one, other) => weightOf(other) - weightOf(one)).slice(0, LEFT_OUT_NAMED_MAX),
  )
  return leftOut.filter((one) => chosen.has(one))
}

function leftOutText({ path, bytes, because, by, madeOn }: ExcludedPathView, start: string): string {
  const takes = `\`--with ${printable(quoteForShell([relative(`/${start}`, `/${path}`)]))}\` uploads it`
  const ignored =
    madeOn === undefined
      ? `${by === undefined ? 'second versions of results' : `${printable(by)} names it`}, ${takes}`
      : `results${madeOn.length === 0 ? '' : ` made on ${formatTruncatedList(madeOn)}`}, ${takes} to another machine`
  const ofOuterFolder = path.startsWith('../')
    ? 'the rest of the repository; an empty populi.project.toml there uploads it'
    : undefined
  const ofMachine =
    path === '.git'
      ? `git finds no repository without \`--with ${relative(`/${start}`, '/.git')}\``
      : ofOuterFolder
  const why = {
    machine: by === undefined ? ofMachine : by === '--keep' ? 'each machine keeps its own' : 'a cache',
    ignored,
    leads_out: 'a link that leads out of the folder',
    special: 'neither a file nor a folder',
    name: 'its name is not valid UTF-8',
  }[because]
  const about = [bytes === undefined ? undefined : formatSize(bytes), why].filter(
    (part) => part !== undefined,
  )
  return `${printable(path)}${about.length === 0 ? '' : ` (${about.join('; ')})`}`
}

/** Warnings about ways in which a task's uploaded files may differ from what the user expects. */
export const formatUploadWarnings = ({
  warnings = [],
}: {
  warnings?: readonly string[] | undefined
}): string[] => warnings.map((text) => `warning: ${printable(text)}`)

/** Warns that some files did not fit into the snapshot store, which matters if the task starts later. */
export function formatSnapshotSpaceWarning({ unsaved }: { unsaved?: Size | undefined }): string | undefined {
  if (unsaved === undefined) return undefined
  return `the store has no space for ${formatFileCountAndSize(unsaved)} of the snapshot, so do not change ${unsaved.files === 1 ? 'it' : 'them'} before the upload; it takes ${formatSize(LIMITS.storedAtOnceBytesMax)} at a time, and at most a tenth of the disk and half of its free space`
}

/** Such as `to attic: 5.7 of 9.4 GB, 31 of 240 files, 112 MB/s, 33 s left`. */
export function formatTransferProgress(
  { way, files, filesTotal, bytes, bytesTotal }: FileTransferProgress,
  node: string | undefined,
  bytesPerSecond: number,
): string {
  const where = way === 'out' ? `to ${node ?? 'the worker'}` : `from ${node ?? 'the worker'}`
  const left = bytesPerSecond > 0 ? Math.ceil((bytesTotal - bytes) / bytesPerSecond) : undefined
  const speed = left === undefined ? '' : `, ${formatSize(bytesPerSecond)}/s, ${duration(left * 1000)} left`
  return `${where}: ${partOf(bytes, bytesTotal)}, ${files} of ${count(filesTotal)}${speed}`
}

/** Summarizes a copy, as in `1 file (4.1 GB) came from attic in 41 s`. @param here whether this machine sent or received, if either. */
export function formatCopySummary(
  {
    files,
    bytes,
    from,
    to,
    unchanged = 0,
  }: Size & { from: string; to: string; unchanged?: number | undefined },
  here: 'receives' | 'sends' | undefined,
  ms: number,
): string {
  if (files === 0 && unchanged > 0)
    return `${count(unchanged)} on ${to} ${unchanged === 1 ? 'is' : 'are'} up to date`
  const ways = { receives: `came from ${from}`, sends: `went to ${to}` }
  const way = here === undefined ? `went from ${from} to ${to}` : ways[here]
  return `${formatFileCountAndSize({ files, bytes })} ${way} in ${ms < 1000 ? formatMilliseconds(ms) : duration(Math.round(ms / 1000) * 1000)}${unchanged === 0 ? '' : `; ${unchanged} unchanged`}`
}

/** Formats progress such as `5.7 of 9.4 GB`, with both sizes in the unit of `total`. */
function partOf(bytes: number, total: number): string {
  const whole = formatSize(total)
  const unit = whole.slice(whole.lastIndexOf(' ') + 1)
  const power = (SIZE_UNITS as readonly string[]).indexOf(unit) + 1
  const part = bytes / 1000 ** power
  return `${power === 0 || part >= 10 ? Math.round(part) : part.toFixed(1)} of ${whole}`
}

/** Describes the downloaded results: `3 files (1.2 GB) came home: a, b, c`. @param now if given, the age of the download is added: `came home 3 h ago`. */
export function formatDownloadSummary({ folder, typedOn }: TaskView, now?: number): string | undefined {
  if (folder?.home?.state !== 'home' || folder.home.files === 0) return undefined
  const { files, bytes, names, atUnixMs, beside } = folder.home
  const isLost = beside.some(({ path, as, because }) => because === 'damaged' && as === path)
  if (isLost) return undefined
  const came = folder.isCopy ? `reached the keeper for ${typedOn}` : 'came home'
  const passedMs = now === undefined || atUnixMs === undefined ? 0 : now - atUnixMs
  const when = passedMs < MINUTE_MS ? '' : ` ${ago(passedMs)}`
  return `${formatFileCountAndSize({ files, bytes })} ${came}${when}: ${formatTruncatedList(names, files)}`
}

const BESIDE: Readonly<Record<string, string>> = {
  unseen: 'exists here and the command has not seen it',
  kind: 'is a folder on one machine and not on the other',
  protected: 'is read-only here',
  open: 'is open or mounted in a program here, whose later writes would be lost',
  name: 'and another result have the same name on this disk',
  steers: 'decides what populi or git do',
}
const LOST: Readonly<Record<string, string>> = {
  hard_link: 'the command has made hard links, which are downloaded as separate files',
  mode: 'folders arrive writable, and files arrive readable and without setuid or setgid',
  pipe: 'named pipes are not downloaded',
}
/** Unlike a cache, these folders hold no state of a server. */
const INSTALLED_CODE = /(^|\/)(\.?venv|node_modules|__pycache__)$/
const LEFT_FILES_WARNING =
  'warning: until then, other tasks from this folder run without those files, also tasks that already wait'
const STAYS: Readonly<Record<string, string>> = {
  leads_out: 'a link that leads out of the folder',
  too_deep: 'its folders are nested too deeply',
  outside: 'it lies outside of the folder, and is deleted with the copy',
}

/** Names the cache paths that stay on the worker instead of being downloaded. @param withKept also list the user's own `--keep` paths. */
export function formatPathsKeptOnWorker(
  { taskId, node, folder }: TaskView,
  withKept = false,
): string | undefined {
  const paths = (folder?.stays ?? []).flatMap(({ path, because }) =>
    because === 'machine' || (withKept && because === 'kept') ? [path] : [],
  )
  if (paths.length === 0) return undefined
  return `${formatTruncatedList(paths)} ${paths.length === 1 ? 'stays' : 'stay'} on ${node} for the next command; \`populi cp ${taskId}:PATH .\` fetches from there`
}

/** The text for each list of a receipt. Those about deletions depend on the task, and `resultRemarks` has them. */
const OUTCOME_TEXTS: Readonly<Record<Exclude<Outcome, 'stayed' | 'removed'>, (paths: string) => string>> = {
  merged: (paths) => `lines that were appended at the same time are merged in ${paths}`,
  deduplicated: (paths) =>
    `lines or other changes of the command were made here or by another command as well, and are kept only once in ${paths}; if each must count, use one file per command, \`--after\`, or \`--shared-folder\` with \`--on\``,
  recreated: (paths) =>
    `the command changed files that were deleted or moved here meanwhile, so they are back: ${paths}`,
  setAside: (paths) =>
    `the task was restarted, and these results replace files that you had fetched from another attempt; those are saved as ${paths}`,
  displaced: (paths) =>
    `results have taken the names of files that were not uploaded; those are now ${paths}`,
  stale: (paths) =>
    `a program here has ${paths} open or mounted, and sees the result only if it opens that again, as \`tail -F\` does`,
  refused: (paths) =>
    `not downloaded, because no other machine may write into a repository or a data directory: ${paths}`,
}

function describeConflict({ path, as, because = '', isDeferred }: Conflict): string {
  const cause = Object.hasOwn(BESIDE, because) ? BESIDE[because] : 'was changed here as well'
  return isDeferred
    ? `${printable(path)} is open in a program here, so the result waits beside it as ${printable(as)}; later commands go on from it, and it gets the name when the program has closed the file`
    : `${printable(path)} ${cause}, so the result lies beside it: ${printable(as)}`
}

/** @param listsAll names every conflict, instead of a few and the command for all. */
export function conflictRemarks(receipt: Receipt, taskId: string, listsAll = false): string[] {
  const {
    damaged = [],
    collisions = [],
    others = [],
  } = Object.groupBy(receipt.beside, ({ because, isCollision }) => {
    if (because === 'damaged') return 'damaged'
    return isCollision && because !== 'steers' ? 'collisions' : 'others'
  })
  const list = (paths: readonly string[]): string =>
    listsAll ? paths.map(printable).join(', ') : formatTruncatedList(paths)
  const named = listsAll ? others : others.slice(0, NAMED_MAX)
  const more = others.length - named.length + (receipt.moreBeside ?? 0)
  const isCut = more > 0 || (!listsAll && collisions.length > NAMED_MAX)
  return [
    damaged.length > 0 &&
      `these results were missing, cut short or filled with NUL bytes, as after a power cut, and have replaced no file here: ${list(damaged.map(({ as }) => as))}; \`populi cp ${taskId}:PATH FOLDER/\` fetches what the worker still has, and \`populi retry\` makes them again`,
    ...named.map(describeConflict),
    collisions.length > 0 &&
      `several commands have written ${formatTruncatedList([...new Set(collisions.map(({ path }) => path))])} in copies of their own, so the other versions lie beside: ${list(collisions.map(({ as }) => as))}; with \`--shared-folder\`, the members of an array on one machine use one copy, and \`--after\` lets one task wait for another`,
    isCut &&
      `${receipt.beside.length + (receipt.moreBeside ?? 0)} results in all lie beside your files${listsAll ? '' : `; \`populi files ${taskId}\` lists them`}`,
    receipt.isFolderReplaced &&
      'the folder was replaced after the submission, and the results are in the new one at that path',
    ...Object.entries(OUTCOME_TEXTS).map(([outcome, text]) => {
      const paths = receipt[outcome as Outcome] ?? []
      return paths.length > 0 && text(list(paths))
    }),
  ].filter((remark) => typeof remark === 'string')
}

/** A checkpoint that the cancel of a task has left on its worker. */
export function findRecentCheckpoint({ folder }: TaskView): string | undefined {
  const isLeft = folder?.home?.state === 'kept' || folder?.unfetched !== undefined
  const path = folder?.stays?.find(({ because }) => because === 'recent')?.path
  return isLeft && path !== undefined ? printable(path) : undefined
}

/** Remarks on the files of a finished task, such as conflicts and pending downloads, one sentence each. */
export function formatDownloadRemarks(task: TaskView, listsAll = false): readonly string[] {
  const { taskId, node = 'the worker', folder } = task
  const { home, checkpoint, stays = [], unfetched } = folder ?? {}
  const lost = Object.entries(LOST).flatMap(([cause, text]) => {
    const paths = stays.filter(({ because }) => because === cause).map(({ path }) => path)
    return paths.length === 0 ? [] : `${text}: ${formatTruncatedList(paths)}`
  })
  const remarks = stays.flatMap(({ path, because }) => {
    if (task.restartsAlways && /(^|\/)\.git$/.test(path))
      return [
        `warning: ${printable(path)} is never downloaded, and a later task may start without it; keep a server's repository in a named path (\`--path\`)`,
      ]
    if (task.restartsAlways && because === 'machine' && !INSTALLED_CODE.test(path))
      return [
        `warning: ${printable(path)} is never downloaded, so a later task may start without it or with an old one, whatever you do in this folder; keep a server's state elsewhere`,
      ]
    if (!Object.hasOwn(STAYS, because)) return []
    const source = quoteForShell([`${taskId}:${relative(`/copy/${folder?.inside ?? ''}`, `/copy/${path}`)}`])
    const hint = because === 'outside' ? `; \`populi cp ${printable(source)} .\` fetches it` : ''
    return [`${printable(path)} stays on ${node}: ${STAYS[because]}${hint}`]
  })
  remarks.push(...lost, ...(folder?.warnings ?? []).map(printable))
  if (folder?.commits !== undefined && home?.state === 'home') {
    const bundle = relative(`/${folder.inside ?? ''}`, `/${bundleNameOf(taskId)}`)
    const fetch = `git fetch ${bundle} 'refs/*:refs/*'`
    // The files of the commits were downloaded, so only the index lags behind a branch that has moved.
    const command = folder.commits === 'head' ? `${fetch} --update-head-ok && git reset -q` : fetch
    remarks.push(`the command has made commits or refs; \`${command}\` imports them`)
  }
  if (unfetched !== undefined)
    remarks.push(
      `${unfetched.node} keeps ${formatFileCountAndSize(unfetched)} that the command has made; \`populi files ${taskId} --get\` brings ${unfetched.files === 1 ? 'it' : 'them'}`,
      ...(task.state === 'cancelled' && unfetched.files > (checkpoint?.home?.files ?? 0)
        ? [LEFT_FILES_WARNING]
        : []),
    )
  const recent = findRecentCheckpoint(task)
  const retryFetches =
    task.state === 'cancelled' && home?.state === 'kept' && (task.array ?? recent) === undefined
  const first =
    !retryFetches && ((unfetched ?? home)?.files ?? 0) > (checkpoint?.home?.files ?? 0)
      ? ', and only after `--get` with the other files'
      : ''
  if (checkpoint?.home !== undefined && home?.state !== 'home')
    remarks.push(
      `its checkpoints came home: ${formatTruncatedList(checkpoint.home.names, checkpoint.home.files)}; \`populi retry ${taskId}\` begins with them${first}`,
      ...conflictRemarks(checkpoint.home, taskId, listsAll),
    )
  if (recent !== undefined)
    remarks.push(
      `its newest checkpoint ${recent} is from the last seconds and may be incomplete, so only \`populi files ${taskId} --get\` brings it`,
    )
  if (home?.small?.files)
    remarks.push(
      `only its small files came home: ${formatTruncatedList(home.small.names, home.small.files)}`,
      ...conflictRemarks(home.small, taskId, listsAll),
    )
  return home === undefined
    ? remarks
    : [...conflictRemarks(home, taskId, listsAll), ...remarks, ...resultRemarks(task, home)]
}

/** How long a worker keeps the results of an ended task. */
const keptMsOf = ({ state }: TaskView): number =>
  state === 'cancelled' ? LIMITS.cancelledResultsKeptMs : LIMITS.resultsKeptMs

function resultRemarks(task: TaskView, home: DownloadStateView): string[] {
  const { taskId, endedUnixMs } = task
  // For a task with a keeper, known file names mean that the results have already moved from the worker to the keeper.
  const node = (task.folder?.isCopy && home.names.length > 0 ? task.submitter : task.node) ?? 'the worker'
  const { state, files, stayed, error } = home
  const remarks: string[] = []
  const removed = state === 'home' ? (home.removed ?? []).filter((path) => !stayed.includes(path)) : []
  if (removed.length > 0) {
    const named =
      home.removed?.length === LIMITS.namedPathsMax
        ? `${formatTruncatedList(removed, 0)} and many more`
        : formatTruncatedList(removed)
    remarks.push(
      `\`--delete\` has deleted ${named}; \`populi files ${taskId} --to FOLDER\` restores them while the store has space`,
    )
  }
  const wasInterrupted = task.state === 'failed' && (task.array ?? task.exitCode ?? task.signal) === undefined
  if (stayed.length > 0 && removed.length === 0 && wasInterrupted)
    remarks.push(
      `the command deleted ${formatTruncatedList(stayed)}, but it was interrupted, so nothing is deleted here`,
    )
  else if (stayed.length > 0 && task.folder?.deletes)
    remarks.push(
      `the command deleted ${formatTruncatedList(stayed)}, but \`--delete\` spares files that were not uploaded, were changed, are open or read-only here, and those that steer populi or git`,
    )
  else if (stayed.length > 0)
    remarks.push(
      `the command deleted ${formatTruncatedList(stayed)}; here ${stayed.length === 1 ? 'it is' : 'they are'} kept, and \`--delete\` would delete ${stayed.length === 1 ? 'it' : 'them'}`,
    )
  // There is no count if the task only deleted files, or ended between two attempts of `--restart always`.
  const kept = files === 0 ? 'the results' : formatFileCountAndSize(home)
  const checkpoints = task.folder?.checkpoint?.home
  const hasOnlyCheckpoints = files === checkpoints?.files && home.bytes === checkpoints.bytes
  if (state === 'kept' && !hasOnlyCheckpoints)
    remarks.push(
      `${node} keeps ${kept}${endedUnixMs === undefined ? '' : ` until ${day(endedUnixMs + keptMsOf(task))}`}; \`populi files ${taskId} --get\` brings ${files === 1 ? 'it' : 'them'}`,
      ...(endedUnixMs === undefined ? [] : [LEFT_FILES_WARNING]),
    )
  if (state === 'waiting') {
    const how =
      task.source === 'worker'
        ? ` until ${task.submitter} is back; \`populi cp ${taskId}:PATH .\` copies a file now`
        : `; \`populi files ${taskId} --get\` brings ${files === 1 ? 'it' : 'them'} now`
    const why =
      error === undefined
        ? how
        : `: ${printable(error.message)}\n  hint: ${printable(error.hint?.replace('files TASK', `files ${taskId}`) ?? '')}`
    remarks.push(`${kept} of the task still ${files === 1 ? 'waits' : 'wait'} on ${node}${why}`)
  }
  return remarks
}

/** Whether the results of an ended task are on their way to its folder. */
export function hasArrivingResults(task: TaskView, nowUnixMs: number): boolean {
  const { folder, source, partOf } = task
  if (folder?.isArriving === true && folder.home === undefined)
    return source !== 'history' && partOf === undefined
  const isExpected = folder?.home?.state === 'waiting' || Boolean(folder?.unfetched?.expected)
  return isExpected && findWaitingResults(task, nowUnixMs) !== undefined
}

/** The results of an ended task that another machine still keeps for `populi files --get`. */
export function findWaitingResults(task: TaskView, nowUnixMs: number): (Size & { node: string }) | undefined {
  const { folder, partOf, endedUnixMs, source } = task
  if (folder === undefined || endedUnixMs === undefined || partOf !== undefined || source === 'history')
    return undefined
  const { home, unfetched, isCopy } = folder
  const waiting = home?.state === 'home' ? undefined : home
  const isAtKeeper = isCopy === true && waiting !== undefined && waiting.names.length > 0
  if (nowUnixMs - endedUnixMs > (isAtKeeper ? LIMITS.gatheredResultsKeptMs : keptMsOf(task))) return undefined
  return (
    unfetched ?? (waiting && { ...waiting, node: (isAtKeeper ? task.submitter : task.node) ?? 'its worker' })
  )
}
