/** Finds what a command has written on this machine outside its copy, at the paths that it mentions. */

import { access, constants, lstat, opendir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { findPathWords, isAtOrBelow, LIMITS, PROJECT_TOOLS, resolvePathWord } from '../../../../base/index.ts'
import type { Command } from '../../../../task/index.ts'
import {
  areOverlapping,
  findOutsideRefusal,
  isMachineSpecificName,
  isUsersOwnPlace,
  readMentions,
} from '../../core/index.ts'
import type { Script } from './facts.ts'

interface WriteSearch {
  readonly scripts: readonly Script[]
  /** The command's working folder and `$HOME`. */
  readonly cwd: string
  readonly home: string
  readonly dataDir: string
  /** Folders in which results are meant to stay, or which the command has not seen. */
  readonly excluded: readonly string[]
  readonly beganUnixMs: number
  /** The files that Python has opened for writing. */
  readonly logged: readonly string[]
}

const isCache = (name: string): boolean => isMachineSpecificName(name) || PROJECT_TOOLS.cacheName.test(name)

/** @returns the search, which never rejects. */
export function prepareWriteSearch(command: Command, search: WriteSearch): () => Promise<string[]> {
  const { home, dataDir, excluded, beganUnixMs } = search
  const values = Object.entries(command.env).flatMap(([name, value]) =>
    PROJECT_TOOLS.cacheVariable.test(name) ? [] : value,
  )
  const mentioned = [
    ...[...command.argv, ...values].flatMap(findPathWords).map(({ word }) => word),
    ...search.scripts.flatMap(({ name, text }) => readMentions(name, text).paths),
  ].map((word) => resolvePathWord(word, search))
  const logged = search.logged.filter((path) => !PROJECT_TOOLS.libraryPlaces.test(path))
  // A folder stands for several files, unless it is the home folder or the like.
  const folders = Array.from(Map.groupBy(logged, dirname), ([folder, files]) =>
    files.length > 1 ? folder : [],
  ).flat()
  const { ordinary = [], refused = [] } = Object.groupBy([...mentioned, ...folders, ...logged], (path) =>
    findOutsideRefusal(path, { home, dataDir }) === undefined ? 'ordinary' : 'refused',
  )
  // Libraries write into hidden folders all the time, so only those count that the project has chosen.
  const chosen = refused.filter(
    (path) => mentioned.includes(path) && isUsersOwnPlace(path, home) && !areOverlapping(path, dataDir),
  )
  const paths = [...new Set([...ordinary.filter((path) => !path.split('/').some(isCache)), ...chosen])]
    .filter((path) => !excluded.some((one) => isAtOrBelow(path, one)))
    .slice(0, LIMITS.writtenPathsMax)
  return async () => {
    const written: string[] = []
    // A folder comes before what is in it.
    for (const path of paths.sort())
      if (!written.some((one) => isAtOrBelow(path, one)) && (await hasNewFile(path, beganUnixMs, excluded)))
        written.push(path)
    return written
  }
}

/** Only files count, because a cache or a lock also changes the time of a folder that was only read. */
async function hasNewFile(root: string, sinceMs: number, excluded: readonly string[]): Promise<boolean> {
  const paths = [root]
  for (let probes = 0; probes < LIMITS.writtenPathProbesMax; probes++) {
    const path = paths.shift()
    if (path === undefined) break
    const stats = await (path === root ? stat : lstat)(path).catch(() => undefined)
    if (stats === undefined || excluded.includes(path)) continue
    const isNew = stats.ctimeMs >= sinceMs
    if (isNew && stats.isFile() && stats.size > 0 && stats.uid === process.getuid?.()) return true
    if (!stats.isDirectory()) continue
    const names = await listFirstNames(path).catch(() => [])
    const inside = names.map((name) => join(path, name))
    if (isNew) paths.unshift(...inside)
    else paths.push(...inside)
  }
  return false
}

/** A folder of a million images must not be read whole. @throws if this account cannot write there. */
async function listFirstNames(folder: string): Promise<string[]> {
  await access(folder, constants.W_OK)
  const names: string[] = []
  for await (const { name } of await opendir(folder))
    if (!isCache(name) && names.push(name) >= LIMITS.writtenPathProbesMax) break
  return names
}
