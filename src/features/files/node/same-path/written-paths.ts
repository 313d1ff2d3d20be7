/** Finds what a command has written on this machine outside its copy, at the paths that it mentions. */

import { existsSync } from 'node:fs'
import { access, constants, lstat, opendir, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import {
  findPathWords,
  isAtOrBelow,
  LIMITS,
  NAMED_MAX,
  PROJECT_TOOLS,
  resolvePathWord,
} from '../../../../base/index.ts'
import type { Command } from '../../../../task/index.ts'
import {
  ancestorFoldersOf,
  areOverlapping,
  findOutsideRefusal,
  isDataList,
  isMachineSpecificName,
  isUsersOwnPlace,
} from '../../core/index.ts'
import type { Script } from './scripts.ts'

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

/** Matches the variable or wildcard in a path and all after it, such as `$i.txt` in `/tmp/part_$i.txt`. */
const COMPUTED_REST = /(?<=.[^/])[$*?%].*/s

/** As in `/tmp/$USER/out` and `cd /tmp`, where any new name in that folder may be an output. */
const OPEN_FOLDER = /(?<![\w./}-])(?:\/var)?\/tmp(?=\/[${])|(?<=\bcd )(?:\/var)?\/tmp(?![\w/.-])/g

const isCache = (name: string): boolean => isMachineSpecificName(name) || PROJECT_TOOLS.cacheName.test(name)

/** @returns the search, which never rejects. */
export function prepareWriteSearch(command: Command, search: WriteSearch): () => Promise<string[]> {
  const { home, dataDir, excluded, beganUnixMs } = search
  const values = Object.entries(command.env).flatMap(([name, value]) =>
    PROJECT_TOOLS.cacheVariable.test(name) ? [] : value,
  )
  const texts = [
    ...command.argv,
    ...values,
    ...search.scripts.flatMap(({ name, text }) => (isDataList(name) ? [] : text)),
  ]
  const stems = texts
    .flatMap(findPathWords)
    .map(({ word }) => resolvePathWord(word.replace(COMPUTED_REST, ''), search))
  const mentioned = [
    ...[...command.argv, ...values].flatMap(findPathWords).map(({ word }) => word),
    ...search.scripts.flatMap(({ paths, inputs = [] }) => [...paths, ...inputs]),
  ].map((word) => resolvePathWord(word, search))
  const logged = search.logged.filter((path) => !PROJECT_TOOLS.libraryPlaces.test(path))
  // A folder stands for several files, unless it is the home folder or the like.
  const folders = Array.from(Map.groupBy(logged, dirname), ([folder, files]) =>
    files.length > 1 ? folder : [],
  ).flat()
  const isOrdinary = (path: string): boolean => findOutsideRefusal(path, { home, dataDir }) === undefined
  const ordinary = [...mentioned, ...folders, ...logged].filter(isOrdinary)
  // Libraries write into hidden folders all the time, so only those count that the project has chosen.
  const chosen = mentioned.filter(
    (path) => !isOrdinary(path) && isUsersOwnPlace(path, home) && !areOverlapping(path, dataDir),
  )
  const isExcluded = (path: string): boolean => excluded.some((one) => isAtOrBelow(path, one))
  const mayBeResult = (path: string): boolean => !path.split('/').some(isCache) && !isExcluded(path)
  return async () => {
    const completed = await completeNames(stems.filter((path) => isOrdinary(path) && mayBeResult(path)))
    for (const folder of new Set(texts.flatMap((text) => text.match(OPEN_FOLDER) ?? [])))
      for (const name of await listFirstNames(folder, LIMITS.followedNamesMax).catch(() => []))
        if (!PROJECT_TOOLS.libraryPlaces.test(join(folder, name))) completed.push(join(folder, name))
    const paths = [
      ...new Set([
        ...[...ordinary, ...completed.filter(isOrdinary)].filter(mayBeResult),
        ...chosen.filter((path) => !isExcluded(path)),
      ]),
    ]
    const written = new Set<string>()
    let foldersLeft: number = LIMITS.writtenPathsMax
    // A folder comes before what is in it.
    for (const path of paths.sort()) {
      if ([...ancestorFoldersOf([path])].some((one) => written.has(one))) continue
      const stats = await stat(path).catch(() => undefined)
      if (stats === undefined || (stats.isDirectory() && stats.ctimeMs < beganUnixMs && foldersLeft-- <= 0))
        continue
      if (await hasNewFile(path, beganUnixMs, excluded)) written.add(path)
    }
    return Array.from(Map.groupBy(written, dirname), ([folder, files]) =>
      files.length > NAMED_MAX && isOrdinary(folder) ? folder : files,
    ).flat()
  }
}

/** A path that does not exist may be the start of several, as in `split - /tmp/part_`. */
async function completeNames(stems: readonly string[]): Promise<string[]> {
  const found: string[] = []
  const absent = [...new Set(stems)].filter((path) => !existsSync(path))
  for (const [folder, some] of [...Map.groupBy(absent, dirname)].slice(0, LIMITS.writtenPathsMax))
    for (const name of await listFirstNames(folder, LIMITS.followedNamesMax).catch(() => []))
      if (some.some((stem) => name.startsWith(basename(stem)))) found.push(join(folder, name))
  return found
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
    const names = await listFirstNames(path, LIMITS.writtenPathProbesMax).catch(() => [])
    const inside = names.map((name) => join(path, name))
    if (isNew) paths.unshift(...inside)
    else paths.push(...inside)
  }
  return false
}

/** A folder of a million images must not be read whole. @throws if this account cannot write there. */
async function listFirstNames(folder: string, count: number): Promise<string[]> {
  await access(folder, constants.W_OK)
  const names: string[] = []
  for await (const { name } of await opendir(folder)) if (!isCache(name) && names.push(name) >= count) break
  return names
}
