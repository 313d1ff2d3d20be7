/** The trees that this machine serves to others, by their descriptors. */
import { type Notice, notice } from '../../../base/index.ts'
import type { LiveSelection } from './copies/copy-trees.ts'
import { buildVersionTree } from './datasets/dataset-copies.ts'
import { isAmongHardLinks } from './datasets/installed-datasets.ts'
import { buildDatasetTree } from './datasets/source.ts'
import type { FilesParts } from './parts.ts'
import type { ServedTreeAccess } from './protocol.ts'
import { nextPendingResultTree } from './store/keeper-store.ts'
import { buildTreeFromPath } from './transfer/path-tree.ts'
import type { ServedTree, TreeSource } from './transfer/served-tree.ts'

/** A task's input folder. With `isForKeeper`, only the snapshot, without other commands' results on top. */
interface TaskInputs {
  readonly kind: 'sent'
  readonly task: string
  readonly partOf?: string | undefined
  readonly round?: string | undefined
  readonly reader?: string | undefined
  readonly isForKeeper?: boolean | undefined
}

export type FileTreeDescriptor =
  | TaskInputs
  /** On a keeper: the next result that the folder's owner has not downloaded. */
  | { kind: 'pending'; copy: string; after?: string | undefined }
  /** The results of an execution. */
  | { kind: 'held'; execution: string }
  /** The files that a running execution has created or changed so far. */
  | { kind: 'made'; execution: string }
  | ({ kind: 'live' } & LiveSelection)
  /** The complete checkpoint files in the subfolder `below` of a running or finished execution, or its `others`. */
  | { kind: 'complete'; execution: string; below: string; others?: true | undefined }
  /** The checkpoints that this node has downloaded for a task that it submitted. */
  | { kind: 'checkpoints'; task: string }
  /** The other files that belong to those. */
  | { kind: 'others'; task: string; below: string }
  | { kind: 'dataset'; path: string; reader: string }
  /** A worker's version of a data set. */
  | { kind: 'version'; path: string; reader: string }
  /** A file or folder for `populi cp`. Each `reader` gets a separate access key. */
  | { kind: 'path'; path: string; reader?: string | undefined }

export class ServedTrees {
  private readonly parts: FilesParts
  /** The trees being served, by `nameTree`. */
  private readonly served = new Map<string, { tree: FileTreeDescriptor; access: Promise<ServedTreeAccess> }>()
  /** The listing for the next transfer of each. It is made at the request, so that errors reach the node. */
  private readonly listings = new Map<string, ServedTree>()

  constructor(parts: FilesParts) {
    this.parts = parts
  }

  /** Starts serving a tree, unless it is served already. `notices` are about a task's input folder, and `save` is about checkpoints. */
  async serve(
    tree: FileTreeDescriptor,
  ): Promise<ServedTreeAccess & { notices?: Notice[]; save?: string | undefined }> {
    // Otherwise a power cut could leave the worker with an older checkpoint than its submitter has.
    const isSave = tree.kind === 'complete' && !tree.others
    if (isSave) await this.parts.workerCopies.saveCheckpoints(tree)
    const sync = this.parts.store.begin()
    const served = { ...(tree.kind === 'sent' && this.updateInputs(tree)), ...(await this.offer(tree)) }
    // The request has acknowledged a result, which the owner's next snapshot will include.
    if (tree.kind === 'pending') await sync()
    return { ...served, ...(isSave && { save: this.listings.get(nameTree(tree))?.about.save }) }
  }

  async stopServing({ id }: { readonly id: string }): Promise<void> {
    for (const [name, { access }] of this.served) if ((await access).id === id) this.forget(name)
    this.parts.server.stopServing(id)
  }

  private updateInputs(tree: TaskInputs): { notices: Notice[] } {
    const folder = this.parts.folders.of(tree)
    const newer = notice('files.not_in_snapshot', { paths: folder.tree.about?.newer })
    return { notices: [...folder.update(tree.round), ...newer] }
  }

  private async offer(tree: FileTreeDescriptor): Promise<ServedTreeAccess> {
    const name = nameTree(tree)
    // A tree that is still served after a failed download is listed again, because it may have changed.
    const listing = tree.kind === 'sent' ? undefined : this.list(tree)
    if (listing) this.listings.set(name, listing)
    const { access } = this.served.getOrInsertComputed(name, () => {
      const served = this.parts.server.serve(this.sourceOf(tree, name))
      served.catch(() => this.forget(name))
      return { tree, access: served }
    })
    if (listing && tree.kind === 'complete') await this.parts.outgoing.pin(tree, listing)
    return access
  }

  /** Returns a function that lists the tree for each transfer. */
  private sourceOf(tree: FileTreeDescriptor, name: string): TreeSource {
    const { folders, outgoing } = this.parts
    if (tree.kind === 'sent') return (hello) => folders.of(tree).serve(hello, tree.isForKeeper === true)
    return ({ has }) => {
      const served = this.listings.get(name) ?? this.list(tree)
      this.listings.delete(name)
      if (tree.kind === 'complete' && !tree.others) outgoing.onHello(tree, served, has)
      return served
    }
  }

  private list(tree: Exclude<FileTreeDescriptor, TaskInputs>): ServedTree {
    const { copies, copyTrees, checkpoints, store } = this.parts
    switch (tree.kind) {
      case 'held':
        return copyTrees.heldTree(tree.execution)
      case 'made':
        return copyTrees.madeTree(tree.execution)
      case 'live':
        return copyTrees.liveTree(tree)
      case 'complete':
        return tree.others
          ? copyTrees.otherFilesTree(tree.execution, tree.below)
          : copyTrees.checkpointTree(tree.execution, tree.below)
      case 'checkpoints':
        return checkpoints.tree(tree.task)
      case 'others':
        return checkpoints.otherFilesTree(tree)
      case 'pending':
        return nextPendingResultTree(store, tree.copy, tree.after)
      case 'dataset':
        return buildDatasetTree(tree.path)
      case 'version':
        return buildVersionTree(tree.path)
      case 'path':
        return buildTreeFromPath(
          tree.path,
          [],
          copies.list().some((copy) => isAmongHardLinks(copy, tree.path)),
        )
    }
  }

  private forget(name: string): void {
    const { tree } = this.served.get(name) ?? {}
    if (tree?.kind === 'complete') this.parts.outgoing.unpin(tree)
    this.served.delete(name)
    this.listings.delete(name)
  }
}

/** The order in which a caller lists the fields must not matter. */
const nameTree = (tree: FileTreeDescriptor): string => JSON.stringify(tree, Object.keys(tree).sort())
