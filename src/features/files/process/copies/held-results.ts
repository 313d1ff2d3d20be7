/**
 * The results that wait on their worker.
 *
 *   <execution>/tree       the files
 *   <execution>/manifest   their list
 *   <execution>/place      the copy that they came from
 *   <execution>/until      marks the results of a cancelled task
 */

import { linkSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { isAtOrBelow, LIMITS } from '../../../../base/index.ts'
import { replaceFileSync } from '../../../../os/index.ts'
import {
  type FileEntry,
  haveSameStamps,
  INCOMPLETE_FOLDER_NAME,
  indexByPath,
  inWalkOrder,
  isFile,
  isLogPath,
  pathsOf,
  withAncestors,
} from '../../core/index.ts'
import { WriteBarrier } from '../barrier.ts'
import { endsInZeros, renameDamaged } from '../damage.ts'
import { listFolderIfExists, readNonEmptyText, statIfExists } from '../disk.ts'
import { ServedTree } from '../transfer/served-tree.ts'
import type { TreeMetadata } from '../transfer/wire.ts'
import { type CheckpointsAtEnd, type StoredFileTree, TreeManifestStore } from '../tree-manifests.ts'
import { walk, withPrivacy } from '../walk.ts'
import { readCheckpointForm } from './checkpoint-forms.ts'

/** In place of a copy, marks results that share their files with the store. They must not go back into a copy, where a command could change them. */
const LINKED = 'linked'

export class HeldResults extends TreeManifestStore {
  treeFolderOf(execution: string): string {
    return join(this.folderOf(execution), 'tree')
  }

  copyIdOf(execution: string): string | undefined {
    return readNonEmptyText(join(this.folderOf(execution), 'place'))
  }

  setCopyId(execution: string, id: string): void {
    writeFileSync(join(this.folderOf(execution), 'place'), id)
  }

  list(): string[] {
    return listFolderIfExists(this.root).map(decodeURIComponent)
  }

  markCancelled(execution: string): void {
    writeFileSync(join(this.folderOf(execution), 'until'), '')
  }

  keptMsOf(execution: string): number {
    return statIfExists(join(this.folderOf(execution), 'until'))
      ? LIMITS.cancelledResultsKeptMs
      : LIMITS.resultsKeptMs
  }

  sync(execution: string, { entries }: StoredFileTree): Promise<void> {
    const [folder, top] = [this.folderOf(execution), dirname(this.root)]
    return new WriteBarrier()
      .add(top, [relative(top, folder)])
      .add(folder, [
        'manifest',
        'tree',
        ...entries.flatMap(({ kind, path }) => (kind === 'link' ? [] : `tree/${path}`)),
      ])
      .sync()
  }

  /** Lists the files again if their manifest was lost. What the command has deleted cannot be known any more. */
  rebuild(execution: string, about: TreeMetadata): void {
    const folder = this.treeFolderOf(execution)
    if (statIfExists(folder) === undefined) return
    const entries = walk(folder).map((entry) => withPrivacy(folder, entry))
    const damaged = entries
      .filter(isFile)
      .flatMap(({ path, size }) => (size === 0 || endsInZeros(`${folder}/${path}`) ? path : []))
    this.replace(execution, { folder, entries, deleted: [], about, damaged })
  }

  /** Gives this machine's keeper the results as hard links, which take no space. @returns `undefined` if they are not here, or damaged. */
  linkInto(execution: string, target: string): StoredFileTree | undefined {
    const tree = this.find(execution)
    if (tree === undefined || listWithheld(tree).length > 0) return undefined
    if (this.copyIdOf(execution) !== LINKED && findDamagedResults(tree).size > 0) return undefined
    replaceFileSync(join(this.folderOf(execution), 'place'), LINKED)
    for (const entry of tree.entries) {
      const to = join(target, entry.path)
      if (entry.kind === 'folder') mkdirSync(to, { recursive: true })
      if (!isFile(entry)) continue
      rmSync(to, { force: true })
      linkSync(join(tree.folder, entry.path), to)
    }
    return tree
  }

  /** @throws CodedError `files.forgotten`, `files.damaged` */
  serve(execution: string): ServedTree {
    const tree = this.get(execution)
    const { folder, deleted } = tree
    // A link changes the stamps of its file.
    if (this.copyIdOf(execution) === LINKED) return new ServedTree({ ...tree, tolerates: 'changes' })
    const remains = new Map(Array.from(findDamagedResults(tree), (path) => [path, `${folder}/${path}`]))
    return new ServedTree({ folder, deleted, ...renameDamaged(setIncompleteAside(tree), remains) })
  }
}

/** The paths at which the results lack a checkpoint that the submitter may have. */
const listWithheld = ({ checkpoints }: Pick<StoredFileTree, 'checkpoints'>): string[] =>
  checkpoints ? [...checkpoints.incomplete, ...checkpoints.retained] : []

/** Results whose manifest was rebuilt have no verdict. Then only the format of a checkpoint can show that it is complete. */
export function readCheckpointVerdict(
  { folder, entries, checkpoints }: StoredFileTree,
  below: string,
): CheckpointsAtEnd {
  if (checkpoints) return checkpoints
  const saves = entries.filter((one) => isFile(one) && isAtOrBelow(one.path, below) && !isLogPath(one.path))
  const incomplete = pathsOf(saves).filter(
    (path) => (readCheckpointForm(`${folder}/${path}`) ?? 'cut') === 'cut',
  )
  return { incomplete, unproven: [], retained: [] }
}

/** Lists incomplete checkpoints in a folder of their own. */
export function setIncompleteAside(
  tree: Pick<StoredFileTree, 'folder' | 'entries' | 'about' | 'checkpoints'>,
): Parameters<typeof renameDamaged>[0] {
  const { folder, entries, about, checkpoints } = tree
  const [withheld, incomplete] = [listWithheld(tree), new Set(checkpoints?.incomplete)]
  if (withheld.length === 0) return { entries, about, locate: (entry) => entry }
  const aside = new Map(
    entries
      .filter(
        (entry) =>
          isFile(entry) &&
          incomplete.has(entry.path) &&
          statIfExists(`${folder}/${entry.path}`)?.size === entry.size,
      )
      .map((entry) => [`${INCOMPLETE_FOLDER_NAME}/${entry.path}`, entry]),
  )
  const renamed = withAncestors(Array.from(aside, ([path, entry]) => ({ ...entry, path })))
  const named = entries.filter(({ path }) => !incomplete.has(path))
  return {
    entries: inWalkOrder(indexByPath([...named, ...renamed]).values()),
    about: { ...about, withheld },
    locate: (entry) => (aside.has(entry.path) ? `${folder}/${aside.get(entry.path)?.path}` : entry),
  }
}

export function findDamagedResults({ folder, entries, damaged }: StoredFileTree): Set<string> {
  const isDamaged = (entry: FileEntry): boolean => {
    const location = `${folder}/${entry.path}`
    const now = statIfExists(location)
    if (now === undefined || now.size < entry.size) return true
    return !haveSameStamps(now, entry) && endsInZeros(location)
  }
  return new Set([
    ...(damaged ?? []),
    ...entries.filter(isFile).flatMap((one) => (isDamaged(one) ? one.path : [])),
  ])
}
