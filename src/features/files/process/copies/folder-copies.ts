import { lstatSync, mkdirSync, renameSync, rmSync, utimesSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { CodedError, LIMITS, limitExceeded } from '../../../../base/index.ts'
import { KeyedSerialQueue, syncPath } from '../../../../os/index.ts'
import {
  type CopyDeletion,
  type CopyEvent,
  type CopyState,
  mayDeleteCopy,
  newCopyState,
  nextCopyState,
  STATE_FOLDER_NAME as STATE_FOLDER,
} from '../../core/index.ts'
import {
  escapeIdAsFolderName,
  listFolderIfExists,
  moveToTrash,
  requireFolderName,
  statIfExists,
} from '../disk.ts'
import { readCopyState, writeCopyState } from './state-file.ts'

export interface WantedCopy {
  readonly folderId: string
  readonly name: string
  readonly execution: string
  /** The key of a server, whose data an update leaves in place. */
  readonly server?: string | undefined
}

/**
 * A folder in which commands run. It remains afterwards, so that the next command from the same folder of the user finds most files in place.
 *
 *   <id>/<name>                 the folder, with the name that it has at its user
 *   <id>/.populi/state          its record (`core/copy-state.ts`); the other files are lists of paths and refs
 *   <id>/.populi/placed         the transferred files; `changes` has its deltas (`copy-index.ts`)
 *   <id>/.populi/spare/         files removed from the folder, kept for reuse (`file-preloader.ts`)
 *   <id>/.populi/kept           paths that stay in the folder although they were not uploaded
 *   <id>/.populi/returned       results that were put back after their download
 *   <id>/.populi/remembered     the paths of the folder that its results name (`remembered-paths.ts`)
 *   <id>/.populi/server-files   what an update has to know (`server-copy.ts`)
 *   <id>/.populi/checkpoints    what the polls have seen of the command's checkpoints (`checkpoint-watcher.ts`)
 *   <id>/.populi/datasets/      its data sets (`../datasets/installed-datasets.ts`)
 *   <id>/.populi/left/          what commands have left in them (`../datasets/left-files.ts`)
 *   <id>/.populi/refs-<task>    the refs of git before a command (`commits.ts`)
 */
export class FolderCopy {
  /** The name of its directory under `workspaces`. */
  readonly id: string
  private readonly root: string
  private current: CopyState

  constructor(root: string, state: CopyState) {
    this.root = root
    this.id = basename(root)
    this.current = state
  }

  get state(): CopyState {
    return this.current
  }

  /** The folder in which the command runs. */
  get folder(): string {
    return join(this.root, this.state.name)
  }

  /** The file that lists the files transferred into the folder. */
  get record(): string {
    return this.stateFile('placed')
  }

  readonly stateFile = (
    name:
      | 'state'
      | 'placed'
      | 'kept'
      | 'returned'
      | 'remembered'
      | 'changes'
      | 'spare'
      | 'part'
      | 'server-files'
      | 'checkpoints'
      | 'others'
      | 'datasets'
      | 'left'
      | `refs-${string}`,
  ): string => join(this.root, STATE_FOLDER, name)

  allows(event: CopyEvent): boolean {
    return nextCopyState(this.state, event) !== undefined
  }

  /** Changes nothing if the write fails. @throws CodedError `internal` if the event is not allowed. */
  apply(event: CopyEvent): void {
    const next = nextCopyState(this.state, event)
    if (next === undefined)
      throw new CodedError('internal', { reason: `a copy that is ${this.state.phase} cannot ${event.type}` })
    if (next !== this.state) this.save(next)
  }

  syncState(): Promise<void> {
    return syncPath(this.stateFile('state'))
  }

  /** Creates the folder, or gives it the name that it now has at its user. */
  makeFolder(name: string): void {
    if (name !== this.state.name) {
      if (statIfExists(this.folder)) renameSync(this.folder, join(this.root, name))
      this.save({ ...this.state, name })
    }
    mkdirSync(this.folder, { recursive: true })
  }

  /** Marks the copy as used. @returns the time by the clock that stamps its files, which lags behind `Date.now()`. */
  touch(): number {
    const folder = join(this.root, STATE_FOLDER)
    utimesSync(folder, new Date(), new Date())
    return lstatSync(folder).ctimeMs
  }

  private save(state: CopyState): void {
    writeCopyState(this.stateFile('state'), state)
    this.current = state
  }
}

/** All copies of a worker. One whose record cannot be read is neither used nor deleted. */
export class FolderCopies {
  private readonly root: string
  private readonly known = new Map<string, FolderCopy>()
  /** The error of each copy whose record could not be read. `undefined` before the first reading. */
  private unreadable: Map<string, unknown> | undefined
  private readonly turns = new KeyedSerialQueue()

  constructor(root: string) {
    this.root = root
  }

  list(): FolderCopy[] {
    const ids = this.unreadable?.keys() ?? listFolderIfExists(this.root)
    this.unreadable = new Map()
    for (const id of ids) {
      try {
        const state = readCopyState(join(this.root, id, STATE_FOLDER, 'state'))
        if (state !== undefined) this.known.set(id, new FolderCopy(join(this.root, id), state))
      } catch (thrown) {
        this.unreadable.set(id, thrown)
      }
    }
    return [...this.known.values()]
  }

  /** @throws if there is none, and a copy that cannot be read may be the one. */
  findOrRuleOut(isWanted: (state: CopyState) => boolean, folderId?: string): FolderCopy | undefined {
    const isMeant = (id: string): boolean => folderId === undefined || this.isCopyOf(id, folderId)
    const found = this.list().find(({ state, id }) => isWanted(state) && isMeant(id))
    for (const [id, error] of this.unreadable ?? []) if (found === undefined && isMeant(id)) throw error
    return found
  }

  at(id: string | undefined): FolderCopy | undefined {
    return this.list().find((one) => one.id === id)
  }

  /** The copy that an execution holds. */
  of(execution: string): FolderCopy | undefined {
    return this.list().find(({ state }) => state.holders.includes(execution))
  }

  /** Like `of`. @throws CodedError `files.forgotten` only if it is certain that there is none. */
  get(execution: string): FolderCopy {
    const copy = this.findOrRuleOut(({ holders }) => holders.includes(execution))
    if (copy === undefined) throw new CodedError('files.forgotten', { id: execution })
    return copy
  }

  /** The copy of a server, which an execution holds or has held last. */
  ofServer(execution: string): FolderCopy | undefined {
    return this.list().find(({ state }) => state.server && [state.last, ...state.holders].includes(execution))
  }

  /** Runs `work` after the earlier work on the copy of an execution. */
  inTurn<Result>(execution: string, work: () => Promise<Result>): Promise<Result> {
    const id = this.of(execution)?.id
    // A record that could not be read may have become readable.
    return this.turns.run(id ?? execution, () =>
      id === undefined && this.of(execution) ? this.inTurn(execution, work) : work(),
    )
  }

  /** Gives an execution a copy to fill: the one that it has, that of its server, or the first free one. */
  take({ folderId, name, execution, server }: WantedCopy): FolderCopy {
    const event = { type: 'take', execution, server } as const
    requireFolderName(name)
    let copy =
      this.of(execution) ??
      (server ? this.findOrRuleOut((state) => state.server === server, folderId) : undefined)
    if (copy === undefined) {
      const id = this.listCopyIds(folderId).find(
        (one) => this.known.get(one)?.allows(event) ?? !this.unreadable?.has(one),
      )
      const max = LIMITS.folderCopiesMax
      if (id === undefined)
        throw limitExceeded('the number of commands that run in the same folder', max + 1, max)
      copy = this.known.get(id) ?? new FolderCopy(join(this.root, id), newCopyState(name))
    }
    copy.apply(event)
    this.known.set(copy.id, copy)
    copy.makeFolder(name)
    return copy
  }

  /** Reserves the folder `copy` for the next `fill` of an execution, unless another one has it. */
  reserve({
    folderId,
    execution,
    copy: folder,
  }: Pick<WantedCopy, 'folderId' | 'execution'> & { readonly copy: string }): boolean {
    const [id, event] = [basename(dirname(folder)), { type: 'take', execution } as const]
    const own = this.of(execution)
    if (own !== undefined || !this.isCopyOf(id, folderId) || this.unreadable?.has(id)) return own?.id === id
    const copy = this.at(id) ?? new FolderCopy(join(this.root, id), newCopyState(basename(folder)))
    if (!copy.allows(event)) return false
    copy.apply(event)
    this.known.set(id, copy)
    return true
  }

  /** Moves a copy to the trash. @returns false if it has to stay. */
  delete(copy: FolderCopy | undefined, cause: CopyDeletion): boolean {
    if (copy === undefined || !mayDeleteCopy(copy.state, cause)) return false
    // With its list, the rest of a half-deleted copy would read as deletions by a command.
    for (const list of ['changes', 'placed'] as const) rmSync(copy.stateFile(list), { force: true })
    moveToTrash(join(this.root, copy.id))
    return this.known.delete(copy.id)
  }

  /** All copies of the same folder, the first one first. */
  listOfFolder(copy: FolderCopy): FolderCopy[] {
    return this.listCopyIds(folderIdOf(copy)).flatMap((id) => this.known.get(id) ?? [])
  }

  isCopyOf(id: string, folderId: string): boolean {
    return this.listCopyIds(folderId).includes(id)
  }

  /** The other copies that were uploaded from the same machine, found by the owner prefix in their names. */
  ofSameOwner({ id }: Pick<FolderCopy, 'id'>): FolderCopy[] {
    return this.list().filter((one) => one.id !== id && one.id.startsWith(`${id.split('-')[0]}-`))
  }

  private listCopyIds(folderId: string): string[] {
    const name = escapeIdAsFolderName(folderId)
    return Array.from({ length: LIMITS.folderCopiesMax }, (_, at) => (at === 0 ? name : `${name}-${at + 1}`))
  }
}

/** The id of a copy is `OWNER-FOLDER`, and from the second copy on `OWNER-FOLDER-NUMBER`. */
export const folderIdOf = ({ id }: Pick<FolderCopy, 'id'>): string =>
  decodeURIComponent(id.split('-', 2).join('-'))
