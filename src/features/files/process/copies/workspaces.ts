import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { LIMITS, limitExceeded } from '../../../../base/index.ts'
import { replaceFileSync } from '../../../../os/index.ts'
import { isOfAllAttempts, STATE_FOLDER_NAME as STATE_FOLDER } from '../../core/index.ts'
import type { WriteBarrier } from '../barrier.ts'
import {
  escapeIdAsFolderName,
  listFolderIfExists,
  readNonEmptyText,
  requireFolderName,
  writeViaRename,
} from '../disk.ts'
import type { FilesOpRequest } from '../operations.ts'

export interface Workspace {
  /** The name of this workspace's directory under `workspaces`. */
  readonly place: string
  /** Returns the path of one of the workspace's state files, in `.populi` next to the folder. */
  readonly stateFile: (
    name:
      | 'kept'
      | 'returned'
      | 'filling'
      | 'filled'
      | 'ended'
      | 'last'
      | 'synced'
      | 'changes'
      | 'spare'
      | 'part'
      | 'server-files',
  ) => string
  /** The folder in which the command runs. */
  readonly folder: string
  /** The path of the state file that lists the files transferred into the folder. */
  readonly record: string
}

/**
 * The folders in which commands run. Each belongs to one execution at a time, unless an array shares it. It remains afterwards, so that the next command in the same folder of the
 * user finds most files in place.
 *
 *   <id>/<name>              the folder, with the name that it has at its user
 *   <id>/.populi/placed      the record of transferred files; `changes` has its deltas (`copy-index.ts`)
 *   <id>/.populi/spare/      files removed from the folder, kept for reuse (`file-preloader.ts`)
 *   <id>/.populi/execution   the executions that hold the workspace, one per line
 *   <id>/.populi/name        the name of the folder, because a command can write beside it
 *   <id>/.populi/last        the execution that held the workspace last
 *   <id>/.populi/kept        paths that stay in the folder although they were not uploaded
 *   <id>/.populi/returned    results that were put back after their download
 *   <id>/.populi/filling     exists while files arrive; the times of `filled` and `ended` are those of the last command
 *   <id>/.populi/server      the key of the server whose data this is, and for which the workspace is reserved
 *   <id>/.populi/server-files  what an update has to know (`server-copy.ts`)
 *   <id>/.populi/synced      at its time, the command was running and its complete checkpoints were on disk
 */
export class Workspaces {
  private readonly root: string
  /** Maps each execution to the directory name (`place`) of the workspace that it holds. */
  private readonly taken = new Map<string, string>()

  constructor(root: string) {
    this.root = root
    for (const place of listFolderIfExists(root))
      for (const execution of this.readState(place, 'execution')?.split('\n') ?? [])
        this.taken.set(execution, place)
  }

  /**
   * Assigns a free workspace to an execution. A repeated call for that execution returns the same workspace.
   * @param server the key of a server, which gets its own workspace again. No other execution of it may be running.
   */
  take(id: string, name: string, execution: string, server?: string): Workspace {
    const own = server && this.findServerPlace(server, id)
    for (const earlier of own ? this.holders(own) : []) if (earlier !== execution) this.giveBack(earlier)
    const isFree = (one: string): boolean => this.holders(one).length === 0 && !this.serverAt(one)
    const place = this.taken.get(execution) ?? (own || this.placesOf(id).find(isFree))
    const max = LIMITS.workspaceCopiesMax
    if (place === undefined)
      throw limitExceeded('the number of commands that run in the same folder', max + 1, max)
    const root = join(this.root, place)
    mkdirSync(join(root, STATE_FOLDER), { recursive: true })
    const before = this.readState(place, 'name')
    const folder = join(root, requireFolderName(name))
    if (before !== undefined && before !== name) renameSync(join(root, before), folder)
    mkdirSync(folder, { recursive: true })
    if (before !== name) writeFileSync(join(root, STATE_FOLDER, 'name'), name)
    // Write the `filling` marker first, so that existing files are not mistaken for this execution's results after a crash.
    writeFileSync(join(root, STATE_FOLDER, 'filling'), '')
    this.join(place, execution)
    return workspaceAt(root, name)
  }

  claim({ workspace: id, execution, copy }: FilesOpRequest<'claim'>): boolean {
    const place = basename(dirname(copy))
    if (!this.isCopyOf(place, id) || this.serverAt(place)) return false
    if (this.holders(place).some((one) => one !== execution)) return false
    this.taken.set(execution, place)
    return Boolean(this.take(id, basename(copy), execution))
  }

  serverAt(place: string): string | undefined {
    return this.readState(place, 'server')
  }

  reserveForServer({ place }: Workspace, server: string): void {
    if (this.serverAt(place) === undefined) replaceFileSync(this.statePath(place, 'server'), server)
  }

  findServerPlace(server: string, id?: string): string | undefined {
    const places = listFolderIfExists(this.root).filter((one) => id === undefined || this.isCopyOf(one, id))
    return places.find((one) => this.serverAt(one) === server)
  }

  /** The workspace of a server, which an execution holds or has held last. */
  ofServer(execution: string): Workspace | undefined {
    const held = this.taken.get(execution)
    const places = held === undefined && isOfAllAttempts(execution) ? listFolderIfExists(this.root) : []
    const place = held ?? places.find((one) => this.wasLastUsedBy(one, execution))
    return place !== undefined && this.serverAt(place) ? this.at(place) : undefined
  }

  /** The folders of all copies of the same folder, the first one first. */
  listCopies({ place, folder }: Workspace): string[] {
    const places = new Set(listFolderIfExists(this.root))
    const all = this.placesOf(folderIdOf({ place }))
    return all.flatMap((one) => (places.has(one) ? join(this.root, one, basename(folder)) : []))
  }

  join(place: string, execution: string): void {
    const holders = new Set([...this.holders(place), execution])
    // Once a copy is shared, its holders answer for the results of members that have completed.
    const write = holders.size > 1 ? replaceFileSync : writeViaRename
    write(this.statePath(place, 'execution'), [...holders].join('\n'))
    this.taken.set(execution, place)
    rmSync(this.statePath(place, 'last'), { force: true })
  }

  /** Adds what finds a running command's files after a power cut. */
  addState({ place }: Workspace, barrier: WriteBarrier): void {
    const names = ['name', 'execution', 'filled']
    barrier.add(dirname(this.root)).add(
      this.root,
      names.map((name) => join(place, STATE_FOLDER, name)),
    )
  }

  /** Returns the workspace that an execution currently holds. */
  of(execution: string): Workspace | undefined {
    return this.at(this.taken.get(execution))
  }

  /** The folder copy that an execution used, unless another execution has used it since. */
  lastOf(id: string, execution: string): Workspace | undefined {
    return this.at(this.placesOf(id).find((one) => this.wasLastUsedBy(one, execution)))
  }

  wasLastUsedBy(place: string, execution: string): boolean {
    return this.readState(place, 'last') === execution
  }

  isCopyOf(place: string, id: string): boolean {
    return this.placesOf(id).includes(place)
  }

  /** The other workspaces that were uploaded from the same machine, found by the owner prefix in their names. */
  ofSameOwner({ place }: Workspace): Workspace[] {
    const others = listFolderIfExists(this.root).filter(
      (one) => one !== place && one.startsWith(`${place.split('-')[0]}-`),
    )
    return others.flatMap((one) => this.at(one) ?? [])
  }

  /** The executions that hold the workspace at `place`, or any workspace if `place` is omitted. */
  holders(place?: string): string[] {
    return [...this.taken].flatMap(([execution, own]) => ((place ?? own) === own ? execution : []))
  }

  at(place: string | undefined): Workspace | undefined {
    const name = place && this.readState(place, 'name')
    return place && name ? workspaceAt(join(this.root, place), name) : undefined
  }

  /** Releases the workspace for the next execution. */
  giveBack(execution: string): void {
    const place = this.taken.get(execution)
    if (place === undefined) return
    const file = this.statePath(place, 'execution')
    const others = this.holders(place).filter((one) => one !== execution)
    if (others.length > 0) replaceFileSync(file, others.join('\n'))
    else if (existsSync(file)) renameSync(file, this.statePath(place, 'last'))
    this.taken.delete(execution)
  }

  private placesOf(id: string): string[] {
    const name = escapeIdAsFolderName(id)
    return Array.from({ length: LIMITS.workspaceCopiesMax }, (_, at) =>
      at === 0 ? name : `${name}-${at + 1}`,
    )
  }

  private statePath(place: string, name: string): string {
    return join(this.root, place, STATE_FOLDER, name)
  }

  private readState(place: string, what: 'execution' | 'name' | 'last' | 'server'): string | undefined {
    return readNonEmptyText(this.statePath(place, what))
  }
}

/** A place is `OWNER-FOLDER`, and from the second copy on `OWNER-FOLDER-NUMBER`. */
export const folderIdOf = ({ place }: Pick<Workspace, 'place'>): string =>
  decodeURIComponent(place.split('-', 2).join('-'))

const workspaceAt = (root: string, name: string): Workspace => ({
  place: basename(root),
  stateFile: (stateFile) => join(root, STATE_FOLDER, stateFile),
  folder: join(root, name),
  record: join(root, STATE_FOLDER, 'placed'),
})
