import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { CodedError, LIMITS } from '../../../../base/index.ts'
import { OWN_FOLDER as NOTES } from '../../core/index.ts'
import { folderNameOf, requireName, tryRead } from '../disk.ts'

export interface Workspace {
  /** The name of its place among all workspaces. */
  readonly place: string
  /** The path of a file that populi keeps beside the folder. */
  readonly note: (name: 'kept' | 'returned' | 'filling' | 'filled' | 'ended' | 'last' | 'alive') => string
  /** The folder in which the command runs. */
  readonly folder: string
  /** The record of what was placed in it. */
  readonly record: string
}

/**
 * The folders in which commands run. Each belongs to one execution at a time. It remains afterwards, so that the next command in the same folder of the
 * user finds most files in place.
 *
 *   <id>/<name>              the folder, with the name that it has at its user
 *   <id>/.populi/placed      what was placed in it
 *   <id>/.populi/execution   to which execution it belongs
 *   <id>/.populi/name        the name of the folder, because a command can write beside it
 *   <id>/.populi/last        the execution that has had it last
 *   <id>/.populi/kept        paths that stay in it although they were not sent
 *   <id>/.populi/returned    results that were put back after their download
 *   <id>/.populi/filling     exists while files arrive; the times of `filled` and `ended` are those of the last command
 *   <id>/.populi/alive       is touched while a command with checkpoints runs
 */
export class Workspaces {
  private readonly root: string

  constructor(root: string) {
    this.root = root
  }

  /** Gives a workspace to an execution. A repeated call gives the same one. */
  take(id: string, name: string, execution: string): Workspace {
    const own = this.placesOf(id).find((place) => this.holderOf(place) === execution)
    const place = own ?? this.placesOf(id).find((candidate) => this.holderOf(candidate) === undefined)
    if (place === undefined)
      throw new CodedError('limit.exceeded', {
        what: 'the number of commands that run in the same folder',
        got: LIMITS.workspaceCopiesMax + 1,
        max: LIMITS.workspaceCopiesMax,
      })
    const root = join(this.root, place)
    mkdirSync(join(root, NOTES), { recursive: true })
    const before = this.note(place, 'name')
    const folder = join(root, requireName(name))
    if (before !== undefined && before !== name) renameSync(join(root, before), folder)
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(root, NOTES, 'name'), name)
    // Whatever lies there is no result of this execution, also after a crash at this point.
    if (own === undefined) writeFileSync(join(root, NOTES, 'filling'), '')
    writeFileSync(join(root, NOTES, 'last'), execution)
    writeFileSync(join(root, NOTES, 'execution'), execution)
    return workspaceAt(root, name)
  }

  /** The workspace that belongs to an execution. */
  of(execution: string): Workspace | undefined {
    const place = this.places().find((candidate) => this.holderOf(candidate) === execution)
    return place === undefined ? undefined : this.at(place)
  }

  /** The workspace at a place, if no execution has it. */
  ifFree(place: string): Workspace | undefined {
    return this.holderOf(place) === undefined ? this.at(place) : undefined
  }

  /** The copy of a folder that an execution has had, unless another one has had it since. */
  lastOf(id: string, execution: string): Workspace | undefined {
    const place = this.placesOf(id).find((one) => this.note(one, 'last') === execution)
    return place === undefined ? undefined : this.at(place)
  }

  isCopyOf(place: string, id: string): boolean {
    return this.placesOf(id).includes(place)
  }

  /** The executions that have a workspace. */
  holders(): string[] {
    return this.places().flatMap((place) => this.holderOf(place) ?? [])
  }

  private at(place: string): Workspace | undefined {
    const name = this.note(place, 'name')
    return name === undefined ? undefined : workspaceAt(join(this.root, place), name)
  }

  /** The next execution may have the workspace. */
  giveBack(execution: string): void {
    for (const place of this.places())
      if (this.holderOf(place) === execution)
        rmSync(join(this.root, place, NOTES, 'execution'), { force: true })
  }

  private placesOf(id: string): string[] {
    const name = folderNameOf(id)
    return Array.from({ length: LIMITS.workspaceCopiesMax }, (_, at) =>
      at === 0 ? name : `${name}-${at + 1}`,
    )
  }

  private places(): string[] {
    return tryRead(() => readdirSync(this.root)) ?? []
  }

  private holderOf(place: string): string | undefined {
    return this.note(place, 'execution')
  }

  private note(place: string, what: 'execution' | 'name' | 'last'): string | undefined {
    // A full disk leaves an empty file.
    return tryRead(() => readFileSync(join(this.root, place, NOTES, what), 'utf8')) || undefined
  }
}

const workspaceAt = (root: string, name: string): Workspace => ({
  place: basename(root),
  note: (note) => join(root, NOTES, note),
  folder: join(root, name),
  record: join(root, NOTES, 'placed'),
})
