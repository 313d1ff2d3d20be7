/** Stores, beside a task's checkpoints, the other files that its command had written by then (ADR 0153). */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { makeFolderSync, replaceFileSync } from '../../../../os/index.ts'
import { ancestorFoldersOf, type Entry, indexByPath } from '../../core/index.ts'
import { removeTree, statIfExists } from '../disk.ts'
import type { TransferSource } from '../protocol.ts'
import { copyTree } from '../transfer/copy.ts'
import type { FilesOperationContext } from '../transfer/transfer.ts'
import type { TreeMetadata } from '../transfer/wire.ts'
import { type ChangedFiles, TreeManifestStore } from '../tree-manifests.ts'
import { walk } from '../walk.ts'

const ID = 'others'

export class OtherFiles {
  private readonly manifests: TreeManifestStore
  private readonly root: string
  private readonly tree: string
  /** Exists while the stored checkpoints are newer than these files. */
  private readonly outdatedMark: string

  /** @param folder has all that is stored for the task's next attempt. */
  constructor(folder: string) {
    this.manifests = new TreeManifestStore(folder)
    this.root = this.manifests.folderOf(ID)
    this.tree = join(this.root, 'tree')
    this.outdatedMark = join(this.root, 'outdated')
  }

  get isOutdated(): boolean {
    return statIfExists(this.outdatedMark) !== undefined
  }

  markOutdated(): void {
    if (this.isOutdated) return
    makeFolderSync(this.root)
    replaceFileSync(this.outdatedMark, '')
  }

  async sync(
    from: TransferSource,
    running: FilesOperationContext,
  ): Promise<Pick<ChangedFiles, 'folder' | 'entries'>> {
    makeFolderSync(this.tree)
    const merge = { begin: this.deleteUnlisted.bind(this) }
    const { told } = await copyTree({ from, to: this.tree, records: this.root, merge }, running)
    this.manifests.replace(ID, { folder: this.tree, entries: [], deleted: told.deleted, about: told.about })
    rmSync(this.outdatedMark, { force: true })
    return { folder: this.tree, entries: told.placed.entries }
  }

  /** A file that the worker withholds keeps its earlier version, unless that was made from other inputs. */
  private deleteUnlisted(entries: readonly Entry[], { basis, withheld = [] }: TreeMetadata = {}): void {
    const isSameBasis = this.manifests.find(ID)?.about?.basis === basis
    if (!isSameBasis) rmSync(this.manifests.fileOf(ID), { force: true })
    const [listed, kept] = [indexByPath(entries), new Set([...withheld, ...ancestorFoldersOf(withheld)])]
    for (const { path, kind } of walk(this.tree).toReversed()) {
      if (isSameBasis && (listed.has(path) ? listed.get(path)?.kind === kind : kept.has(path))) continue
      this.markOutdated()
      removeTree(join(this.tree, path))
    }
  }

  find(): ChangedFiles | undefined {
    const { deleted = [], about } = this.manifests.find(ID) ?? {}
    return about && { folder: this.tree, entries: walk(this.tree), deleted, about }
  }
}
