import { join } from 'node:path'
import { CodedError, conform, LIMITS } from '../base/index.ts'
import type { Entry } from '../folder/index.ts'
import { Checkpoints } from './checkpoints.ts'
import { collectResults } from './collect.ts'
import { copyTree } from './copy.ts'
import { KeptFiles } from './kept-files.ts'
import { type KeptTree, KeptTrees } from './kept-trees.ts'
import { lookAt } from './look.ts'
import {
  type Filled,
  type FillRequest,
  type Held,
  type Home,
  type HomeRequest,
  type LookRequest,
  type LookSummary,
  OPERATIONS,
  type OperationName,
  type Progress,
  type Request,
  type Result,
  type Served,
  type Tree,
} from './operations.ts'
import { pathTree } from './path-tree.ts'
import { placeHome } from './place-home.ts'
import { PlacedTree } from './placed.ts'
import { PlacedResults } from './placed-results.ts'
import { pull } from './pull.ts'
import { type SentHashes, ServedTree } from './served-tree.ts'
import { settledIn } from './settled.ts'
import { Staging } from './staging.ts'
import { TreeServer } from './tree-server.ts'
import type { SentEntry } from './versions.ts'
import { Workspaces } from './workspaces.ts'
import { fullDiskOr } from './write-error.ts'

/** What an operation gets besides its request. */
export interface Running {
  readonly signal: AbortSignal
  readonly report: (progress: Progress) => void
}

type Operations = {
  readonly [Name in OperationName]: (
    request: Request<Name>,
    running: Running,
  ) => Result<Name> | Promise<Result<Name>>
}

/** The operations of the files process. */
export class FilesWork {
  private readonly folder: string
  private readonly sent: KeptTrees
  private readonly held: KeptTrees
  private readonly workspaces: Workspaces
  private readonly results: PlacedResults
  private readonly kept: KeptFiles
  private readonly checkpoints: Checkpoints
  private readonly server = new TreeServer()
  /** By the name of the tree. */
  private readonly served = new Map<string, Promise<Served>>()

  private readonly operations: Operations = {
    look: (request) => this.look(request),
    serve: (tree) => this.serve(tree),
    stopServing: ({ id }) => this.stopServing(id),
    fill: (request, running) => this.fill(request, running),
    collect: ({ execution, keptMs }) => this.collect(execution, keptMs),
    bringHome: (request, running) => this.bringHome(request, running),
    copy: async (request, { report, signal }) => sizeOf(await copyTree(request, report, signal)),
    settled: ({ folder }) => [...settledIn(folder, Date.now())],
    keepCheckpoint: (request, { report, signal }) => this.checkpoints.keep(request, report, signal),
    forget: (what) => this.forget(what),
    kept: () => this.kept.list(),
    cleanUp: (request) => this.kept.cleanUp(request),
  }

  /** @param folder `files` in the data directory. */
  constructor(folder: string) {
    this.folder = folder
    this.sent = new KeptTrees(join(folder, 'sent'))
    this.held = new KeptTrees(join(folder, 'held'))
    this.checkpoints = new Checkpoints(join(folder, 'checkpoints'))
    this.workspaces = new Workspaces(join(folder, 'workspaces'))
    this.results = new PlacedResults(join(folder, 'results'))
    this.kept = new KeptFiles(folder)
  }

  async execute(operation: OperationName, request: unknown, running: Running): Promise<unknown> {
    const execute = this.operations[operation] as (request: unknown, running: Running) => unknown
    const checked = conform(OPERATIONS[operation].request, request, `request to ${operation}`)
    try {
      return await execute(checked, running)
    } catch (cause) {
      throw fullDiskOr(cause, this.folder)
    }
  }

  private async look({ task, folder, also }: LookRequest): Promise<LookSummary> {
    // A worker that was lost has not said that it needs the earlier look no more.
    const earlier = await this.served.get(JSON.stringify({ kind: 'sent', task }))
    if (earlier !== undefined) await this.stopServing(earlier.id)
    const { entries, leftOut } = lookAt(folder, also)
    const results = this.results.unchangedIn(folder)
    this.sent.keep(task, { folder, entries, deleted: [], hashes: new Map(), results })
    return { ...sizeOf(entries), leftOut }
  }

  private serve(tree: Tree): Promise<Served> {
    const name = JSON.stringify(tree)
    const running = this.served.get(name)
    if (running !== undefined) return running
    const served = this.server.serve(this.treeOf(tree))
    this.served.set(name, served)
    served.catch(() => this.served.delete(name))
    return served
  }

  private treeOf(tree: Tree): ServedTree {
    switch (tree.kind) {
      case 'sent': {
        const kept = this.sent.get(tree.task)
        return new ServedTree({ ...kept, keep: () => this.sent.keep(tree.task, kept) })
      }
      case 'held':
        return new ServedTree(this.held.get(tree.execution))
      case 'checkpoints':
        return pathTree(this.checkpoints.completeOf(tree.task))
      case 'path':
        return pathTree(tree.path)
    }
  }

  private async stopServing(id: string): Promise<null> {
    for (const [name, served] of this.served) if ((await served).id === id) this.served.delete(name)
    this.server.stopServing(id)
    return null
  }

  private async fill(
    { workspace, name, execution, from }: FillRequest,
    { report, signal }: Running,
  ): Promise<Filled> {
    const { folder, record } = this.workspaces.take(workspace, name, execution)
    try {
      const { files, bytes } = await pull(from, { folder, record, keepsMachineFiles: true }, report, signal)
      return { folder, files, bytes }
    } catch (thrown) {
      // The next execution continues with what has arrived.
      this.workspaces.giveBack(execution)
      throw thrown
    }
  }

  private collect(execution: string, keptMs: number): Held {
    const held = this.held.find(execution) ?? this.hold(execution)
    this.kept.keepUntil(execution, Date.now() + keptMs)
    this.workspaces.giveBack(execution)
    return { ...sizeOf(held.entries), deleted: held.deleted.slice(0, LIMITS.deletedNamesMax) }
  }

  private hold(execution: string): KeptTree {
    const workspace = this.workspaces.of(execution)
    if (workspace === undefined) throw new CodedError('files.forgotten', { id: execution })
    const folder = join(this.held.folderOf(execution), 'tree')
    const placed = PlacedTree.read(workspace.record)?.stamps() ?? new Map()
    const results = collectResults(workspace.folder, placed, folder)
    return this.held.keep(execution, { folder, hashes: new Map(), ...results })
  }

  private async bringHome(request: HomeRequest, { report, signal }: Running): Promise<Home> {
    const { task, folder, from, deletes, label, earlierAttempt } = request
    const staging = new Staging(folder, earlierAttempt === undefined ? task : `${task}-${earlierAttempt}`)
    const target = { folder: staging.folder, record: staging.record, keepsMachineFiles: false }
    const came = staging.complete ?? staging.finish(await pull(from, target, report, signal))
    const kept = this.sent.find(task)
    const known = [...(kept?.results ?? []), ...(kept?.entries ?? [])]
    const sent = new Map(known.map((entry) => [entry.path, withHash(entry, kept?.hashes)]))
    const placed: string[] = []
    const onPlaced = (path: string): void => void placed.push(path)
    try {
      const home = placeHome({ ...came, folder, staging: staging.folder, sent, deletes, label, onPlaced })
      staging.remove()
      return home
    } finally {
      this.results.note(folder, placed)
    }
  }

  private forget(what: Request<'forget'>): null {
    if ('task' in what) {
      this.sent.forget(what.task)
      this.checkpoints.forget(what.task)
    } else {
      this.workspaces.giveBack(what.execution)
      this.held.forget(what.execution)
    }
    return null
  }
}

function sizeOf(entries: readonly Entry[]): { files: number; bytes: number } {
  const files = entries.filter((entry) => entry.kind === 'file')
  return { files: files.length, bytes: files.reduce((sum, { size }) => sum + size, 0) }
}

function withHash(entry: Entry, hashes: SentHashes | undefined): SentEntry {
  const sha256 = hashes?.get(entry.path)
  return sha256 === undefined ? entry : { ...entry, sha256 }
}
