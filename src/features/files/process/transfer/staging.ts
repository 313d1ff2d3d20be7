import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type Entry, pathsOf, STATE_FOLDER_NAME } from '../../core/index.ts'
import { isSealed, WriteBarrier } from '../barrier.ts'
import { listFolderIfExists, readNonEmptyText, statIfExists, wrapWriteErrors } from '../disk.ts'
import { type StoredFileTree, TreeManifestStore } from '../tree-manifests.ts'
import type { SourceTreeInfo } from './transfer.ts'

/** Hides the staging folder from git. */
const IGNORE = '.gitignore'

/** A staging area in the user's folder, where files arrive before they are moved into place. The same id reopens it after an interruption. */
export class DownloadStagingArea {
  /** The folder that downloaded files are written to. */
  readonly folder: string
  /** The path of the `TransferredTreeRecord` record for `folder`. */
  readonly record: string
  readonly barrier = new WriteBarrier()
  private readonly root: string
  readonly id: string
  private readonly trees: TreeManifestStore

  constructor(parent: string, id: string) {
    this.root = join(parent, STATE_FOLDER_NAME)
    this.id = id
    this.trees = new TreeManifestStore(this.root)
    this.folder = join(this.trees.folderOf(id), 'tree')
    this.record = join(this.trees.folderOf(id), 'placed')
    wrapWriteErrors(parent, () => {
      mkdirSync(this.folder, { recursive: true })
      if (!readNonEmptyText(join(this.root, IGNORE))) writeFileSync(join(this.root, IGNORE), '*\n')
    })
  }

  /** The downloads into `parent` that have arrived, but are not in place yet. */
  static listComplete(parent: string, isWanted = (_id: string) => true): DownloadStagingArea[] {
    const root = join(parent, STATE_FOLDER_NAME)
    return (
      listFolderIfExists(root)
        .filter(
          (name) =>
            isWanted(name) &&
            existsSync(join(root, name, 'manifest')) &&
            existsSync(join(root, name, 'tree')),
        )
        .map((name) => new DownloadStagingArea(parent, decodeURIComponent(name)))
        // A copy of the folder also contains the downloads of the original.
        .filter((one) => one.complete?.folder === one.folder)
    )
  }

  /** The downloaded tree, once it is complete and on disk. */
  get complete(): StoredFileTree | undefined {
    return isSealed(statIfExists(this.trees.fileOf(this.id))) ? this.trees.find(this.id) : undefined
  }

  /** When `finish` has marked the download as complete. */
  get completedMs(): number | undefined {
    return statIfExists(this.trees.fileOf(this.id))?.ctimeMs
  }

  /** Syncs the download and marks it as complete, so that a retry does not fetch it again. */
  async finish({
    placed,
    deleted,
    about,
  }: Pick<SourceTreeInfo, 'deleted' | 'about'> & {
    readonly placed: Pick<StoredFileTree, 'entries'>
  }): Promise<StoredFileTree> {
    const tree = this.trees.keep(this.id, { folder: this.folder, entries: placed.entries, deleted, about })
    await this.barrier.add(dirname(this.root), [STATE_FOLDER_NAME]).seal(this.trees.fileOf(this.id)).sync()
    return tree
  }

  /** Syncs staged files that no `finish` follows. They must be on disk before they replace others. */
  sync(entries: readonly Entry[] = []): Promise<void> {
    return this.barrier.add(this.folder, pathsOf(entries)).sync()
  }

  remove(): void {
    this.trees.forget(this.id)
    if (listFolderIfExists(this.root).every((name) => name === IGNORE))
      rmSync(this.root, { recursive: true, force: true })
  }
}
