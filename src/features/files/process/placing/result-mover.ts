import { createHash } from 'node:crypto'
import {
  chmodSync,
  closeSync,
  constants,
  existsSync,
  fstatSync,
  fsyncSync,
  futimesSync,
  lstatSync,
  mkdtempSync,
  openSync,
  readdirSync,
  renameSync,
  rmdirSync,
  type Stats,
  statSync,
  writeFileSync,
} from 'node:fs'
import { basename, posix } from 'node:path'
import { isOutsideEntry, LIMITS, MiB, tryOrUndefined } from '../../../../base/index.ts'
import { makeFolderSync, syncPathSync } from '../../../../os/index.ts'
import {
  conflictName,
  type Decision,
  haveSameStamps,
  isFile,
  KEEPER_CONFLICT_LABEL,
  modeOf,
  type PathNotice,
  WAL_SUFFIX,
} from '../../core/index.ts'
import { copyDurably } from '../copy-with-holes.ts'
import { statIfExists, systemErrorCode } from '../disk.ts'
import { chooseFileMode } from '../transfer/file-writer.ts'
import { isPrivate } from '../walk.ts'
import type { AtomicFileMover } from './file-mover.ts'
import type { Change, HomeFacts, Judgement } from './home-facts.ts'
import { inheritProperties, setOwner } from './inheritance.ts'
import { compareFileContents, isUntouched, piecesOf } from './versions.ts'

interface Init {
  readonly staging: string
  readonly label: string
  readonly task: string
  readonly node: string | undefined
  /** The results that have already inherited from the file that they were renamed from. */
  readonly renamed: ReadonlyMap<string, string>
  /** Moves a displaced file out of the tree. Without it, or if it returns no location, the file stays beside the result. */
  readonly saveOutside?: ((path: string, from: string) => string | undefined) | undefined
  /** May move a deleted file elsewhere. */
  readonly onDeleted?: ((location: string, path: string) => void) | undefined
}

/** The applied decision for a path. `as` is where the result lies, and `saved` where the version does that has lost the name. */
export interface Applied extends Decision {
  readonly as: string
  readonly saved?: string
}

/** The name suffix of an incomplete copy. */
const PART = 'part'

/**
 * Applies the decisions about single files and links. A file that replaces another one first moves to a *shelf*, a folder on the same disk,
 * and is then atomically exchanged with it. The decision is then checked against the file that has really left. A name on the shelf
 * consists of the hash of the path and the inode of the result, which allows recovery after an interruption.
 */
export class ResultMover {
  private readonly init: Init
  private readonly facts: HomeFacts
  private readonly moves: AtomicFileMover
  private readonly device: number
  /** Files that an interrupted run left on the shelves: shelf → path hash → inode of the result. */
  private readonly shelves = new Map<string, Map<string, string>>()
  /** Caches the last result of `shelfOf`. */
  private newest: { readonly folder: string; readonly shelf: string } | undefined
  private fetchedFolder: string | undefined

  constructor(init: Init, facts: HomeFacts, moves: AtomicFileMover) {
    this.init = init
    this.facts = facts
    this.moves = moves
    this.device = statSync(init.staging).dev
  }

  place(change: Change, staged: string): Applied {
    const { path } = change
    const finished = this.finishInterrupted(change, staged)
    if (statIfExists(staged) !== undefined) return this.settle(change, staged)
    if (finished !== undefined) return finished
    // An earlier, interrupted run has already moved the file: beside its name, to it, or out of the tree if another command still has it.
    const beside = this.besideName(path, 1)
    if (this.facts.stat(beside) === undefined)
      return { action: this.facts.isOfOtherCommand(path) ? 'save' : 'take', notices: [], as: path }
    return { ...this.facts.judge(change, this.facts.at(beside)), action: 'beside', as: beside }
  }

  /** A deleted folder is left to the caller. */
  delete(change: Change): Applied {
    const { path } = change
    const finished = this.finishInterrupted(change)
    const judged = this.facts.judge(change, '')
    if (judged.action === 'skip' || !judged.here || judged.here.isDirectory())
      return finished ?? { ...judged, as: path }
    const moved = this.shelfPathFor(path, 0)
    this.moves.makeFolder(posix.dirname(moved))
    this.moves.move(this.facts.at(path), moved)
    return this.dispose(change, moved, this.facts.judge(change, '', { moved })) ?? this.putBack(change, moved)
  }

  /** Removes the empty shelves that were created in the user's folder. */
  end(): void {
    for (const shelf of this.shelves.keys())
      if (!shelf.startsWith(this.init.staging) && namesIn(shelf)?.length === 0) rmdirSync(shelf)
  }

  besideName(path: string, count: number, label = this.init.label): string {
    const { dir, base } = posix.parse(path)
    return posix.join(dir, conflictName(base, label, count))
  }

  private finishInterrupted(change: Change, staged?: string): Applied | undefined {
    const { path } = change
    const shelf = this.shelfOf(posix.dirname(path))
    const left = this.shelves.get(shelf)
    const inode = left?.size ? left.get(keyOf(path)) : undefined
    // A deletion has no result, and so the inode 0.
    if (inode === undefined || (inode === '0') !== (staged === undefined)) return undefined
    left?.delete(keyOf(path))
    const moved = this.shelfPathFor(path, inode)
    if (lstatSync(moved).ino !== Number(inode)) {
      if (change.entry && this.facts.stat(path) === undefined) return void this.putBack(change, moved)
      const done = this.dispose(change, moved, this.facts.judge(change, this.facts.at(path), { moved }))
      if (done !== undefined || staged === undefined) return done ?? this.putBack(change, moved)
      // The shelved file is the user's edited version.
      this.moves.exchange(moved, this.facts.at(path))
    }
    if (staged === undefined || !shelf.startsWith(this.init.staging)) return this.settle(change, moved)
    this.moves.move(moved, staged)
    return undefined
  }

  private settle(change: Change, from: string): Applied {
    const { path } = change
    const merges: PathNotice[] = []
    let result = from
    for (let attempts = 0; attempts < LIMITS.placeAttemptsMax; attempts++) {
      const statAtMs = Date.now()
      // A name on a shelf has the inode of its result, which a merge would change.
      const judged = this.facts.judge(change, result, {
        mayMerge: !result.startsWith(`${this.shelfOf(posix.dirname(path))}/`),
      })
      const { action, here } = judged
      if (action === 'merge') {
        this.rewrite(result, judged.merged ?? Buffer.alloc(0))
        merges.push(...judged.notices)
        continue
      }
      const notices = [...merges, ...judged.notices]
      if (action === 'equal') this.moves.remove(result)
      if (action === 'equal' || action === 'skip') return { ...judged, notices, as: path }
      if (action === 'append' && here && !this.append(result, path, here)) continue
      if (action === 'append') return { ...judged, notices, as: path }
      // As in `labelOf`, the name has the task: the dashboard finds a task's version by it, and `--restore` must not give two results one name.
      const node = this.init.label === KEEPER_CONFLICT_LABEL ? undefined : this.init.node
      const label = `${node || 'task'}-${this.init.task}`
      const saved = action === 'save' && this.init.saveOutside?.(this.besideName(path, 1, label), result)
      if (saved) return { ...judged, as: path, saved }
      result = this.bringNear(result, path)
      if (action === 'save')
        return { action: 'beside', notices: ['collision'], as: this.placeBeside(result, path) }
      if (action === 'beside' || action === 'defer') return { ...judged, as: this.placeBeside(result, path) }
      const done = here
        ? this.replace(change, result, { ...judged, here }, statAtMs)
        : this.name(result, path) && {}
      if (done) return { ...judged, as: path, ...done, notices }
    }
    return { action: 'beside', notices: [], as: this.placeBeside(this.bringNear(result, path), path) }
  }

  /** @returns false if the local file has changed since it was judged. */
  private append(result: string, path: string, here: Stats): boolean {
    const file = openSync(this.facts.at(path), constants.O_WRONLY | constants.O_APPEND | constants.O_NOFOLLOW)
    try {
      if (!haveSameStamps(fstatSync(file), here)) return false
      for (const piece of piecesOf(result, MiB, here.size)) writeFileSync(file, piece)
      futimesSync(file, new Date(), lstatSync(result).mtimeMs / 1000)
      fsyncSync(file)
    } finally {
      closeSync(file)
    }
    this.moves.remove(result)
    return true
  }

  private rewrite(result: string, content: Buffer): void {
    const draft = `${this.init.staging}.merged`
    writeFileSync(draft, content, { mode: lstatSync(result).mode })
    syncPathSync(draft)
    renameSync(draft, result)
  }

  private placeBeside(result: string, path: string, label?: string): string {
    for (let count = 1; ; count++) {
      const as = this.besideName(path, count, label)
      // An equal database with a journal is another version.
      if (existsSync(this.facts.at(as + WAL_SUFFIX))) continue
      if (this.name(result, as)) return as
      if (compareFileContents(this.facts.at(as), result) !== 'same') continue
      this.moves.remove(result)
      return as
    }
  }

  private name(from: string, path: string): boolean {
    // A new file gets the group of a folder with setgid.
    const parent = statIfExists(this.facts.at(posix.dirname(path)), statSync)
    if (parent !== undefined && (parent.mode & 0o2000) !== 0) setOwner(from, { uid: -1, gid: parent.gid })
    const done = this.moves.name(from, this.facts.at(path))
    if (done === 'linked') this.moves.remove(from)
    return done !== 'taken'
  }

  /** Replaces the local file with the result. Rolls back and returns `undefined` if the local file has changed meanwhile. */
  private replace(
    change: Change,
    result: string,
    judged: Judgement & { readonly here: Stats },
    statAtMs: number,
  ): Partial<Applied> | undefined {
    const { path } = change
    const [{ here, action }, location, own] = [judged, this.facts.at(path), lstatSync(result)]
    if (here.isFile() && own.isFile()) this.inherit(change, result, own, here)
    const moved = this.shelfPathFor(path, own.ino)
    this.moves.makeFolder(posix.dirname(moved))
    this.moves.move(result, moved)
    if (!this.moves.exchange(moved, location)) {
      const now = this.facts.stat(path)
      const isSame = now?.ctimeMs === here.ctimeMs && now.ino === here.ino && now.size === here.size
      const saved = isSame && action === 'displace' && this.save(location, path, judged)
      this.moves.move(moved, isSame ? location : result)
      return isSame ? { ...(saved && { saved }) } : undefined
    }
    const checked = isUntouched(here, statAtMs, lstatSync(moved))
      ? judged
      : this.facts.judge(change, location, { moved })
    const done =
      checked.action === 'displace' && action !== 'displace'
        ? undefined
        : this.dispose(change, moved, checked)
    if (done !== undefined) return { ...(done.saved && { saved: done.saved }) }
    this.moves.exchange(moved, location)
    this.moves.move(moved, result)
    return undefined
  }

  /** A result gets the mode of the file that it replaces, unless the command has changed it. */
  private inherit({ path, entry }: Change, result: string, own: Stats, here: Stats): void {
    const seen = this.facts.seenModeOf(path, here)
    if (!this.init.renamed.has(path)) tryOrUndefined(() => inheritProperties(this.facts.at(path), result))
    const flags = {
      isExecutable: (own.mode & 0o100) !== 0,
      ...(isPrivate(own.mode) && { isPrivate: true as const }),
    }
    const isChanged = isFile(entry) && modeOf(entry) !== seen
    // Without a known mode, the result can only tell whether it is executable and private.
    const mode = seen === undefined ? chooseFileMode(flags, here.mode) : isChanged ? own.mode : here.mode
    if (((lstatSync(result).mode ^ mode) & 0o777) !== 0) chmodSync(result, mode & 0o777)
  }

  /** Deletes or saves a local file that has left its name. @returns `undefined` if the decision is that it has to go back. */
  private dispose({ path, entry }: Change, moved: string, decision: Decision): Applied | undefined {
    if (decision.action === 'displace')
      return { ...decision, as: path, saved: this.save(moved, path, decision) }
    if (decision.action !== 'take' && decision.action !== 'equal') return undefined
    if (entry === undefined) this.init.onDeleted?.(moved, path)
    if (statIfExists(moved) !== undefined) this.moves.remove(moved)
    return { action: 'take', notices: [], as: path }
  }

  private putBack({ path }: Change, moved: string): Applied {
    if (!this.name(moved, path)) this.placeBeside(moved, path)
    return { action: 'skip', notices: ['stayed'], as: path }
  }

  private save(local: string, path: string, { notices }: Decision): string {
    const { at } = this.facts
    // A restore puts the version of another command beside the one that has the name.
    const label = notices.includes('collided') ? this.facts.labelOf(path) : undefined
    const outside = this.init.saveOutside?.(label ? this.besideName(path, 1, label) : path, local)
    if (outside !== undefined) return outside
    // The files of another attempt go into a new folder, because a pattern such as `runs/*.json` would also match them next to the results.
    const isNear = lstatSync(local).dev === this.device
    if (!notices.includes('setAside') || !isNear)
      return this.placeBeside(local, path, label ?? `before-${this.init.task}`)
    this.fetchedFolder ??= basename(mkdtempSync(at(`fetched-${this.init.task}-`)))
    const saved = `${this.fetchedFolder}/${path}`
    makeFolderSync(at(posix.dirname(saved)))
    this.moves.move(local, at(saved))
    return saved
  }

  /** Copies a result to the destination's disk if that differs from the staging disk, as it can behind a symbolic link. */
  private bringNear(result: string, path: string): string {
    const shelf = this.shelfOf(posix.dirname(path))
    if (shelf.startsWith(this.init.staging) || result.startsWith(`${shelf}/`)) return result
    const copy = this.shelfPathFor(path, PART)
    this.moves.makeFolder(shelf)
    copyDurably(result, copy)
    const near = this.shelfPathFor(path, lstatSync(copy).ino)
    this.moves.move(copy, near)
    syncPathSync(shelf)
    this.moves.remove(result)
    return near
  }

  private shelfPathFor(path: string, inode: number | string): string {
    return `${this.shelfOf(posix.dirname(path))}/${keyOf(path)}-${inode}`
  }

  private shelfOf(folder: string): string {
    if (this.newest?.folder === folder) return this.newest.shelf
    const isHere =
      statIfExists(this.facts.at(folder), statSync)?.dev === this.device &&
      !(isOutsideEntry(folder) && areDifferentMounts(this.init.staging, this.facts.at(folder)))
    const shelf = `${isHere ? this.init.staging : this.facts.at(folder)}/.populi`
    this.newest = { folder, shelf }
    if (!this.shelves.has(shelf)) {
      const names = (namesIn(shelf) ?? []).map((name) => name.split('-'))
      const whole = names.filter(([, inode]) => inode !== PART)
      this.shelves.set(shelf, new Map(whole.map(([key = '', inode = '']) => [key, inode])))
    }
    return shelf
  }
}

/** Two mounts of one disk have the same device. Linux refuses a rename between them before it looks for the file. */
function areDifferentMounts(staging: string, folder: string): boolean {
  try {
    renameSync(`${staging}.missing`, `${folder}/.populi-missing`)
    return false
  } catch (thrown) {
    return systemErrorCode(thrown) === 'EXDEV'
  }
}

const namesIn = (folder: string): string[] | undefined => statIfExists(folder) && readdirSync(folder)

const keyOf = (path: string): string => createHash('sha256').update(path).digest('hex')
