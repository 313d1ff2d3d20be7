/** Persists the manifests of file trees: the folder that was uploaded with a task, and the results of an execution. */

import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { bytesSchema, CodedError, decode, encode } from '../../../base/index.ts'
import { replaceFileSync } from '../../../os/index.ts'
import { decodeManifest, type Entry, encodeManifest } from '../core/index.ts'
import { isBlank } from './damage.ts'
import {
  decodeFileIfValid,
  escapeIdAsFolderName,
  removeTree,
  statIfExists,
  toDamageError,
  writeViaRename,
} from './disk.ts'
import { submissionOrderSchema, treeMetadataSchema } from './transfer/wire.ts'

const paths = z.array(z.string()).readonly()

/**
 * A path that a command created, and that stays on the worker instead of being downloaded. With `hard_link` and `mode`, only that property stays.
 * An `incomplete` checkpoint does not get its name, and an `unproven` one only for lack of another; `recent` stands for either. A `foreign` folder
 * is downloaded, but cannot be deleted. With `dataset_*`, the command has added, changed or deleted a file of a data set. The three before those
 * are results that need a warning: a whole repository, the large files of new commits, and a file that names the copy.
 */
const pathLeftOnWorkerSchema = z.strictObject({
  path: z.string(),
  because: z.enum([
    'foreign',
    'machine',
    'sent_cache',
    'kept',
    'leads_out',
    'too_deep',
    'outside',
    'pipe',
    'hard_link',
    'mode',
    'recent',
    'incomplete',
    'unproven',
    'git_failed',
    'unbundled',
    'lfs',
    'names_copy',
    'dataset_added',
    'dataset_changed',
    'dataset_deleted',
    'dataset_replaced',
  ]),
})
export type PathLeftOnWorker = z.infer<typeof pathLeftOnWorkerSchema>

/** The verdict of `judgeCheckpoints` on the results of an ended command, with their paths. */
const checkpointsAtEndSchema = z.object({
  /** Files, and the links and folders that would lead to nothing without them. */
  incomplete: paths,
  unproven: paths,
  retained: paths,
})
export type CheckpointsAtEnd = Readonly<z.infer<typeof checkpointsAtEndSchema>>

const noticesSchema = z.object({
  about: treeMetadataSchema.optional(),
  snapshot: submissionOrderSchema
    .extend({
      /** The result log's latest revision for this folder when the snapshot was taken. */
      since: z.number(),
      /** Files that were not copied to the content store, and so are read from the user's folder. */
      live: z.array(z.string()),
      /** The tasks submitted from this folder that may still deliver results, as `[task id, order]`. */
      open: z.array(z.tuple([z.string(), z.number()])),
      /** The mount points of the paths in `outside`. */
      outsideMounts: z.array(z.string()).optional(),
    })
    .optional(),
  checkpoints: checkpointsAtEndSchema.optional(),
  /** The paths that the command wrote but that are left on the worker, not downloaded. */
  stays: z.array(pathLeftOnWorkerSchema).optional(),
  /** The results have a git bundle. `head`: it moves the branch that was checked out. */
  commits: z.enum(['refs', 'head']).optional(),
  /** The results that had already lost their content when they were listed. */
  damaged: z.array(z.string()).optional(),
})
type Notices = Readonly<z.infer<typeof noticesSchema>>

const treeSchema = noticesSchema.extend({
  folder: z.string(),
  manifest: bytesSchema,
  deleted: z.array(z.string()),
})

export interface StoredFileTree extends Notices {
  /** The folder that contains the tree's files. */
  readonly folder: string
  readonly entries: readonly Entry[]
  /** `entries`, encoded with `encodeManifest`. */
  readonly manifest: Uint8Array
  readonly deleted: readonly string[]
}

/** The files that a command has made, changed or deleted. */
export type ChangedFiles = Pick<StoredFileTree, 'folder' | 'entries' | 'deleted' | 'about'>

/** Stores tree manifests on disk, in one folder per task or execution id. */
export class TreeManifestStore {
  protected readonly root: string
  /** Caches the last stored tree, which is usually needed right away. */
  private newest: { readonly id: string; readonly tree: StoredFileTree } | undefined

  constructor(root: string) {
    this.root = root
  }

  folderOf(id: string): string {
    return join(this.root, escapeIdAsFolderName(id))
  }

  fileOf(id: string): string {
    return join(this.folderOf(id), 'manifest')
  }

  /** Stores a tree. The caller syncs `fileOf(id)` with the rest of its batch. */
  keep(
    id: string,
    tree: Omit<StoredFileTree, 'manifest'>,
    manifest = encodeManifest(tree.entries),
    write = writeViaRename,
  ): StoredFileTree {
    const { entries: _, ...rest } = tree
    mkdirSync(this.folderOf(id), { recursive: true })
    write(this.fileOf(id), encode({ ...rest, manifest }))
    this.newest = { id, tree: { ...tree, manifest } }
    return this.newest.tree
  }

  /** Like `keep`, for a tree that was acknowledged: a power cut leaves its old or its new version. */
  replace(id: string, tree: Omit<StoredFileTree, 'manifest'>): StoredFileTree {
    return this.keep(id, tree, undefined, replaceFileSync)
  }

  /** A quick test, which does not decode the manifest. */
  has(id: string): boolean {
    return Boolean(statIfExists(this.fileOf(id))?.size) && !isBlank(this.fileOf(id))
  }

  /** @returns `undefined` if the manifest is missing or damaged. */
  find(id: string): StoredFileTree | undefined {
    if (this.newest?.id === id && existsSync(this.fileOf(id))) return this.newest.tree
    return decodeFileIfValid(this.fileOf(id), (bytes) => {
      const tree = decode(treeSchema, bytes, 'kept manifest')
      return { ...tree, entries: decodeManifest(tree.manifest) }
    })
  }

  /** @throws CodedError `files.forgotten`, `files.damaged` */
  get(id: string): StoredFileTree {
    const tree = this.find(id)
    if (tree !== undefined) return tree
    throw statIfExists(this.fileOf(id))
      ? toDamageError('the list of files')
      : new CodedError('files.forgotten', { id })
  }

  forget(id: string): void {
    if (this.newest?.id === id) this.newest = undefined
    removeTree(this.folderOf(id))
  }
}
