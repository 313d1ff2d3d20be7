/** The hook `folders`: scans the folders of this node's tasks, and keeps the snapshots that their workers get. */

import { existsSync } from 'node:fs'
import { isAbsolute, join, relative, resolve } from 'node:path'
import {
  CodedError,
  formatSize,
  fromWarnings,
  includesTask,
  isAtOrBelow,
  keepsCopy,
  LIMITS,
  listDatasetOptions,
  listTasksOfRanges,
  type Notice,
  notice,
  quoteForShell,
  type Resources,
  rangesOfDependencies,
  rangesOfTask,
  readOutsidePaths,
  serverKeyOf,
  type TaskId,
  toCodedError,
  toWarnings,
} from '../../../base/index.ts'
import { countNumbersInRanges } from '../../../base/values/index.ts'
import { type RunRequest, runRequestSchema, type TaskView, toJson } from '../../../node/control/index.ts'
import type { RescannedFolder, Submission } from '../../../node/index.ts'
import { buildTaskView, newTaskNames, sleep } from '../../../node/index.ts'
import { isDiskError, type TaskRecord, uploadedFolderOf } from '../../../task/index.ts'
import { sharePathsAcrossFolders } from '../core/index.ts'
import type { FilesOpRequest, FolderScan, ScanSummary } from '../process/index.ts'
import type { Survey, SurveyRequest } from '../spec.ts'
import { listDatasetParts } from './chain-folders.ts'
import type { FilesContext } from './context.ts'
import {
  type FolderTask,
  warnAboutGivenUp,
  warnAboutLeftFiles,
  warnAboutOpenTasks,
} from './earlier-task-warnings.ts'
import type { KeeperFiles } from './keeper-files.ts'
import { forgetTaskFiles, mayWriteResults } from './result-transfers.ts'
import { checkServerData, type EarlierServer } from './server-data.ts'
import { findUnsentDatasetChanges } from './unsent-dataset-changes.ts'

const RETRY_MS = 30_000
const DOWNLOAD_POLL_MS = 1000
/** Linux opens no longer path. */
const PATH_CHARS_MAX = 4096

interface FolderSnapshotsInit extends FilesContext {
  readonly listOpenTasks: () => TaskId[]
  readonly listTasks: (folder: string) => readonly FolderTask[]
  readonly findHanded: KeeperFiles['findHanded']
  /** Asks a node to measure how many bytes it has free for task files. */
  readonly askFreeSpace: (node: string) => Promise<number>
}

export class FolderSnapshots {
  private readonly init: FolderSnapshotsInit

  constructor(init: FolderSnapshotsInit) {
    this.init = init
  }

  /**
   * Scans and snapshots a new task's folder. A dry run stores nothing.
   * @returns the request, with the task's id and idempotency key in `names`, and the scan summary `sent` (undefined if the task has no
   * folder).
   * @throws CodedError `files.stays_here`, `files.no_room_there`, …
   */
  async scan(
    request: RunRequest,
    isDryRun = false,
  ): Promise<{ request: RunRequest; sent: ScanSummary | undefined }> {
    const { folder, argv, on } = request
    if (folder === undefined) return { request, sent: undefined }
    const { client, clock, node } = this.init
    const { names = newTaskNames() } = request
    const { path, also, keep, checkpoint } = folder
    const ofFolder = this.init.listTasks(path).filter((one) => one.folder?.path === path)
    const key = serverKeyOf(request.demand?.resources)
    // A server finds the data of its earlier tasks in place.
    const earlier = ofFolder.filter(({ server }) => key === undefined || server !== key)
    const isNewServer = keepsCopy(request.demand?.resources) && request.typedOn === undefined
    const servers = isNewServer ? await this.readServers(path, ofFolder) : []
    const others = servers.filter(({ task }) => earlier.includes(task))
    const aboutServers = checkServerData(request.name, others, (name) => existsSync(resolve(path, name)))
    const before =
      request.tasksBefore ??
      request.after?.map(({ taskId }) => buildTaskView(node.submitter.find(taskId).task.record)) ??
      []
    const after = rangesOfDependencies(this.withIndirect(before), request.folderSeen?.after)
    const delivered = before.filter(
      (one) =>
        !one.members &&
        one.folder?.path === path &&
        one.folder.home?.state === 'home' &&
        one.folder.home.files > 0,
    )
    // The results of another folder are not layered onto the snapshot, so they need a rescan.
    const listPaths = (folder: string, resources: Resources | undefined): string[] => [
      folder,
      ...readOutsidePaths(resources).paths,
    ]
    const ownPaths = listPaths(path, request.demand?.resources)
    const nested = listTasksOfRanges(after)
      .map((id) => node.submitter.get(id)?.task.record)
      .find(
        (one) =>
          one?.folder &&
          sharePathsAcrossFolders(listPaths(one.folder.path, one.demand.resources), ownPaths) &&
          mayWriteResults(one),
      )
    const followsEdits = nested !== undefined || folder.followsEdits
    // A `--with` path need not exist yet, because an earlier task may create it.
    const isLater = request.after !== undefined
    const start = startOf(argv, folder)
    const target = {
      task: names.taskId,
      folder: path,
      start,
      checkpoint,
      isDryRun,
      // Unlike `submit`, `run` acknowledges nothing before its end.
      syncsLater: request.attached !== false,
    }
    const own = {
      ...target,
      ...describeSubmission(request),
      also: isLater ? [] : also,
      alsoIfThere: [
        ...(folder.alsoIfThere ?? []),
        ...(isLater ? also : []),
        ...(checkpoint === undefined ? [] : [checkpoint]),
      ],
      after,
      delivered: delivered.map(({ taskId }) => taskId),
      followsEdits,
      outside: readOutsidePaths(request.demand?.resources),
      serverCommits: request.folderSeen?.serverCommits,
    }
    const chooseSource = (): FilesOpRequest<'scan'> => {
      if (folder.snapshot && !followsEdits) return { kind: 'pool', ...target, snapshot: folder.snapshot }
      if (request.sameCodeAs !== undefined) return { kind: 'repeat', ...own, sameCodeAs: request.sameCodeAs }
      return {
        kind: 'scan',
        head: folder.head,
        ...own,
        // An ignored file of a server is its data, which the one here must not replace.
        named: keepsCopy(request.demand?.resources) ? [] : listNamedPaths(argv, folder),
        found: folder.found,
        keep,
        serverData: servers.flatMap(({ downloaded }) => downloaded),
        awaited: { tasks: this.init.listOpenTasks(), atUnixMs: clock.wall() },
        startsAtOnce: request.attached !== false && request.array === undefined,
      }
    }
    const seen = await client.call('scan', chooseSource())
    try {
      const { inside } = request.environment ?? {}
      const isInEnvironment = inside !== undefined && isAtOrBelow(start, inside)
      if (seen.hasStart !== true && !isLater && !isInEnvironment) requireStart(start, folder, seen)
      const folderBytes = await this.sizeFor(on, seen.bytes)
      // Do not report an excluded path that was created only on the target machine: that machine already has it.
      const leftOut = seen.leftOut
        .filter(({ madeOn }) => madeOn?.length !== 1 || madeOn[0] !== on)
        .map((one) =>
          Object.values(request.secrets ?? {}).includes(join(path, one.path))
            ? { ...one, isNew: false }
            : one,
        )
      const open = request.sameCodeAs ? [] : earlier.filter(({ taskId }) => !includesTask(after, taskId))
      const notices = [
        ...warnAboutLeftFiles(before, path),
        ...warnAboutGivenUp(request, ofFolder),
        ...aboutServers,
        ...warnAboutOpenTasks(request, open, seen.hasCheckpoints === true),
        ...fromWarnings(seen),
        ...(nested && !folder.followsEdits ? warnAboutNested(nested) : []),
      ]
      if (isDryRun) await client.call('forget', { task: names.taskId })
      const { files, bytes, unsaved, uploaded } = seen
      const folderSeen = {
        git: seen.git,
        code: seen.code,
        after: seen.after,
        named: seen.named,
        privatePaths: seen.privatePaths,
      }
      return {
        request: {
          ...request,
          folder: { ...folder, followsEdits },
          names,
          folderBytes,
          folderSeen,
        },
        sent: {
          files,
          bytes,
          leftOut,
          ...toWarnings(notices),
          ...(unsaved && { unsaved }),
          ...(uploaded && { uploaded }),
        },
      }
    } catch (thrown) {
      await client.call('forget', { task: names.taskId })
      throw thrown
    }
  }

  async survey(request: SurveyRequest): Promise<Survey> {
    const { client, registry, node } = this.init
    const named = listNamedPaths(request.argv, { path: request.folder, inside: request.inside })
    const trusted = node.hooks.one('trustedWorkers')?.() ?? []
    const untrusted = node.membership
      .members()
      .flatMap(({ peer, nodeId }) =>
        registry.roleOf(peer) === 'worker' && !trusted.includes(peer) ? nodeId : [],
      )
    return { ...(await client.call('survey', { request, named })), untrusted }
  }

  /** A task without a folder does not carry the ranges of its dependencies, so those are looked up. */
  private withIndirect(direct: readonly TaskView[]): TaskView[] {
    const find = (id: TaskId): ReturnType<KeeperFiles['findHanded']> => {
      const record = this.init.node.submitter.get(id)?.task.record
      if (record === undefined) return this.init.findHanded(id)
      return { task: buildTaskView(record), after: record.submittedAfter }
    }
    const found = new Map(direct.map((one) => [one.taskId, one]))
    for (const { taskId, folder, successor } of found.values()) {
      const before = folder ? [] : (find(taskId)?.after ?? []).map((one) => one.taskId)
      for (const id of successor ? [...before, successor] : before) {
        const task = found.has(id) ? undefined : find(id)?.task
        if (task) found.set(id, task)
      }
    }
    return [...[...found.values()].slice(direct.length).reverse(), ...direct]
  }

  private async readServers(folder: string, tasks: readonly TaskView[]): Promise<EarlierServer[]> {
    const servers: EarlierServer[] = []
    for (const task of tasks.filter((one) => one.restartsAlways)) {
      const logged = await this.init.client.call('readReceipt', {
        folder,
        tasks: rangesOfTask(task),
        withPaths: true,
      })
      // The result log keeps only the newest results.
      const conflicts = (logged?.receipt ?? task.folder?.home)?.beside ?? []
      servers.push({ task, downloaded: logged?.paths ?? [], conflicts })
    }
    return servers
  }

  /**
   * Checks that the folder fits on the requested node.
   * @returns the size that placement must check, or `undefined` if the node itself confirmed the space, since its advertised value may be
   * stale.
   */
  private async sizeFor(node: string | undefined, bytes: number): Promise<number | undefined> {
    if (node === undefined) return bytes
    const peer = this.init.registry.peerOf(node)
    const advertised = peer && this.init.node.membership.member(peer)?.record?.files_room_bytes
    if (bytes <= (advertised ?? bytes)) return bytes
    // If the node does not answer, assume that the folder fits. Placement handles unreachable nodes, which may come back.
    const space = await this.init.askFreeSpace(node).catch(() => bytes)
    if (bytes <= space) return undefined
    throw new CodedError('files.no_room_there', { node, room: formatSize(space), needed: formatSize(bytes) })
  }

  async rescan({ taskId: task, folder, work, demand }: TaskRecord): Promise<RescannedFolder> {
    if (folder === undefined) return {}
    const { path, also = [], named = [], keep, after, head } = folder
    const alsoIfThere = [also, named, uploadedFolderOf(work)?.checkpoint ?? []].flat()
    const request = { task, folder: path, also: [], alsoIfThere, keep, after, head }
    const {
      git,
      code,
      privatePaths = [],
    } = await this.init.client.call('scan', {
      kind: 'rescan',
      ...request,
      outside: readOutsidePaths(demand.resources),
      followsEdits: true,
      startsAtOnce: true,
    })
    const all = [...new Set([...named, ...privatePaths])].slice(0, LIMITS.namedPathsMax)
    return { git, code, privatePaths: all.length > 0 ? all : undefined }
  }

  async addDependency(later: Submission, earlier: Submission): Promise<string | CodedError | undefined> {
    const { record } = earlier.task
    const chain = rangesOfDependencies(this.withIndirect([buildTaskView(record)]))
    const refusal = findUnsentDatasetChanges(this.init.node.submitter, later.task.record, record, chain)
    if (refusal !== undefined) return refusal
    for (let tries = 1; ; tries++) {
      try {
        await this.addResults(later, earlier.task.record)
        return await this.awaitResultsInDatasets(later, earlier.task.record)
      } catch (thrown) {
        const { code, message } = toCodedError(thrown)
        // The old task of a server has stopped by now, so a passing fault must not end its successor.
        const mayPass = isDiskError(code) || code === 'files.process_lost'
        if (!mayPass || tries >= LIMITS.taskDiskErrorsMax)
          return `its folder cannot be uploaded after task ${earlier.task.taskId}: ${message}`
      }
      await sleep(this.init.scheduler, RETRY_MS)
    }
  }

  private async addResults(later: Submission, earlier: TaskRecord): Promise<void> {
    const { folder, taskId: task } = later.task.record
    if (folder === undefined || later.isEnded) return
    const ranges = rangesOfDependencies(this.withIndirect([buildTaskView(earlier)]))
    if (!ranges.every(([first]) => folder.after?.some(([known]) => known === first))) {
      await this.init.client.call('addDependencies', { task, ranges })
      const after = rangesOfDependencies([], [...(later.task.record.folder?.after ?? []), ...ranges])
      later.handle({ type: 'folder-updated', change: { after } })
    }
    if (folder.followsChanges === true) await later.rescan()
  }

  /**
   * A worker takes a data set from its source, so a keeper holds the task until the results in it have arrived there (ADR 0129).
   * @returns why they never will.
   */
  private async awaitResultsInDatasets(later: Submission, earlier: TaskRecord): Promise<string | undefined> {
    const { client, scheduler, node } = this.init
    const { folder, typedOn, demand, datasets = [] } = later.task.record
    if (folder === undefined || typedOn === undefined) return undefined
    const tasks = rangesOfDependencies(this.withIndirect([buildTaskView(earlier)]))
    const chain = listTasksOfRanges(tasks).flatMap((id) => node.submitter.get(id)?.task.record ?? [])
    const parts = listDatasetOptions(demand.resources).flatMap((option) => {
      if (!option.startsWith(`${typedOn}:`) || datasets.some((one) => one.option === option)) return []
      const end = option.lastIndexOf(':')
      const dataset = {
        source: typedOn,
        path: option.slice(typedOn.length + 1, end),
        name: option.slice(end + 1),
      }
      return listDatasetParts(chain, dataset, { ownFolder: folder.path }).map((part) => ({
        part,
        dataset: dataset.name,
      }))
    })
    for (const { part, dataset } of parts) {
      const find = (since?: number) => client.call('findResultsInFolder', { ...part, tasks, since })
      let { pending } = await find()
      if (pending !== undefined) later.handle({ type: 'dependency-delayed', taskId: earlier.taskId, dataset })
      while (pending !== undefined && !later.isEnded) {
        await sleep(scheduler, DOWNLOAD_POLL_MS)
        const found = await find(pending - 1)
        if (found.makers.length === 0)
          return `the results of task ${earlier.taskId} in the data set ${dataset} expired before ${typedOn} downloaded them`
        pending = found.pending
      }
    }
    return undefined
  }

  release({ taskId: task, partOf, folder }: TaskRecord): void {
    if (partOf === undefined || folder?.followsChanges === true)
      forgetTaskFiles(this.init, { task, only: 'snapshot' })
  }
}

const warnAboutNested = ({ taskId, folder }: TaskRecord): Notice[] =>
  notice('files.follows_edits', {
    version: 'its folder as it is when its turn comes, with your edits',
    cause: `task ${taskId} in --after runs in ${folder?.path}; a populi.project.toml above both gives them the same folder`,
  })

function describeSubmission({
  asTyped,
  retryOf,
  demand,
  array,
}: RunRequest): Pick<FolderScan, 'retryOf' | 'submission'> {
  const isStored = ([field]: [string, unknown]): boolean =>
    field in runRequestSchema.shape && field !== 'secretValues'
  const request = asTyped && Object.fromEntries(Object.entries(asTyped).filter(isStored))
  const members = array ? countNumbersInRanges(array.indices) : 0
  // A server is retried in order to get new code.
  const compared = keepsCopy(demand?.resources) ? undefined : retryOf
  return { retryOf: compared, submission: request && { request: toJson(request), members } }
}

type Folder = NonNullable<RunRequest['folder']>

/** The path that the command needs in order to start: its program if that is a relative path, otherwise its working folder. */
function startOf([program = '']: readonly string[], { inside = '' }: Folder): string {
  return join(inside, program.includes('/') && !isAbsolute(program) ? program : '')
}

/** The words of the command that could be paths in the folder, also after `=`. A shell's script is no path. */
export function listNamedPaths(
  argv: readonly string[],
  { path, inside = '' }: Pick<Folder, 'path' | 'inside'>,
): string[] {
  const isScript = (at: number): boolean => /(^|\/)\w*sh$/.test(argv[0] ?? '') && argv[at - 1] === '-c'
  const words = argv.flatMap((word, at) =>
    isScript(at) || word.length > PATH_CHARS_MAX ? [] : [word, word.slice(word.indexOf('=') + 1)],
  )
  return [...new Set(words.map((word) => relative(path, resolve(path, inside, word))))].filter(
    (one) => one !== inside && one !== '' && !/^\.\.(\/|$)/.test(one),
  )
}

/** Checks that the command's program or working folder will be uploaded. @throws CodedError `files.of_this_machine`, `files.stays_here` */
function requireStart(needed: string, { inside: start = '', setup }: Folder, { leftOut }: ScanSummary): void {
  const stays = leftOut.find(({ path }) => isAtOrBelow(needed, path))
  // An excluded path may still exist on the worker, created by the setup (a virtual environment) or an earlier command (a cache or kept path).
  const isMade = stays?.because === 'machine' && (setup !== undefined || stays.by !== undefined)
  if (stays === undefined || isMade) return
  const path = relative(`/${start}`, `/${stays.path}`) || '.'
  if (stays.because === 'machine') throw new CodedError('files.of_this_machine', { path })
  throw new CodedError('files.stays_here', { path, quoted: quoteForShell([path]) })
}
