/**
 * The files that results have displaced from the user's folders, in `displaced/<task>/` under their old paths. A program that reads a
 * folder would take them for a part of its data, also in a hidden subfolder (ADR 0128).
 */

import { lstatSync, renameSync, rmSync, unlinkSync, utimesSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import {
  type ClockSpan,
  formatFirstFew,
  includesTask,
  LIMITS,
  measureAge,
  type TaskRanges,
  tryOrUndefined,
} from '../../../../base/index.ts'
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

  expire(clockSpans: readonly ClockSpan[]): void {
    for (const { folder, expired, isAll } of listExpiring(this.root, clockSpans, 0))
      for (const path of isAll ? [folder] : expired) rmSync(path, { recursive: true })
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

/** A database may have the work of years, which a command that was not given it has begun anew. So it stays. */
function listExpiring(
  root: string,
  clockSpans: readonly ClockSpan[],
  withinMs: number,
): { folder: string; expired: string[]; isAll: boolean }[] {
  return listFolderIfExists(root).flatMap((name) => {
    const folder = join(root, name)
    if (measureAge(clockSpans, Math.floor(lstatSync(folder).mtimeMs)) + withinMs <= LIMITS.displacedKeptMs)
      return []
    const paths = walk(folder).flatMap(({ kind, path }) => (kind === 'folder' ? [] : `${folder}/${path}`))
    const expired = paths.filter((path) => !isDatabase(findDatabaseOfJournal(path) ?? path))
    return { folder, expired, isAll: expired.length === paths.length }
  })
}

/** The warning of `populi doctor`. @param root the folder `files/displaced`. */
export function warnAboutExpiringFiles(root: string, clockSpans: readonly ClockSpan[]): string[] {
  // The cleanup may delete a folder meanwhile.
  const all = tryOrUndefined(() => listExpiring(root, clockSpans, LIMITS.resultsExpiryWarningMs)) ?? []
  const paths = all.flatMap(({ expired }) => expired).map((path) => relative(root, path))
  if (paths.length === 0) return []
  const task = all
    .map(({ folder, expired }) => (expired.length > 0 ? basename(folder) : ''))
    .find((name) => /^\d+$/.test(name))
  const advice = task
    ? `; \`populi files ${task} --restore --to displaced-${task}\` copies those of one task`
    : ''
  return [
    `files that results have displaced are deleted from ${root} within a week: ${formatFirstFew(paths)}${advice}`,
  ]
}
