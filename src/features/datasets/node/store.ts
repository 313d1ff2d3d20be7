/**
 * The versions of data sets that a worker has. The files process fills them.
 *
 *   <key>.<number>/about   its source, and the state that it has once it is complete
 *   own-<hash>/tree        a link to a data set whose source is this machine
 */

import { createHash, randomUUID } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  utimesSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { z } from 'zod'
import { tryOrUndefined } from '../../../base/index.ts'
import { deleteTree, makeFolderSync, replaceFileSync } from '../../../os/index.ts'
import type { TaskCache } from '../../files/index.ts'

const aboutSchema = z.object({
  title: z.string(),
  summary: z.object({ state: z.string(), files: z.number(), bytes: z.number() }).optional(),
  /** When its source was last found to be the same. */
  checkedUnixMs: z.number().optional(),
})
type About = z.output<typeof aboutSchema>

export interface Version extends Required<{ [Key in keyof About]: NonNullable<About[Key]> }> {
  readonly folder: string
}

export const hashOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 20)
const keyOf = (folder: string): string => basename(folder).replace(/\..*/, '')
const numberOf = (folder: string | undefined): number => Number(folder?.split('.').at(-1) ?? 0)

export class DatasetStore implements TaskCache {
  private readonly root: string
  private readonly holds = new Map<string, number>()
  private readonly deleting = new Map<string, Promise<unknown>>()

  constructor(root: string) {
    this.root = root
  }

  /** The newest version that was completed. */
  find(key: string): Version | undefined {
    for (const folder of this.listVersions(key).reverse()) {
      const { title = '', summary, checkedUnixMs = 0 } = this.read(folder) ?? {}
      if (summary !== undefined) return { folder, title, summary, checkedUnixMs }
    }
    return undefined
  }

  /** The folder of the version after the newest complete one. It may be partly filled. */
  locateNext(key: string): string {
    const last = this.listVersions(key).at(-1)
    return last !== undefined && last !== this.find(key)?.folder
      ? last
      : join(this.root, `${key}.${numberOf(last) + 1}`)
  }

  save(folder: string, about: About): void {
    makeFolderSync(folder)
    replaceFileSync(join(folder, 'about'), JSON.stringify(about))
  }

  /** @returns a folder whose `tree` leads to the original. */
  linkOwn(original: string): string {
    const folder = join(this.root, `own-${hashOf(original)}`)
    mkdirSync(folder, { recursive: true })
    if (!existsSync(join(folder, 'tree'))) symlinkSync(original, join(folder, 'tree'))
    return folder
  }

  /** Keeps a version from being deleted. @returns a function that ends this. */
  hold(folder: string): () => void {
    this.holds.set(folder, (this.holds.get(folder) ?? 0) + 1)
    return () => {
      const count = (this.holds.get(folder) ?? 1) - 1
      if (count > 0) return void this.holds.set(folder, count)
      this.holds.delete(folder)
      tryOrUndefined(() => utimesSync(folder, new Date(), new Date()))
      if (this.isObsolete(folder)) void this.remove(folder)
    }
  }

  countHolds(folder: string): number {
    return this.holds.get(folder) ?? 0
  }

  list(): ReturnType<TaskCache['list']> {
    return this.listFolders().flatMap((folder) => {
      const isTaken = this.holds.has(folder)
      if (!isTaken && this.isObsolete(folder)) void this.remove(folder)
      const [about, stats] = [this.read(folder), statSync(folder, { throwIfNoEntry: false })]
      if (about === undefined || stats === undefined) return []
      const { title, summary } = about
      const remark = summary ? (this.isObsolete(folder) ? ' (older state)' : '') : ' (incomplete)'
      const size = summary && { files: summary.files, bytes: summary.bytes }
      return {
        folder,
        name: `data set ${title}${remark}`,
        usedUnixMs: Math.floor(stats.mtimeMs),
        isTaken,
        isDataset: true,
        size,
      }
    })
  }

  /** Also waits for earlier deletions, whose space the caller may count on. */
  async delete(folders: readonly string[]): Promise<void> {
    for (const folder of folders)
      if (dirname(folder) === this.root && !this.holds.has(folder)) void this.remove(folder)
    await Promise.all(this.deleting.values())
  }

  /** Takes a path out of its place at once, so that nobody finds a part of it. Never rejects. */
  remove(path: string): Promise<unknown> {
    const trash =
      basename(path).startsWith('deleted-') && dirname(path) === this.root
        ? path
        : join(this.root, `deleted-${randomUUID()}`)
    const moved = tryOrUndefined(() => renameSync(path, trash) ?? trash) ?? path
    const done = this.deleting.get(moved) ?? deleteTree(moved).finally(() => this.deleting.delete(moved))
    this.deleting.set(moved, done)
    return done
  }

  private isObsolete(folder: string): boolean {
    return this.read(folder) === undefined || numberOf(folder) < numberOf(this.find(keyOf(folder))?.folder)
  }

  private listFolders(): string[] {
    return existsSync(this.root) ? readdirSync(this.root).map((name) => join(this.root, name)) : []
  }

  private listVersions(key: string): string[] {
    return this.listFolders()
      .filter((one) => keyOf(one) === key)
      .sort((one, other) => numberOf(one) - numberOf(other))
  }

  private read(folder: string): About | undefined {
    return tryOrUndefined(() => aboutSchema.parse(JSON.parse(readFileSync(join(folder, 'about'), 'utf8'))))
  }
}
