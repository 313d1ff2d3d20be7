/** Reads which paths the tools of a folder have remembered. */

import { existsSync } from 'node:fs'
import { glob, lstat, readdir, readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { LIMITS, PROJECT_TOOLS } from '../../../../base/index.ts'
import { listBuildFolders } from '../../../../os/index.ts'
import type { Command } from '../../../../task/index.ts'
import { namesPath, type PathFacts } from '../../core/same-path.ts'

export interface Place {
  readonly origin: string
  /** The user's other spelling of `origin`. */
  readonly alias: string | undefined
  readonly mentioned: readonly string[]
  readonly copy: string
  /** All copies of the folder on this machine, the first one first. */
  readonly copies: readonly string[]
  /** The paths that stay on this machine. */
  readonly keep: readonly string[]
  /** The `PATH` of a command that can use the environments of this machine, which a container or a guest cannot. */
  readonly searchPath: string | undefined
}

/** What the user has typed. A variable that was merely exported must not cause a mount or a refusal. */
export const commandText = ({ argv, env, files, exported_names: exported }: Command): string =>
  [
    ...argv,
    files?.setup?.run ?? '',
    ...Object.entries(env).flatMap(([name, value]) => (exported?.includes(name) ? [] : value)),
  ].join(' ')

export async function readPathFacts(
  command: Command,
  program: string,
  place: Place,
  isTyped: boolean,
): Promise<PathFacts> {
  const { origin, alias = origin, copy, copies, searchPath } = place
  const caches = [
    ...listBuildFolders(copy).map(({ cache }) => join(copy, cache)),
    ...listMissingBuilds(place).map(({ from, cache }) => join(from, cache)),
  ]
  const [texts, need] = await Promise.all([
    Promise.all([...caches, ...(await listEditableFiles(command, place))].map(readSmallFile)),
    isTyped ? ('required' as const) : findTrackerNeed(command, program, copy),
  ])
  const remembered = [origin, ...copies].filter((path) => texts.some((text) => namesPath(text, path)))
  const installs = searchPath !== undefined && PROJECT_TOOLS.editableInstall.test(commandText(command))
  // A path that exists here may be meant as it is, as on a shared home folder.
  const isNamedIn = (text: string): boolean =>
    [origin, alias].some((path) => namesPath(text, path) && (searchPath === undefined || !existsSync(path)))
  const mentioned = place.mentioned.filter((path) => path !== copy)
  return {
    origin,
    copy,
    // Two tasks that install at the same time must agree on one path.
    remembered: remembered.length === 0 && installs ? copies.slice(0, 1) : remembered,
    mentioned:
      mentioned.length > 0 &&
      searchPath !== undefined &&
      (await mayRunProgram(command, place, PROJECT_TOOLS.setuidPrograms))
        ? []
        : mentioned,
    // Without a mount, the path is replaced in variables.
    originNeed: isNamedIn(commandText({ ...command, env: {} }))
      ? 'required'
      : (need ??
        (isNamedIn(commandText(command)) ||
        PROJECT_TOOLS.coverageCommand.test(commandText(command)) ||
        (await hasEnvironmentOf(origin, copy))
          ? 'preferred'
          : undefined)),
  }
}

/** Whether the command, or a script that it leads to by name, names a snap or one of the `wanted` programs. */
export async function mayRunProgram(
  command: Command,
  { copy, searchPath = '' }: Pick<Place, 'copy' | 'searchPath'>,
  wanted: RegExp,
): Promise<boolean> {
  const start = join(copy, command.files?.inside ?? '')
  const programs = new Set(await listNames(PROJECT_TOOLS.snapFolder))
  const ownFolders = searchPath.split(':').filter((folder) => /^\/(home|root|opt|usr\/local)\//.test(folder))
  const [texts, tried] = [[{ text: commandText(command), folder: start }], new Set<string>()]
  for (const { text, folder } of texts) {
    const words = listWords(withoutComments(text)).map((word) => word.replace(/^~\//, `${homedir()}/`))
    if (wanted.test(withoutComments(text)) || words.some((word) => programs.has(word))) return true
    const names = words.flatMap((word) => [
      word,
      basename(word),
      ...(PROJECT_TOOLS.scriptsOfRunners.get(word) ?? [`${word}.py`]),
    ])
    const paths = [
      ...names.flatMap((name) => [resolve(start, name), resolve(folder, name)]),
      ...(texts.length === 1 ? words.flatMap((word) => ownFolders.map((one) => join(one, word))) : []),
    ].filter(
      (path) => !tried.has(path) && tried.add(path).size <= LIMITS.followedNamesMax && existsSync(path),
    )
    for (const path of paths) {
      const found = await readSmallFile(path)
      const isScript = found.startsWith('#!') || (path.startsWith(`${copy}/`) && !found.includes('\0'))
      if (isScript) texts.push({ text: found, folder: dirname(path) })
    }
  }
  return false
}

export const withoutComments = (text: string): string => text.replace(/(^|\s)#.*$/gm, '')

/** A virtual environment that was made under the origin's path activates nothing at another. */
async function hasEnvironmentOf(origin: string, copy: string): Promise<boolean> {
  const scripts = (await listNames(copy))
    .filter((name) => name.includes('env'))
    .map((name) => join(copy, name, 'bin/activate'))
  return (await Promise.all(scripts.map(readSmallFile))).some((text) => namesPath(text, origin))
}

/** The build folders that stay on this machine, and that only another copy has. */
export function listMissingBuilds({
  copy,
  copies,
  keep,
}: Place): { from: string; path: string; cache: string }[] {
  const missing = new Set(keep.filter((path) => !existsSync(join(copy, path))))
  return copies.flatMap((from) =>
    missing.size === 0
      ? []
      : listBuildFolders(from).flatMap((build) => (missing.delete(build.path) ? { from, ...build } : [])),
  )
}

/** The command, and the Python scripts that it names. */
export async function readProgram(command: Command, copy: string): Promise<string> {
  const scripts = listWords(commandText(command))
    .map((word) => join(command.files?.inside ?? '', word))
    .filter((path) => path.endsWith('.py') && !path.startsWith('../'))
  const texts = await Promise.all(scripts.map((path) => readSmallFile(join(copy, path))))
  return [commandText(command), ...texts].join('\n')
}

/** Whether the program names an SQLite database that its copy has. */
export function usesDatabase(command: Command, program: string, copy: string): boolean {
  const { databaseUrl, trackerName, trackerDatabase } = PROJECT_TOOLS
  const code = withoutComments(program)
  const named = Array.from(code.matchAll(databaseUrl), ([, path = '']) => path)
  const paths = trackerName.test(code) && !hasTrackerServer(command) ? [...named, trackerDatabase] : named
  return paths.some(
    (path) => !path.includes('..') && existsSync(join(copy, command.files?.inside ?? '', path)),
  )
}

const hasTrackerServer = ({ env, secrets = {} }: Command): boolean =>
  PROJECT_TOOLS.trackerServerVariable in secrets ||
  /^http/.test(env[PROJECT_TOOLS.trackerServerVariable] ?? '')

async function findTrackerNeed(
  command: Command,
  program: string,
  copy: string,
): Promise<PathFacts['originNeed']> {
  const { trackerName, trackerStores, dependencyFiles, setuidPrograms } = PROJECT_TOOLS
  if (hasTrackerServer(command)) return undefined
  if (trackerName.test(withoutComments(program))) return 'required'
  const names = await listNames(copy)
  if (trackerStores.some((name) => names.includes(name)))
    return setuidPrograms.test(commandText(command)) ? 'preferred' : 'required'
  const files = names
    .filter((name) => dependencyFiles.test(name))
    .map((name) => readSmallFile(join(copy, name)))
  return (await Promise.all(files)).some((text) => trackerName.test(text)) ? 'preferred' : undefined
}

export const listWords = (text: string): string[] =>
  text.split(/[\s;&|"'`():=<>]+/, LIMITS.inspectedPathsMax).filter(Boolean)

/** With one copy and no environment in it, only an install under the origin's path could matter, and that needs a Python package. */
async function listEditableFiles(command: Command, { copy, copies, searchPath }: Place): Promise<string[]> {
  const names = await listNames(copy)
  if (copies.length === 1 && !names.some((name) => PROJECT_TOOLS.dependencyFiles.test(name))) return []
  const own = names.filter((name) => name.includes('env')).map((name) => join(copy, name))
  const ofMachine = searchPath === undefined ? [] : listEditableFilesOfMachine(command, searchPath)
  return (await Promise.all([listEditableFilesIn(own), ofMachine])).flat()
}

const SEARCH_REUSED_MS = 2000
let lastSearch: { readonly key: string; readonly atMs: number; readonly found: Promise<string[]> } | undefined

/** The search takes a hundred calls, so short members of an array share it. Any other command may have installed something. */
function listEditableFilesOfMachine(command: Command, searchPath: string): Promise<string[]> {
  const [named, atMs] = [listNamedEnvironments(command, searchPath), performance.now()]
  const key = command.env['POPULI_ARRAY_INDEX'] && named.join('\0')
  if (key !== undefined && lastSearch?.key === key && atMs - lastSearch.atMs < SEARCH_REUSED_MS)
    return lastSearch.found
  const found = listEnvironmentsInHome().then((inHome) => listEditableFilesIn([...named, ...inHome]))
  lastSearch = key === undefined ? undefined : { key, atMs, found }
  return found
}

async function listEditableFilesIn(prefixes: readonly string[]): Promise<string[]> {
  const inside = async (folders: readonly string[], pattern: RegExp, below = ''): Promise<string[]> => {
    const found = folders.map(async (folder) =>
      (await listNames(folder)).filter((name) => pattern.test(name)).map((name) => join(folder, name, below)),
    )
    return (await Promise.all(found)).flat()
  }
  const libraries = [...new Set(prefixes)].map((prefix) => join(prefix, 'lib'))
  return inside(await inside(libraries, /^python\d/, 'site-packages'), PROJECT_TOOLS.editableFiles)
}

function listNamedEnvironments(command: Command, searchPath: string): string[] {
  const home = homedir()
  const words = listWords(`${commandText(command)} ${searchPath}`)
  return words
    .map((word) => word.replace(/^(~|\$HOME)\//, `${home}/`).replace(/\/bin(\/[^/]*)?$/, '/bin'))
    .flatMap((path) => (path.startsWith('/') && basename(path) === 'bin' ? dirname(path) : []))
}

async function listEnvironmentsInHome(): Promise<string[]> {
  const home = homedir()
  const ofConda = (await readSmallFile(join(home, PROJECT_TOOLS.condaEnvironmentList))).split('\n')
  const inHome: string[] = []
  for await (const path of glob(PROJECT_TOOLS.environments, { cwd: home })) inHome.push(path)
  return [...ofConda, ...inHome].filter(Boolean).map((path) => resolve(home, path))
}

const listNames = (folder: string): Promise<string[]> => readdir(folder).catch(() => [])

/** Anything but a small regular file reads as empty, because a command may have left a named pipe or a link there. */
async function readSmallFile(path: string): Promise<string> {
  const stats = await lstat(path).catch(() => undefined)
  return stats?.isFile() && stats.size <= LIMITS.inspectedScriptBytesMax
    ? readFile(path, 'utf8').catch(() => '')
    : ''
}
