/**
 * The files that results have displaced from the user's folders, in `displaced/<task>/` under their old paths. A program that reads a
 * folder would take them for a part of its data, also in a hidden subfolder (ADR 0128).
 */

import { lstatSync, renameSync, rmSync, unlinkSync, utimesSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { type ClockSpan, includesTask, LIMITS, measureAge, type TaskRanges } from '../../../../base/index.ts'
import { makeFolderSync, syncPathSync } from '../../../../os/index.ts'
import { conflictName, findDatabaseOfJournal, freeBytesForDownload } from '../../core/index.ts'
import type { WriteBarrier } from '../barrier.ts'
import { copyDurably } from '../copy-with-holes.ts'
import { listFolderIfExists, readDiskSpace, statIfExists, systemErrorCode } from '../disk.ts'
import { compareFileContents, isDatabase } from '../placing/versions.ts'
import { walk } from '../walk.ts'

export class DisplacedFiles {
  readonly root: string
  private readonly barrier: WriteBarrier

  constructor(root: string, barrier: WriteBarrier) {
    this.root = root
    this.barrier = barrier
  }

  /**
   * Moves a file or link here. The barrier syncs its name.
   * @param owner the id of a task, with a suffix for what a restore has displaced.
   * @returns its location, or `undefined` if it cannot be saved here and has stayed.
   */
  save(owner: string, path: string, from: string): string | undefined {
    try {
      const to = this.chooseLocation(join(this.root, owner, path), from)
      makeFolderSync(dirname(to))
      if (!this.move(from, to)) return undefined
      utimesSync(join(this.root, owner), new Date(), new Date())
      this.barrier.add(to).add(dirname(to))
      return to
    } catch (thrown) {
      if (systemErrorCode(thrown) === '' || statIfExists(from) === undefined) throw thrown
      return undefined
    }
  }

  /** The folders of some tasks, the newest first. */
  listFolders(tasks: TaskRanges): string[] {
    return listFolderIfExists(this.root)
      .filter((name) => /^\d+$/.test(name) && includesTask(tasks, name))
      .sort((one, other) => Number(other) - Number(one))
      .map((name) => join(this.root, name))
  }

  /** A database may have the work of years, which a command that was not given it has begun anew. So it stays. */
  expire(clockSpans: readonly ClockSpan[]): void {
    for (const folder of listFolderIfExists(this.root).map((name) => join(this.root, name))) {
      if (measureAge(clockSpans, Math.floor(lstatSync(folder).mtimeMs)) <= LIMITS.displacedKeptMs) continue
      const paths = walk(folder).flatMap(({ kind, path }) => (kind === 'folder' ? [] : `${folder}/${path}`))
      const expired = paths.filter((path) => !isDatabase(findDatabaseOfJournal(path) ?? path))
      for (const path of expired.length === paths.length ? [folder] : expired)
        rmSync(path, { recursive: true })
    }
  }

  private chooseLocation(wanted: string, from: string): string {
    for (let count = 0; ; count++) {
      const to =
        count === 0 ? wanted : join(dirname(wanted), conflictName(basename(wanted), 'before-0', count))
      if (statIfExists(to) === undefined || compareFileContents(to, from) === 'same') return to
    }
  }

  private move(from: string, to: string): boolean {
    try {
      if (statIfExists(to) === undefined) renameSync(from, to)
      else unlinkSync(from)
      return true
    } catch (thrown) {
      if (systemErrorCode(thrown) !== 'EXDEV') throw thrown
    }
    if (lstatSync(from).size > freeBytesForDownload(readDiskSpace(this.root))) return false
    const part = `${this.root}.part`
    try {
      copyDurably(from, part)
      renameSync(part, to)
    } finally {
      rmSync(part, { force: true })
    }
    syncPathSync(dirname(to))
    unlinkSync(from)
    return true
  }
}
