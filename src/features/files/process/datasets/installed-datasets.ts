/**
 * The data sets in the copies of a worker, as real folders (ADR 0142). Before a copy is filled, they are moved out of it. So no fill
 * meets a hard link, and only a task that names a data set sees it.
 *
 *   <id>/.populi/datasets/<key>/about    its name, and whether new files in it are results
 *   <id>/.populi/datasets/<key>/tree     the folder, unless it is in the copy
 *   <id>/.populi/datasets/<key>/placed   a hard link to the record of its version; `next` is that of an unfinished update
 *   <id>/.populi/datasets/<key>/stamps   the state after the last update
 *   <id>/.populi/datasets/<key>/added    the size of the files that commands have added, and that stay
 *   <id>/.populi/datasets/<key>/use      the state that it was last shown in, to whom, and the paths to take out (`left-files.ts`)
 */

import { copyFileSync, existsSync, lstatSync, mkdirSync, realpathSync, renameSync, rmSync } from 'node:fs'
import { uptime } from 'node:os'
import { dirname, join } from 'node:path'
import { z } from 'zod'
import {
  CodedError,
  isAtOrBelow,
  isDataCacheName,
  NAMED_MAX,
  tryOrUndefined,
} from '../../../../base/index.ts'
import { bootId, KeyedSerialQueue, replaceFileSync } from '../../../../os/index.ts'
import {
  holdsData,
  isLeftoverLock,
  isMachineSpecificName,
  isValidatedCache,
  isWrittenByReaders,
  nameOf,
  parentOf,
  WAL_SUFFIX,
} from '../../core/index.ts'
import type { FolderCopy } from '../copies/folder-copies.ts'
import {
  decodeFileIfValid,
  listFolderIfExists,
  makeWritable,
  removeTree,
  setOwnMtime,
  statIfExists,
  staysInsideFolder,
  writeViaRename,
} from '../disk.ts'
import { hashedName } from '../transfer/blocks.ts'
import type { PathLeftOnWorker } from '../tree-manifests.ts'
import { sizeOf, walk } from '../walk.ts'
import {
  chooseSharingMethod,
  compareWithVersion,
  type Differences,
  listAddedPaths,
  SHARING_METHODS,
  updateFolder,
} from './dataset-folder.ts'
import { tryLink } from './hard-links.ts'
import { LeftFiles } from './left-files.ts'
import { readVersionIndex, requireVersionIndex, type VersionEntry, VersionIndex } from './version-index.ts'

export interface WantedDataset {
  /** Its path in the copy. */
  readonly name: string
  readonly source: string
  /** A cache is shown again only with the state that it was made for. */
  readonly state: string
  /** Added files are shown again only to the same owner: a task with its attempts, or the members of a shared copy. */
  readonly owner: string
  /** The folder of its version. Without it, the folder is empty, as a mount point. */
  readonly version: string | undefined
  readonly yieldsResults: boolean
  readonly mayLink: boolean
}

/** How the ended commands of a copy have changed its data sets. */
interface DatasetChanges {
  /** The new paths that are results. */
  readonly added: readonly string[]
  readonly stays: readonly PathLeftOnWorker[]
  /** Whether a file is a hard link to one of a data set, as after `mv` or `ln`. */
  readonly isShared: (location: string) => boolean
}

const aboutSchema = z.object({ name: z.string(), yieldsResults: z.boolean() })
const useSchema = z.object({ owner: z.string(), state: z.string(), left: z.array(z.string()).optional() })
const stampsSchema = z.object({
  version: z.string().optional(),
  method: z.enum(SHARING_METHODS),
  updatedMs: z.number(),
  folderMs: z.number(),
  boot: z.string().optional(),
})
type Stamps = z.output<typeof stampsSchema>

const NO_VERSION = new VersionIndex()
/** More than the coarsest step of a file's time, which is that of FAT. */
const PAST_MS = 3000

/** Nobody waits for the disk after an update, so its stamps prove nothing after a reboot. */
const isOfThisBoot = ({ boot, updatedMs }: Stamps): boolean =>
  boot === undefined ? updatedMs > Date.now() - uptime() * 1000 : boot === tryOrUndefined(bootId)

const readJson = <Value>(path: string, schema: z.ZodType<Value>): Value | undefined =>
  decodeFileIfValid(path, (bytes) => schema.parse(JSON.parse(bytes.toString())))

class InstalledDataset {
  readonly name: string
  readonly yieldsResults: boolean
  private readonly copy: FolderCopy
  private readonly folder: string

  constructor(copy: FolderCopy, folder: string, { name, yieldsResults }: z.output<typeof aboutSchema>) {
    this.copy = copy
    this.folder = folder
    this.name = name
    this.yieldsResults = yieldsResults
  }

  get isShown(): boolean {
    return statIfExists(this.at('tree')) === undefined
  }

  get stamps(): Stamps | undefined {
    return readJson(this.at('stamps'), stampsSchema)
  }

  get use(): z.output<typeof useSchema> | undefined {
    return readJson(this.at('use'), useSchema)
  }

  /** `undefined` if a command has put something else in the place of the folder. */
  get root(): string | undefined {
    if (!this.isShown) return this.at('tree')
    const location = join(this.copy.folder, this.name)
    const isFolder = staysInsideFolder(this.copy.folder, this.name) && statIfExists(location)?.isDirectory()
    return isFolder ? location : undefined
  }

  get index(): VersionIndex {
    return readVersionIndex(this.at('placed')) ?? NO_VERSION
  }

  at(name: 'about' | 'tree' | 'placed' | 'next' | 'stamps' | 'added' | 'use'): string {
    return join(this.folder, name)
  }

  hide(): void {
    if (!this.isShown) return
    this.takeOutLeftFiles()
    const { root } = this
    if (root === undefined) return void mkdirSync(this.at('tree'))
    this.markChangedTop(root)
    makeWritable(dirname(root))
    renameSync(root, this.at('tree'))
  }

  /** The files stay in place until the next fill. A full disk must not fail the collection. @param paths in the copy. */
  recordLeftFiles(execution: string, paths: readonly string[]): void {
    const { use } = this
    if (use === undefined || paths.length === 0) return
    tryOrUndefined(() => {
      writeViaRename(this.at('use'), JSON.stringify({ ...use, left: paths }))
      new LeftFiles(this.copy, use.owner).register(execution)
    })
  }

  private takeOutLeftFiles(): void {
    const { use } = this
    if (use?.left === undefined) return
    const files = new LeftFiles(this.copy, use.owner)
    for (const path of use.left) files.take(path, isCacheFile(this.copy.folder, path))
    rmSync(this.at('added'), { force: true })
    writeViaRename(this.at('use'), JSON.stringify({ ...use, left: undefined }))
  }

  /** The version's own entry at a path. */
  find(path: string): VersionEntry | undefined {
    return this.index.folders.get(parentOf(path))?.find(({ entry }) => entry.path === path)
  }

  /** A comparison reads only the modification time of the top, which `cp -a` restores. */
  private markChangedTop(root: string): void {
    if (lstatSync(root).ctimeMs > (this.stamps?.updatedMs ?? 0)) setOwnMtime(root, Date.now())
    makeWritable(root)
  }

  compare(root: string): Promise<Differences> {
    const { stamps } = this
    if (this.isShown) this.markChangedTop(root)
    return compareWithVersion(root, this.index, stamps && isOfThisBoot(stamps) ? stamps : undefined)
  }

  /** Updates the hidden folder. @param keeps decides on each path that commands have added. */
  async update(
    { version, mayLink }: Pick<WantedDataset, 'version' | 'mayLink'>,
    keeps: (path: string) => boolean,
  ): Promise<Omit<Stamps, 'updatedMs'>> {
    const [root, stamps] = [this.at('tree'), this.stamps]
    const next = version === undefined ? NO_VERSION : requireVersionIndex(version)
    // Nothing tells the files of an interrupted update from those of a command.
    const isKnown = stamps !== undefined && statIfExists(this.at('next')) === undefined
    const old = isKnown ? this.index : NO_VERSION
    const found = await (isKnown ? this.compare(root) : compareWithVersion(root, old, undefined))
    const { added = [], dropped = [] } = Object.groupBy(found.added, (path) =>
      isKnown && keeps(path) ? 'added' : 'dropped',
    )
    for (const path of dropped) removeTree(`${root}/${path}`)
    const method = version === undefined ? 'link' : chooseSharingMethod(version, this.at('next'), mayLink)
    if (version === undefined) writeViaRename(this.at('next'), '')
    else if (!tryLink(`${version}/placed`, this.at('next')))
      copyFileSync(`${version}/placed`, this.at('next'))
    // A program may take the time of a folder as a sign of new data.
    const folderMs = stamps && old === next ? stamps.folderMs : Date.now() - PAST_MS
    const differences = { ...found, added }
    await updateFolder({ root, old, differences, next, tree: `${version}/tree`, method, folderMs })
    return { version, method, folderMs, boot: tryOrUndefined(bootId) }
  }

  /** The size only guides the eviction, so a full disk must not fail the collection. */
  recordAddedBytes(root: string, paths: readonly string[]): void {
    const measure = (path: string, stats = lstatSync(path)): number =>
      stats.isDirectory() ? sizeOf(walk(path)).bytes : stats.size
    tryOrUndefined(() =>
      writeViaRename(this.at('added'), `${paths.reduce((sum, path) => sum + measure(`${root}/${path}`), 0)}`),
    )
  }

  finishUpdate(stamps: Omit<Stamps, 'updatedMs'>): void {
    // A rename does nothing if both names are links to one file.
    rmSync(this.at('placed'), { force: true })
    writeViaRename(
      this.at('stamps'),
      JSON.stringify({ ...stamps, updatedMs: lstatSync(this.folder).ctimeMs }),
    )
    renameSync(this.at('next'), this.at('placed'))
  }
}

function listInstalled(copy: FolderCopy): InstalledDataset[] {
  return listFolderIfExists(copy.stateFile('datasets')).flatMap((key) => {
    const folder = join(copy.stateFile('datasets'), key)
    const about = readJson(join(folder, 'about'), aboutSchema)
    return about ? new InstalledDataset(copy, folder, about) : []
  })
}

const listShown = (copy: FolderCopy): InstalledDataset[] => listInstalled(copy).filter((one) => one.isShown)

/** The paths at which a copy shows data sets. */
export const listDatasetNames = (copy: FolderCopy): string[] => listShown(copy).map(({ name }) => name)

/** Whether a copy has read-only hard links, whose mode `cp` and `shutil.copy` pass on. */
export const hasLinkedDatasets = (copy: FolderCopy): boolean =>
  listShown(copy).some(({ stamps }) => stamps?.version !== undefined && stamps.method === 'link')

/** Whether a real path is in a copy with such links, or among the files that commands have left there. */
export function isAmongHardLinks(copy: FolderCopy, location: string): boolean {
  const isIn = (folder: string): boolean =>
    tryOrUndefined(() => isAtOrBelow(location, realpathSync(folder))) === true
  return isIn(copy.stateFile('left')) || (isIn(copy.folder) && hasLinkedDatasets(copy))
}

/** The locations at which a path may be that an ended execution has left in a data set of this copy. */
export function locateLeftFile(copy: FolderCopy, execution: string, path: string): string[] {
  const files = LeftFiles.list(copy).find((one) => one.isOf(execution))
  if (files === undefined || /^\.\.?(\/|$)/.test(path)) return []
  const isInPlace = listShown(copy).some(
    ({ name, use }) => use?.owner === files.owner && isAtOrBelow(path, name),
  )
  return [...(isInPlace ? [join(copy.folder, path)] : []), files.locate(path)]
}

/** The new paths that running commands have made so far and that are results. It changes nothing. */
export function listAddedSoFar(copy: FolderCopy): string[] {
  return listShown(copy).flatMap((dataset) => {
    const { name, root, stamps, yieldsResults, index } = dataset
    if (!yieldsResults || root === undefined || stamps === undefined) return []
    return listAddedPaths(root, index, stamps.folderMs)
      .filter((path) => !isLeftover(root, path) && !isLogOfDataset(dataset, path))
      .map((path) => join(name, path))
  })
}

/** The paths whose blocks count for a version, and the size of what commands have added to them. */
export function listSharedPaths(copy: FolderCopy): { paths: string[]; addedBytes: number } {
  const shared = listInstalled(copy).filter(
    ({ stamps }) => stamps?.version && stamps.method !== 'copy' && existsSync(stamps.version),
  )
  return {
    paths: shared.flatMap((one) => [one.root ?? [], one.at('placed')].flat()),
    addedBytes: shared.reduce((sum, one) => sum + (readJson(one.at('added'), z.number()) ?? 0), 0),
  }
}

/** An eviction may change a hidden folder while a task is about to show it. */
const turns = new KeyedSerialQueue()

const resumed = new WeakMap<FolderCopy, readonly string[]>()

/** Names the files of an earlier attempt that the fill has put back. Those in the place of a data set are moved into it. */
export const keepResumedFiles = (copy: FolderCopy, paths: readonly string[]): void =>
  void resumed.set(copy, paths)

export function hideDatasets(copy: FolderCopy): Promise<void> {
  resumed.delete(copy)
  return turns.run(copy.folder, async () => {
    for (const one of listInstalled(copy)) one.hide()
  })
}

/** @returns the versions to which the copy now has hard links. @throws CodedError `files.unwritable`, `files.damaged` */
export function showDatasets(
  copy: FolderCopy,
  wanted: readonly WantedDataset[],
  isServer: boolean,
  siblings: readonly FolderCopy[],
): Promise<string[]> {
  return turns.run(copy.folder, async () => {
    const linked: string[] = []
    for (const one of wanted) {
      const { version, method } = await showDataset(copy, one, isServer, siblings)
      if (version !== undefined && method === 'link') linked.push(version)
    }
    return linked
  })
}

async function showDataset(
  copy: FolderCopy,
  wanted: WantedDataset,
  isServer: boolean,
  siblings: readonly FolderCopy[],
): Promise<Pick<Stamps, 'version' | 'method'>> {
  const { name, source, state, version, yieldsResults, mayLink } = wanted
  const owner = hashedName(wanted.owner)
  const key = hashedName(JSON.stringify([name, source, yieldsResults, mayLink, version === undefined]))
  const [folder, location] = [join(copy.stateFile('datasets'), key), join(copy.folder, name)]
  const dataset = new InstalledDataset(copy, folder, wanted)
  if (readJson(dataset.at('about'), aboutSchema) === undefined) {
    mkdirSync(dataset.at('tree'), { recursive: true })
    replaceFileSync(dataset.at('about'), JSON.stringify({ name, yieldsResults }))
  }
  // The copy was not filled since: it is shared by the members of an array, or its command is restarted.
  const { isShown: isReentered, stamps: before } = dataset
  if (isReentered && dataset.root && before && before.version === version && isOfThisBoot(before))
    return before
  dataset.hide()
  const refuse = (reason: string): CodedError => new CodedError('files.unwritable', { path: name, reason })
  if (!staysInsideFolder(copy.folder, parentOf(name))) throw refuse('a data set cannot lie behind a link')
  const inTheWay = statIfExists(location)
  if (inTheWay && !inTheWay.isSymbolicLink() && isServer) throw refuse('the server has data of its own there')
  const isSameState = dataset.use?.state === state
  const isStillValid = (path: string): boolean =>
    isCacheFile(dataset.at('tree'), path) ? isSameState : isServer
  // Results come back with the next version, if their user has kept them.
  const keeps = (path: string): boolean =>
    !isLeftover(dataset.at('tree'), path) &&
    (yieldsResults
      ? isReentered || isMachineSpecificName(nameOf(path))
      : (isReentered && dataset.use?.owner === owner) || isStillValid(path))
  const stamps = await dataset.update(wanted, keeps)
  writeViaRename(dataset.at('use'), JSON.stringify({ owner, state }))
  // An earlier attempt may have run in another copy.
  for (const other of yieldsResults ? [] : siblings) {
    if (other.state.phase === 'free')
      for (const one of listShown(other)) if (one.use?.owner === owner && one.use.left) one.hide()
    new LeftFiles(other, owner).restore(name, dataset.at('tree'))
  }
  for (const path of resumed.get(copy) ?? [])
    if (path.startsWith(`${name}/`)) moveIfFree(location, dataset.at('tree'), path.slice(name.length + 1))
  // The rest is left from an earlier upload, or from `--keep`.
  if (inTheWay) removeTree(location)
  mkdirSync(dirname(location), { recursive: true })
  renameSync(dataset.at('tree'), location)
  dataset.finishUpdate(stamps)
  return stamps
}

function moveIfFree(from: string, to: string, path: string): void {
  const isPlain = (root: string): boolean =>
    statIfExists(root)?.isDirectory() === true && staysInsideFolder(root, parentOf(path))
  if (!isPlain(from) || !isPlain(to) || !statIfExists(`${from}/${path}`) || statIfExists(`${to}/${path}`))
    return
  mkdirSync(dirname(`${to}/${path}`), { recursive: true })
  renameSync(`${from}/${path}`, `${to}/${path}`)
}

function isLeftover(root: string, path: string): boolean {
  const stats = statIfExists(`${root}/${path}`)
  return (stats?.isFile() ?? true) && isLeftoverLock(path, stats?.size ?? 0)
}

const isCacheFile = (root: string, path: string): boolean =>
  isValidatedCache(path) && statIfExists(`${root}/${path}`)?.isFile() === true

/** A write-ahead log is useless without the database that it was written for. */
const isLogOfDataset = (dataset: InstalledDataset, path: string): boolean =>
  path.endsWith(WAL_SUFFIX) && dataset.find(path.slice(0, -WAL_SUFFIX.length)) !== undefined

/**
 * Call this when all commands in the copy have ended.
 * @param sendReplaced adds the command's version of a file in the user's folder to the results, or returns false.
 */
export function findDatasetChanges(
  copy: FolderCopy,
  execution: string,
  sendReplaced: (path: string) => boolean,
): Promise<DatasetChanges> {
  return turns.run(copy.folder, async () => {
    const [added, stays, shown]: [string[], PathLeftOnWorker[], InstalledDataset[]] = [
      [],
      [],
      listShown(copy),
    ]
    for (const dataset of shown) {
      const { name, root, stamps } = dataset
      const report = (because: PathLeftOnWorker['because'], paths: readonly string[]): void => {
        // Caches must not crowd out the files for which a later task is refused.
        const named = [...paths.filter(holdsData), ...paths.filter((path) => !holdsData(path))]
        stays.push(...named.slice(0, NAMED_MAX + 1).map((path) => ({ path: join(name, path), because })))
      }
      if (root === undefined)
        report(statIfExists(join(copy.folder, name)) ? 'dataset_changed' : 'dataset_deleted', [''])
      if (root === undefined) dataset.recordLeftFiles(execution, [name])
      if (root === undefined || stamps === undefined) continue
      const found = await dataset.compare(root)
      const matters = (path: string): boolean => !isLeftover(root, path)
      const isOfCommand = (path: string): boolean => lstatSync(`${root}/${path}`).ctimeMs >= stamps.updatedMs
      const before = new Map(
        [...new Set(found.changed.map(parentOf))]
          .flatMap((folder) => dataset.index.folders.get(folder) ?? [])
          .map((one) => [one.entry.path, one]),
      )
      // Any task may have written through a hard link, and the check of the version reports that.
      const isPrivate = (path: string): boolean =>
        lstatSync(`${root}/${path}`).ino !== before.get(path)?.stamps.ino
      const [logs = [], own = []] = [true, false].map((is) =>
        found.added.filter((path) => matters(path) && isLogOfDataset(dataset, path) === is),
      )
      const changed = [...found.changed.filter(matters).filter(isPrivate), ...logs].filter(isOfCommand)
      const isSent = (path: string): boolean =>
        dataset.yieldsResults &&
        before.get(path)?.entry.kind === 'file' &&
        !isWrittenByReaders(path) &&
        !logs.includes(path + WAL_SUFFIX) &&
        lstatSync(`${root}/${path}`).isFile() &&
        sendReplaced(join(name, path))
      const { sent = [], left = [] } = Object.groupBy(
        changed.filter((path) => !isDataCacheName(path)),
        (path) => (isSent(path) ? 'sent' : 'left'),
      )
      report('dataset_changed', left)
      report('dataset_replaced', sent)
      report('kept', changed.filter(isDataCacheName))
      if (isOfThisBoot(stamps)) report('dataset_deleted', found.missing.filter(matters))
      if (!dataset.yieldsResults) dataset.recordAddedBytes(root, found.added)
      if (dataset.yieldsResults) for (const path of own) added.push(join(name, path))
      // The cache of an earlier task is not this one's.
      const made = dataset.yieldsResults
        ? []
        : own.filter((path) => isOfCommand(path) || !isCacheFile(root, path))
      report('dataset_added', made)
      dataset.recordLeftFiles(
        execution,
        [...made, ...changed].map((path) => join(name, path)),
      )
    }
    const isShared = (location: string): boolean => {
      if (shown.length === 0) return false
      const { nlink, ino } = lstatSync(location)
      return nlink > 1 && shown.some(({ index }) => index.hasInode(ino))
    }
    return { added, stays, isShared }
  })
}

/** Deletes the files of versions that are gone or evicted, or their space would not be freed. Files that commands have left stay. */
export function dropVersions(copy: FolderCopy, isGone: (version: string) => boolean): Promise<void> {
  return turns.run(copy.folder, async () => {
    for (const dataset of listInstalled(copy)) {
      const version = dataset.stamps?.version
      if (version === undefined || !isGone(version) || (dataset.isShown && copy.state.phase !== 'free'))
        continue
      dataset.hide()
      dataset.finishUpdate(await dataset.update({ version: undefined, mayLink: true }, () => true))
    }
  })
}
