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
import type { FilesOpRequest } from '../operations.ts'
import { readCopyState, writeCopyState } from './state-file.ts'

/**
 * A folder in which commands run. It remains afterwards, so that the next command from the same folder of the user finds most files in place.
 *
 *   <place>/<name>                 the folder, with the name that it has at its user
 *   <place>/.populi/state          its record (`core/copy-state.ts`); the other files are lists of paths and refs
 *   <place>/.populi/placed         the transferred files; `changes` has its deltas (`copy-index.ts`)
 *   <place>/.populi/spare/         files removed from the folder, kept for reuse (`file-preloader.ts`)
 *   <place>/.populi/kept           paths that stay in the folder although they were not uploaded
 *   <place>/.populi/returned       results that were put back after their download
 *   <place>/.populi/remembered     the paths of the folder that its results name (`remembered-paths.ts`)
 *   <place>/.populi/server-files   what an update has to know (`server-copy.ts`)
 *   <place>/.populi/refs-<task>    the refs of git before a command (`commits.ts`)
 */
export class Workspace {
  /** The name of its directory under `workspaces`. */
  readonly place: string
  private readonly root: string
  private current: CopyState

  constructor(root: string, state: CopyState) {
    this.root = root
    this.place = basename(root)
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
export class Workspaces {
  private readonly root: string
  private readonly known = new Map<string, Workspace>()
  /** The error of each place whose record could not be read. `undefined` before the first reading. */
  private unreadable: Map<string, unknown> | undefined
  private readonly turns = new KeyedSerialQueue()

  constructor(root: string) {
    this.root = root
  }

  list(): Workspace[] {
    const places = this.unreadable?.keys() ?? listFolderIfExists(this.root)
    this.unreadable = new Map()
    for (const place of places) {
      try {
        const state = readCopyState(join(this.root, place, STATE_FOLDER, 'state'))
        if (state !== undefined) this.known.set(place, new Workspace(join(this.root, place), state))
      } catch (thrown) {
        this.unreadable.set(place, thrown)
      }
    }
    return [...this.known.values()]
  }

  /** @throws if there is none, and a copy that cannot be read may be the one. */
  findOrRuleOut(isWanted: (state: CopyState) => boolean, id?: string): Workspace | undefined {
    const isMeant = (place: string): boolean => id === undefined || this.isCopyOf(place, id)
    const found = this.list().find(({ state, place }) => isWanted(state) && isMeant(place))
    for (const [place, error] of this.unreadable ?? []) if (found === undefined && isMeant(place)) throw error
    return found
  }

  at(place: string | undefined): Workspace | undefined {
    return this.list().find((one) => one.place === place)
  }

  /** The copy that an execution holds. */
  of(execution: string): Workspace | undefined {
    return this.list().find(({ state }) => state.holders.includes(execution))
  }

  /** Like `of`. @throws CodedError `files.forgotten` only if it is certain that there is none. */
  get(execution: string): Workspace {
    const workspace = this.findOrRuleOut(({ holders }) => holders.includes(execution))
    if (workspace === undefined) throw new CodedError('files.forgotten', { id: execution })
    return workspace
  }

  /** The copy of a server, which an execution holds or has held last. */
  ofServer(execution: string): Workspace | undefined {
    return this.list().find(({ state }) => state.server && [state.last, ...state.holders].includes(execution))
  }

  /** Runs `work` after the earlier work on the copy of an execution. */
  inTurn<Result>(execution: string, work: () => Promise<Result>): Promise<Result> {
    const place = this.of(execution)?.place
    // A record that could not be read may have become readable.
    return this.turns.run(place ?? execution, () =>
      place === undefined && this.of(execution) ? this.inTurn(execution, work) : work(),
    )
  }

  /** Gives an execution a copy to fill: the one that it has, that of its server, or the first free one. */
  take({ workspace: id, name, execution, server }: FilesOpRequest<'greet'>): Workspace {
    const event = { type: 'take', execution, server } as const
    requireFolderName(name)
    let workspace =
      this.of(execution) ?? (server ? this.findOrRuleOut((state) => state.server === server, id) : undefined)
    if (workspace === undefined) {
      const place = this.placesOf(id).find(
        (one) => this.known.get(one)?.allows(event) ?? !this.unreadable?.has(one),
      )
      const max = LIMITS.workspaceCopiesMax
      if (place === undefined)
        throw limitExceeded('the number of commands that run in the same folder', max + 1, max)
      workspace = this.known.get(place) ?? new Workspace(join(this.root, place), newCopyState(name))
    }
    workspace.apply(event)
    this.known.set(workspace.place, workspace)
    workspace.makeFolder(name)
    return workspace
  }

  claim({ workspace: id, execution, copy }: FilesOpRequest<'claim'>): boolean {
    const [place, event] = [basename(dirname(copy)), { type: 'take', execution } as const]
    const own = this.of(execution)
    if (own !== undefined || !this.isCopyOf(place, id) || this.unreadable?.has(place))
      return own?.place === place
    const workspace = this.at(place) ?? new Workspace(join(this.root, place), newCopyState(basename(copy)))
    if (!workspace.allows(event)) return false
    workspace.apply(event)
    this.known.set(place, workspace)
    return true
  }

  /** Moves a copy to the trash. @returns false if it has to stay. */
  delete(workspace: Workspace | undefined, cause: CopyDeletion): boolean {
    if (workspace === undefined || !mayDeleteCopy(workspace.state, cause)) return false
    // With its list, the rest of a half-deleted copy would read as deletions by a command.
    for (const list of ['changes', 'placed'] as const) rmSync(workspace.stateFile(list), { force: true })
    moveToTrash(join(this.root, workspace.place))
    return this.known.delete(workspace.place)
  }

  /** All copies of the same folder, the first one first. */
  listOfFolder(workspace: Workspace): Workspace[] {
    return this.placesOf(folderIdOf(workspace)).flatMap((place) => this.known.get(place) ?? [])
  }

  isCopyOf(place: string, id: string): boolean {
    return this.placesOf(id).includes(place)
  }

  /** The other copies that were uploaded from the same machine, found by the owner prefix in their names. */
  ofSameOwner({ place }: Pick<Workspace, 'place'>): Workspace[] {
    return this.list().filter((one) => one.place !== place && one.place.startsWith(`${place.split('-')[0]}-`))
  }

  private placesOf(id: string): string[] {
    const name = escapeIdAsFolderName(id)
    return Array.from({ length: LIMITS.workspaceCopiesMax }, (_, at) =>
      at === 0 ? name : `${name}-${at + 1}`,
    )
  }
}

/** A place is `OWNER-FOLDER`, and from the second copy on `OWNER-FOLDER-NUMBER`. */
export const folderIdOf = ({ place }: Pick<Workspace, 'place'>): string =>
  decodeURIComponent(place.split('-', 2).join('-'))
