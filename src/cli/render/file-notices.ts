/** The notices that follow from the view of a task. */

import { basename, isAbsolute, relative } from 'node:path'
import {
  bundleNameOf,
  type Conflict,
  formatFirstFew,
  fromWarnings,
  isDataCacheName,
  LIMITS,
  listLeftFileNotices,
  NAMED_MAX,
  type Notice,
  type NoticeCode,
  notice,
  type Outcome,
  PROJECT_TOOLS,
  quoteForShell,
  type Receipt,
  toUserPath,
} from '../../base/index.ts'
import type { ExcludedPathView, TaskView } from '../../node/control/index.ts'
import type { DownloadState } from '../../task/index.ts'
import { formatFileCountAndSize, type InputReport, keptMsOf } from './files.ts'
import { listMissedPathNotices } from './missed-paths.ts'
import { moment } from './time.ts'

type Folder = NonNullable<TaskView['folder']>

/** The notices of a submission. @param start the user's current subfolder, to which `--with` is relative. */
export function listUploadNotices(
  sent: NonNullable<Folder['sent']>,
  start = '',
  plan?: Pick<InputReport, 'covers'>,
): Notice[] {
  const unknown = sent.leftOut.filter((one) => one.isNew && !plan?.covers(one))
  const paths = unknown.map((one) => relativeToStart(one, start))
  const options = quoteForShell(paths.slice(0, NAMED_MAX).flatMap((path) => ['--with', path]))
  const envFile = paths.find((path) => PROJECT_TOOLS.envFiles.test(path))
  const refusal = envFile
    ? `, and a line \`${basename(envFile)}\` in .populiignore keeps it here without this notice`
    : ''
  const advice = `\`${options}\` uploads ${paths.length === 1 ? 'it' : 'those'}${refusal}${formatDatasetAdvice(unknown, start)}`
  return [...fromWarnings(sent), ...notice('files.not_uploaded', { cause: '', paths, advice })]
}

/** The size is unknown for a folder with very many files. */
export function formatDatasetAdvice(leftOut: readonly ExcludedPathView[], start = ''): string {
  const data = leftOut.find(
    ({ path, because, isFolder, bytes = Number.POSITIVE_INFINITY }) =>
      isFolder && !/[*:]/.test(path) && (because === 'leads_out' || bytes >= LIMITS.datasetAdvisedBytesMin),
  )
  const option = data && quoteForShell(['--dataset', relativeToStart(data, start)])
  return option ? `, and for data that is only read, \`${option}\` keeps one copy on each worker` : ''
}

export const relativeToStart = ({ path }: Pick<ExcludedPathView, 'path'>, start = ''): string =>
  isAbsolute(path) ? path : relative(`/${start}`, `/${path}`)

const CONFLICT_CAUSES: Readonly<Record<string, string>> = {
  unseen: 'exists here and the command has not seen it',
  kind: 'is a folder on one machine and not on the other',
  protected: 'is read-only here',
  open: 'is open or mounted in a program here, whose later writes would be lost',
  name: 'and another result have the same name on this disk',
  invalid: 'is no valid name on this disk',
  steers: 'is a configuration file of populi or git',
}

/** The outcomes that need only their list. Deletions depend on the task, and `listResultNotices` has them. */
const OUTCOME_CODES = {
  merged: 'files.merged',
  deduplicated: 'files.deduplicated',
  recreated: 'files.recreated',
  stale: 'files.stale',
} as const satisfies Partial<Record<Outcome, NoticeCode>>

const SAVED_FOLDER = /^\/(.*?\/)?files\/displaced\/\d+\//s
const isInStore = (path: string): boolean => SAVED_FOLDER.test(path)
const withoutSavedFolder = (path: string): string => toUserPath(path.replace(SAVED_FOLDER, ''))
const withoutConflictLabel = (path: string): string => path.replace(/\.from-[^/]+-\d+(?=(\.[^/]*)?$)/, '')

function describeConflict({ path, as, because = '', isDeferred }: Conflict): Notice[] {
  const known = Object.hasOwn(CONFLICT_CAUSES, because)
    ? CONFLICT_CAUSES[because]
    : 'was changed here as well'
  const until = '; later commands go on from it, and it gets the name when the program has closed the file'
  return notice('files.conflict', {
    path,
    cause: isDeferred ? 'is open in a program here' : known,
    as: isDeferred ? as + until : as,
  })
}

/** @param listsAll names every path of a list, instead of the first few. */
export function listReceiptNotices(receipt: Receipt | undefined, task: string, listsAll = false): Notice[] {
  const list = (paths: readonly string[] = []): string | readonly string[] =>
    listsAll && paths.length > 0 ? paths.join(', ') : paths
  const {
    damaged = [],
    unlisted = [],
    collisions = [],
    others = [],
  } = Object.groupBy(receipt?.beside ?? [], ({ because, isCollision }) => {
    if (because === 'damaged' || because === 'unlisted') return because
    return isCollision && because !== 'steers' ? 'collisions' : 'others'
  })
  const restore = `\`populi files ${task} --restore\``
  const outside = (paths: readonly string[] = []): string[] =>
    paths.filter(isInStore).map((path) => (listsAll ? path : withoutSavedFolder(path)))
  const inside = (paths: readonly string[] = []): string[] => paths.filter((path) => !isInStore(path))
  const after = (text: string, paths: readonly string[]): string | undefined =>
    paths.length === 0 ? undefined : text + (listsAll ? paths.join(', ') : formatFirstFew(paths))
  const contested = [
    ...new Set(outside(receipt?.collided).map((path) => withoutConflictLabel(withoutSavedFolder(path)))),
  ]
  const locate = (paths: readonly string[] = []): string | undefined =>
    [
      after('those are now ', inside(paths)),
      after(`${restore} brings them back, for 30 days: `, outside(paths)),
    ]
      .filter(Boolean)
      .join('; ') || undefined
  return [
    notice('files.damaged', { paths: list(damaged.map(({ as }) => as)), task }),
    others.flatMap(describeConflict),
    notice('inputs.unlisted_results', {
      paths: list(unlisted.map(({ path }) => path)),
      folder: [...new Set(unlisted.map(({ as }) => as.replace(/\/.*/s, '')))],
    }),
    notice('files.collision', {
      paths: [...new Set(collisions.map(({ path }) => path))],
      outcome: after(
        'the other versions were saved as ',
        collisions.map(({ as }) => as),
      ),
    }),
    notice('files.collision', {
      paths: list(contested.filter((path) => listsAll || !isDataCacheName(path))),
      outcome: `the last one counts, and for 30 days ${restore} puts the other versions beside it`,
    }),
    notice('dataset.files_replaced', {
      paths: list([...new Set(receipt?.ofDatasets?.map(withoutSavedFolder))]),
      advice:
        outside(receipt?.ofDatasets).length > 0
          ? `${restore} applies the new ones, for 30 days`
          : 'move the new ones to their places',
    }),
    receipt?.isFolderReplaced ? notice('files.folder_replaced', {}) : [],
    Object.entries(OUTCOME_CODES).flatMap(([outcome, code]) =>
      notice(code, { paths: list(receipt?.[outcome as Outcome]) }),
    ),
    notice('files.displaced', {
      cause:
        'the task was restarted, and these results replace files that you had fetched from another attempt',
      where: locate(receipt?.setAside),
    }),
    notice('files.displaced', {
      cause: 'results have displaced files of yours that were ignored or not uploaded',
      where: locate([...(receipt?.displaced ?? []), ...inside(receipt?.collided)]),
    }),
    notice('files.displaced', {
      cause: 'these checkpoints were not known to be complete, so each name has its earlier version, or none',
      where: locate(receipt?.incomplete),
    }),
    notice('files.displaced', {
      cause: 'a save that may be unfinished has replaced these checkpoints',
      where: locate(receipt?.replaced),
    }),
    notice('files.not_deleted', {
      what: after(
        'the results lie among older files that the command did not get: ',
        receipt?.leftOver ?? [],
      ),
      cause: 'it can delete them only with `--with FOLDER --delete`',
    }),
    // The command would have deleted them at home too, without a word.
    notice('files.displaced', {
      cause: 'the command has deleted results of earlier ones',
      where: locate(listsAll ? receipt?.outdated : inside(receipt?.outdated)),
    }),
    notice('files.refused', {
      cause: 'no other machine may write into a repository or a data directory',
      paths: list(receipt?.refused),
    }),
    notice('files.refused', {
      cause: `this disk has no symbolic links (\`populi files ${task} --to FOLDER\` makes them on another)`,
      paths: list(receipt?.unlinked),
    }),
  ].flat()
}

/** Members that each make the same file in a data set, such as a cache, have lost nothing. */
const withoutEqualData = (receipt: Receipt, { datasets = [] }: TaskView): Receipt => ({
  ...receipt,
  deduplicated: receipt.deduplicated?.filter(
    (path) => !datasets.some(({ name }) => path.startsWith(`${toUserPath(name)}/`)),
  ),
})

const LOST_ATTRIBUTES = {
  hard_link: 'the command has made hard links, which are downloaded as separate files',
  mode: 'folders arrive writable, and files arrive readable and without setuid or setgid',
  leads_out: 'links that lead out of the folder are not downloaded',
  pipe: 'named pipes are not downloaded',
}
const STAY_CAUSES: Readonly<Record<string, string>> = {
  foreign:
    'it is downloaded too, but belongs to another account, so only root can free its space, in `files/deleted` of the data directory; `docker run --user` avoids that',
  too_deep: 'its folders are nested too deeply',
  git_failed: 'git could not read its new commits there, and the next task replaces it',
  sent_cache: 'of a cache, only the uploaded files are downloaded, and no new ones',
  outside: 'it lies outside of the folder, and is deleted with the copy',
  recent: 'a checkpoint of the last seconds, which may be incomplete, comes only with `--get`',
}
/** Unlike a cache, these folders hold no state of a server. */
const INSTALLED_CODE = /(^|\/)(\.?venv|node_modules|__pycache__)$/

function listLeftPathNotices(view: TaskView, folder: Folder): Notice[] {
  const { taskId: task, restartsAlways } = view
  const node = view.node ?? 'the worker'
  const { stays = [], inside, home, unfetched } = folder
  const pathsFor = (...causes: string[]): string[] =>
    stays.flatMap(({ path, because }) => (causes.includes(because) ? path : []))
  const explain = (path: string, because: string): string | undefined => {
    if (restartsAlways && because === 'machine' && !INSTALLED_CODE.test(path))
      return "a later task may start without it, so keep a server's state elsewhere, such as in a `--path`"
    if (
      !Object.hasOwn(STAY_CAUSES, because) ||
      pathsFor('dataset_added', 'dataset_changed').includes(path) ||
      (because === 'recent' && home?.state !== 'kept' && !unfetched)
    )
      return undefined
    const source = quoteForShell([`${task}:${relative(`/copy/${inside ?? ''}`, `/copy/${path}`)}`])
    return (
      STAY_CAUSES[because] +
      (['outside', 'sent_cache'].includes(because) ? `; \`populi cp ${source} .\` fetches it` : '')
    )
  }
  return [
    ...stays.flatMap(({ path, because }) =>
      notice('files.not_downloaded', { path, node, cause: explain(path, because) }),
    ),
    ...listLeftFileNotices(stays, node, task, inside).map(({ code, text }) => ({ code, text })),
    ...notice('files.checkpoints_unused', {
      cause: `were not known to be complete when the command ended, and \`populi files ${task} --get\` saves them outside of the folder`,
      paths: home?.state === 'kept' ? pathsFor('incomplete') : [],
    }),
    ...notice('files.checkpoints_unused', {
      cause:
        'were written just before the command ended and may be incomplete or from different saves, but no earlier ones were fetched',
      paths: pathsFor('unproven'),
    }),
    ...notice('files.other_folder', {
      subject: pathsFor('names_copy'),
      place: `the copy of this folder on ${node}, which a program here cannot follow`,
      effect: 'it names this folder',
    }),
    ...notice('files.cache_kept', { node, paths: pathsFor('machine', 'kept'), task }),
    ...Object.entries(LOST_ATTRIBUTES).flatMap(([because, cause]) =>
      notice('files.attributes_lost', { cause, paths: pathsFor(because) }),
    ),
  ]
}

function buildImportCommand(task: string, { commits, stays = [], inside }: Folder): string | undefined {
  const has = (cause: string): boolean => stays.some(({ because }) => because === cause)
  const at = (path: string): string => relativeToStart({ path }, inside)
  if (has('unbundled'))
    return `git fetch ${at(`commits-${task}.git`)} 'refs/heads/*:refs/heads/task-${task}-*'`
  if (commits === undefined) return undefined
  // The files of the commits were downloaded, so only the index lags behind a branch that has moved.
  const reset = commits === 'head' ? ' --update-head-ok && git reset -q' : ''
  const objects = '"$(git rev-parse --git-common-dir)/lfs/objects"'
  const large = has('lfs')
    ? ` && mkdir -p ${objects} && cp -Rf ${at(`commits-${task}.lfs`)}/. ${objects}`
    : ''
  return `git fetch ${at(bundleNameOf(task))} 'refs/*:refs/*'${reset}${large}`
}

/** The notices about the files of a task, such as conflicts and pending downloads. */
export function listFileNotices(view: TaskView, listsAll = false): (Notice & { task: string })[] {
  const { taskId: task, folder } = view
  if (folder === undefined) return []
  const { home, unfetched } = folder
  const checkpoints = home?.state === 'home' ? undefined : folder.checkpoint?.home
  return [
    unfetched
      ? notice('files.waiting', {
          node: unfetched.node,
          files: formatFileCountAndSize(unfetched),
          detail: '',
          task,
        })
      : [],
    home ? listResultNotices(view, folder, home) : [],
    [home, checkpoints, home?.small].flatMap((receipt) =>
      listReceiptNotices(receipt && withoutEqualData(receipt, view), task, listsAll),
    ),
    checkpoints
      ? notice('files.checkpoints_downloaded', {
          paths: formatFirstFew(checkpoints.names, checkpoints.files),
          task,
        })
      : [],
    home?.state === 'home' ? notice('files.commits', { command: buildImportCommand(task, folder) }) : [],
    listMissedPathNotices(view),
    listLeftPathNotices(view, folder),
    fromWarnings(folder),
  ].flatMap((all) => all.map((one) => ({ ...one, task })))
}

function listResultNotices(view: TaskView, folder: Folder, home: DownloadState): Notice[] {
  const { taskId: task, endedUnixMs, source, submitter } = view
  const { state, files, stayed, error, small } = home
  // For a task with a keeper, known file names mean that the results have already moved from the worker to the keeper.
  const node = (folder.isCopy && home.names.length > 0 ? submitter : view.node) ?? 'the worker'
  const removed = state === 'home' ? (home.removed ?? []).filter((path) => !stayed.includes(path)) : []
  const isCut = home.removed?.length === LIMITS.namedPathsMax
  const wasInterrupted = view.state === 'failed' && (view.array ?? view.exitCode ?? view.signal) === undefined
  const cause =
    wasInterrupted && removed.length === 0
      ? 'it was interrupted, so nothing is deleted here'
      : folder.deletes
        ? '`--delete` spares files that were not uploaded, were changed, are open or read-only here, or configure populi or git'
        : 'without `--delete` nothing is deleted here'
  const checkpoints = folder.checkpoint?.home
  const hasOnlyCheckpoints =
    state === 'kept' && files === checkpoints?.files && home.bytes === checkpoints.bytes
  const detail = [
    state === 'kept' &&
      endedUnixMs !== undefined &&
      ` until ${moment(endedUnixMs + keptMsOf(view)).slice(0, 10)}`,
    state === 'waiting' &&
      source === 'worker' &&
      ` until ${submitter} is back, and \`populi cp ${task}:PATH .\` copies a file now`,
    small?.files && `, and only the small ones were downloaded: ${formatFirstFew(small.names, small.files)}`,
  ]
  const hint = error?.hint?.replace('files TASK', `files ${task}`)
  return [
    notice('files.deleted', { paths: isCut ? `${formatFirstFew(removed, 0)} and many more` : removed, task }),
    notice('files.not_deleted', {
      what: stayed.length > 0 ? `the command deleted ${formatFirstFew(stayed)}` : undefined,
      cause,
    }),
    state === 'home' || hasOnlyCheckpoints
      ? []
      : state === 'waiting' && error
        ? notice('files.download_failed', {
            node,
            error: [
              error.message,
              hint,
              small?.files && `the small ones were downloaded: ${formatFirstFew(small.names, small.files)}`,
            ]
              .filter(Boolean)
              .join('; '),
          })
        : // There is no count if the task only deleted files, or ended between two attempts of `--restart always`.
          notice('files.waiting', {
            node,
            files: files === 0 ? 'the results' : formatFileCountAndSize(home),
            detail: detail.filter(Boolean).join(''),
            task,
          }),
  ].flat()
}
