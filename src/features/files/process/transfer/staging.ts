import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { OWN_FOLDER } from '../../core/index.ts'
import { readNonEmptyText, wrapWriteErrors } from '../disk.ts'
import { type KeptTree, KeptTrees } from '../kept-trees.ts'
import type { SourceTreeInfo } from './transfer.ts'

/** Hides the staging folder from git. */
const IGNORE = '.gitignore'

/** A staging area in the user's folder, where files arrive before they are moved into place. The same id reopens it after an interruption. */
export class Staging {
  /** The folder that downloaded files are written to. */
  readonly folder: string
  /** The path of the `PlacedTree` record for `folder`. */
  readonly record: string
  private readonly root: string
  private readonly id: string
  private readonly trees: KeptTrees

  constructor(parent: string, id: string) {
    this.root = join(parent, OWN_FOLDER)
    this.id = id
    this.trees = new KeptTrees(this.root)
    this.folder = join(this.trees.folderOf(id), 'tree')
    this.record = join(this.trees.folderOf(id), 'placed')
    wrapWriteErrors(parent, () => {
      mkdirSync(this.folder, { recursive: true })
      if (!readNonEmptyText(join(this.root, IGNORE))) writeFileSync(join(this.root, IGNORE), '*\n')
    })
  }

  /** The downloaded tree, once it is complete. */
  get complete(): KeptTree | undefined {
    return this.trees.find(this.id)
  }

  /** Marks the download as complete, so that a retry does not fetch it again. */
  finish({ placed, deleted, about }: SourceTreeInfo): KeptTree {
    return this.trees.keep(this.id, {
      folder: this.folder,
      entries: placed.entries,
      deleted,
      about,
    })
  }

  remove(): void {
    this.trees.forget(this.id)
    if (readdirSync(this.root).every((name) => name === IGNORE)) rmSync(this.root, { recursive: true })
  }
}
