/** In a worktree or submodule, `.git` is a file that names a folder elsewhere. The command gets an ordinary repository in its place. */

import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { type Entry, inWalkOrder, isFile } from '../../core/index.ts'
import { statIfExists } from '../disk.ts'
import { inodeOfMerged } from '../store/content-store.ts'
import type { FolderSnapshotStore } from '../store/store.ts'
import { sizeOf, walk } from '../walk.ts'
import { findGitFolders } from './ignore-files.ts'

/** The paths that all worktrees have in common, by gitrepository-layout(5). */
const COMMON = /^(config|packed-refs|shallow|logs|(objects|refs|info|hooks|lfs|logs\/refs)(\/.*)?)$/s
const LINKS = /^(modules|worktrees|commondir|gitdir|locked|config\.worktree)$|\.lock$/
const OTHER_WORK_TREE = /^\s*(worktree|bare)\s*=.*\n/gim

/** @param link the path of the file `.git`. @returns the entries of the repository. Unless `store` is absent, their content is stored. */
export async function readLinkedRepository(
  folder: string,
  link: string,
  store: FolderSnapshotStore | undefined,
): Promise<Entry[]> {
  const { own, common } = findGitFolders(`${folder}/${link}/..`)
  const list = (root: string, omits: (path: string) => boolean): [string, [Entry, string]][] =>
    walk(root, omits).map((entry) => [
      entry.path,
      [{ ...entry, path: `${link}/${entry.path}` }, `${root}/${entry.path}`],
    ])
  const found = new Map([
    ...list(common, (path) => LINKS.test(path) || !COMMON.test(path)),
    ...list(own, (path) => LINKS.test(path)),
  ])
  const entries: Entry[] = []
  store?.reserve(
    sizeOf([...found.values()].flatMap(([one]) => (isFile(one) && !store.content.isTrusted(one) ? one : [])))
      .bytes,
  )
  for (const [name, [entry, from]] of found) {
    if (!isFile(entry) || store === undefined || store.content.isTrusted(entry)) entries.push(entry)
    else if (name === 'config') {
      const text = Buffer.from(readFileSync(from, 'utf8').replace(OTHER_WORK_TREE, ''))
      const config = { ...entry, size: text.length, ino: inodeOfMerged(text), isFresh: false }
      store.content.add(config, (place) => writeFileSync(place, text))
      entries.push(config)
    } else {
      const stored = await store.content.copy(entry, from, () => statSync(from).ctimeMs === entry.ctimeMs)
      // git may have packed an object meanwhile. Any other failure leaves an entry without content, which fails the upload.
      if (stored ?? statIfExists(from)) entries.push(stored ?? entry)
    }
  }
  return inWalkOrder([{ kind: 'folder', path: link }, ...entries.filter(({ kind }) => kind !== 'link')])
}
