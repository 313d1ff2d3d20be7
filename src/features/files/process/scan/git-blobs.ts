/** Names the files of a server by their content, so that its worker can tell an edit from a version that git has put back (ADR 0132). */

import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import {
  type Entry,
  type FileEntry,
  isFile,
  isRepositoryName,
  pickSmallestWithinBudget,
} from '../../core/index.ts'
import type { GitBlob } from '../transfer/wire.ts'
import { git, gitWithInput } from './git-view.ts'

/** Each file costs as much as this many bytes, which limits their number. */
const OPEN_BYTES = 4096

/** Computes the ids that git gives to files. It leaves out the largest ones, and those that cannot be read. */
export function hashFiles(entries: readonly Entry[], read: (entry: FileEntry) => Uint8Array): GitBlob[] {
  const costs = entries
    .filter(isFile)
    .filter(({ path }) => !path.split('/').some(isRepositoryName))
    .map((entry) => ({ entry, size: entry.size + OPEN_BYTES }))
  return [...pickSmallestWithinBudget(costs, LIMITS.serverHashedBytesMax)].flatMap(({ entry }) => {
    const content = tryOrUndefined(() => read(entry))
    const id = content && createHash('sha1').update(`blob ${content.length}\0`).update(content).digest('hex')
    return id ? { path: entry.path, size: entry.size, id } : []
  })
}

/** @param commits those with which the server has run. @param locate finds the stored content of a file. */
export async function listGitBlobs(
  folder: string,
  entries: readonly Entry[],
  commits: readonly string[],
  locate: (entry: FileEntry) => string | undefined,
): Promise<GitBlob[]> {
  const blobs = hashFiles(entries, (entry) => readFileSync(locate(entry) ?? `${folder}/${entry.path}`))
  const findStored = async (ids: readonly string[]): Promise<Set<string>> =>
    new Set(
      (await gitWithInput(folder, ids.join('\n'), 'cat-file', '--batch-check'))?.match(/^\w+(?= \w+ \d)/gm),
    )
  const stored = await findStored([...commits, ...blobs.flatMap(({ id }) => id ?? [])])
  // Later commits are new to the server.
  const base = await git(folder, 'merge-base', 'HEAD', ...commits.filter((commit) => stored.has(commit)))
  const tree = base && (await git(folder, 'ls-tree', '-r', '-z', base.trim()))
  const earlier = new Set(tree?.split('\0').map((line) => line.replace(/^\d+ blob /, '')))
  return blobs.map((blob) => {
    if (earlier.has(`${blob.id}\t${blob.path}`)) return { ...blob, is: 'earlier' }
    return blob.id && stored.has(blob.id) ? { ...blob, is: 'stored' } : blob
  })
}
