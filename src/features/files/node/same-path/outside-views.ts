/** Gives a command the paths outside its folder that travel with it (ADR 0144). */

import { statSync } from 'node:fs'
import { homedir, userInfo } from 'node:os'
import { join } from 'node:path'
import {
  CodedError,
  formatFirstFew,
  isAtOrBelow,
  listDatasetOptions,
  notice,
  OUTSIDE_FOLDER,
  type OutsidePaths,
  readOutsidePaths,
  resolvePathWord,
  tryOrUndefined,
} from '../../../../base/index.ts'
import type { Host } from '../../../../node/index.ts'
import type { Command, WorkerTask } from '../../../../task/index.ts'
import { findOutsideRefusal, isDataList } from '../../core/index.ts'
import {
  locateInCopy,
  locateInHome,
  type OutsideFacts,
  planOutsideLayout,
} from '../../core/outside-layout.ts'
import { isPlainAbsolutePath } from '../../core/same-path.ts'
import { type CopyMounts, type Mount, resolveMountPoint } from './mounts.ts'
import {
  findInCopy,
  hasData,
  kindOf,
  linkBeside,
  makeFrame,
  removeFrame,
  takeMovedOutputs,
  unlinkBeside,
} from './outside-files.ts'
import { readScripts } from './scripts.ts'
import { namesOutsidePath } from './translation.ts'
import type { View } from './views.ts'

/** The `$HOME` of this machine's commands. */
export const findCommandHome = ({ config }: Host): string =>
  config.commandsEnv['HOME'] ?? tryOrUndefined(() => userInfo().homedir) ?? homedir()

/** The paths are another machine's word, and become part of paths in the copy. */
export function readPlainOutsidePaths({ resources }: WorkerTask): OutsidePaths {
  const all = readOutsidePaths(resources)
  return { ...all, paths: all.paths.filter(isPlainAbsolutePath) }
}

export class OutsideViews {
  private readonly host: Host
  private readonly mounts: CopyMounts
  /** By copy: the views of the ended commands, while others still run in it. */
  private readonly ended = new Map<string, { view: View; paths: readonly string[] }[]>()

  constructor(host: Host, mounts: CopyMounts) {
    this.host = host
    this.mounts = mounts
  }

  /**
   * Adds the outside paths to a view, and prepares the copy for them.
   * @param cause why the command does not start at its folder's own path.
   * @param isShared other commands run in the copy.
   * @throws CodedError `files.no_outside_mount`, `files.unwritable`
   */
  async add(
    record: WorkerTask,
    command: Command,
    view: View,
    cause: string | undefined,
    isShared: boolean,
  ): Promise<View> {
    const facts = await this.readFacts(record, command, view)
    const outside = planOutsideLayout(facts)
    const node = this.host.identity.nodeId
    const reason =
      cause ??
      (facts.method === 'words'
        ? 'a guest gets no such mounts'
        : 'that would hide a folder of the system or the node, or a file is in the place of a folder')
    const lacking = facts.mounted.filter((path) => outside.unserved.some((one) => isAtOrBelow(path, one)))
    if (lacking.length > 0)
      throw new CodedError('files.no_outside_mount', { node, path: formatFirstFew(lacking), cause: reason })
    makeFrame(view.copy, outside, facts.paths)
    if (facts.method === 'beside') linkBeside(view.copy, outside, isShared)
    const warnings = [
      ...notice('inputs.worker_path', { detail: 'and your machine does not', node, paths: outside.ofWorker }),
      ...notice('inputs.not_mounted', { node, paths: outside.unserved, cause: reason }),
    ].map(({ text }) => text)
    // A script may name the folder itself as `~/project`.
    const inHome =
      facts.method === 'namespace' || facts.method === 'container'
        ? locateInHome(facts.origin, facts)
        : undefined
    const others =
      inHome !== undefined &&
      inHome !== facts.origin &&
      facts.mayCover(inHome) &&
      facts.findOnWorker(inHome) !== 'file'
        ? [inHome]
        : []
    const mount = view.mount && { ...view.mount, others: [...view.mount.others, ...others] }
    return { ...view, mount, outside, warnings }
  }

  private async readFacts(
    record: WorkerTask,
    command: Command,
    { copy, mount, isConfined }: View,
  ): Promise<OutsideFacts> {
    const { host, mounts } = this
    const [given, origin, home] = [
      readPlainOutsidePaths(record),
      command.files?.origin ?? '',
      findCommandHome(host),
    ]
    // A guest could swap the source of a mount for a link.
    const isMounted = mount?.root === origin && !host.node.isGuest(record.submitter)
    const isAllowed = (path: string, resolve: (path: string) => string): boolean =>
      findOutsideRefusal(resolve(path), {
        home: resolve(home),
        folder: resolve(origin),
        dataDir: resolve(host.dataDir),
      }) === undefined
    const isOfWorker = (path: string): boolean => !isConfined && !mounts.isMountPoint(path)
    // Data sets are installed later.
    const hasDataset = (path: string): boolean =>
      listDatasetOptions(record.resources).some((text) =>
        isAtOrBelow(text.replace(/^.*:/s, ''), OUTSIDE_FOLDER + path),
      )
    const user = { cwd: join(origin, command.files?.inside ?? ''), home: given.home ?? '' }
    const words = (await readScripts(command, copy))
      // A table of results names the paths of earlier runs.
      .flatMap(({ name, paths }) => (isDataList(name) ? [] : paths))
      .map(
        (word) =>
          ({
            path: resolvePathWord(word, user),
            spelling: word.startsWith('/') ? 'absolute' : word.startsWith('.') ? 'relative' : 'home',
          }) as const,
      )
    return {
      ...given,
      method: isConfined ? (isMounted ? 'container' : 'words') : isMounted ? 'namespace' : 'beside',
      origin,
      copy,
      workerHome: isConfined ? '~' : home,
      findInCopy: (path) => (hasDataset(path) ? 'folder' : findInCopy(copy, path)),
      findOnWorker: (path) => (isOfWorker(path) ? kindOf(tryOrUndefined(() => statSync(path))) : undefined),
      hasData: (path) => isOfWorker(path) && hasData(path),
      mayCover: (path) =>
        path.startsWith('~')
          ? /^~\/[^.]/.test(path)
          : isAllowed(path, String) && (isConfined || isAllowed(path, resolveMountPoint)),
      listSpellings: (path) => words.flatMap((word) => (isAtOrBelow(word.path, path) ? word.spelling : [])),
      isNamed: (path) => namesOutsidePath(command, path, given.home),
    }
  }

  /** Leaves only results in the copy. @param isShared other commands still run in it. Never rejects. */
  async finish(record: WorkerTask, view: View, isShared: boolean): Promise<void> {
    const all = [...(this.ended.get(view.copy) ?? []), { view, paths: readPlainOutsidePaths(record).paths }]
    if (isShared)
      this.ended.set(
        view.copy,
        all.filter((one, at) => at === 0 || one.view.outside?.placeholders.length),
      )
    else this.ended.delete(view.copy)
    try {
      const { links = [], moved = [] } = view.outside ?? {}
      const isBeside = ({ target }: { target: string }): boolean => isAtOrBelow(target, join(view.copy, '..'))
      const made = links.filter(({ target }) => view.points.includes(resolveMountPoint(target)))
      await takeMovedOutputs(view.copy, isShared ? made : [...made, ...links.filter(isBeside), ...moved])
      if (isShared) return
      unlinkBeside(links.filter(isBeside))
      for (const { view: one, paths } of all)
        if (one.outside) removeFrame(one.copy, one.outside, paths, listMountPointsInCopy(one))
    } catch (err) {
      this.host.logger.warn(
        { err, task: record.taskId },
        'the paths outside a folder could not be put in order',
      )
    }
  }
}

/** The folder may be mounted within a mount of its parent. @returns those places as paths of the user. */
function listMountPointsInCopy({ mount, outside }: View): string[] {
  return [mount?.root ?? [], mount?.others ?? []]
    .flat()
    .flatMap((root) =>
      (outside?.mounts ?? []).flatMap(({ path, target }) =>
        isAtOrBelow(root, target) ? path + root.slice(target.length) : [],
      ),
    )
}

/** The mounts of a view besides those of its copy. The later of two at one place wins. @param empty a folder. */
export function listInnerMounts({ copy, mount, outside, readOnly = [] }: View, empty: () => string): Mount[] {
  const roots = [...new Set([mount?.root ?? [], mount?.others ?? []].flat())]
  const shown = (outside?.mounts ?? []).map(({ path, target }) => ({
    source: locateInCopy(copy, path),
    target,
  }))
  // Replaced words lead to the copy's own path, so nothing is hidden there.
  const hidden = outside ? roots.flatMap((root) => (root === copy ? [] : join(root, OUTSIDE_FOLDER))) : []
  const folders = [...[copy, ...roots].map((target) => ({ source: copy, target })), ...shown]
  const originals = readOnly.flatMap(({ source, path }) =>
    folders.flatMap((folder) => {
      const location = join(copy, path)
      const target = folder.target + location.slice(folder.source.length)
      const isShown = isAtOrBelow(location, folder.source) && !hidden.some((one) => isAtOrBelow(target, one))
      return isShown ? { source, target, isReadOnly: true } : []
    }),
  )
  return [...shown, ...hidden.map((target) => ({ source: empty(), target, isReadOnly: true })), ...originals]
}
