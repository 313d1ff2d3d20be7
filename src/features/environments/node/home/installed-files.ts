/** Reads which files an installed package has. */

import { createHash } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { readdir, readFile, stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { checkLimit, LIMITS } from '../../../../base/index.ts'
import { type Installed, normalizeName, parseDigest, UNLISTED } from '../../core/installed.ts'

export const readIfExists = (path: string): Promise<string> =>
  readFile(path, 'utf8').catch((cause: NodeJS.ErrnoException) => {
    if (cause.code === 'ENOENT' || cause.code === 'ENOTDIR') return ''
    throw cause
  })

/** Every record of a task has three such hashes for each package. */
const HASH_CHARS = 6
/** A build writes small modules such as `_version.py` and `__config__.py`, which differ between two builds of the same sources. */
const GENERATED_MODULE = /(^|[/_])(version|build_?(info|config|meta)|_config__)[^/]*$/
const GENERATED_BYTES_MAX = 8192
/** The output of compilers, Cython and build systems, the libraries that a wheel bundles, and programs, which have no extension. */
const BUILD_OUTPUT =
  /\.(so(\.[^/]*)?|dylib|[aoch]|[ch](pp|xx)|cc|pc|cmake)$|\.((dy)?libs|dSYM)\/|(^|\/)[^./]+$/
/** A larger file in `bin` is a compiled program, which no installer rewrites. */
const SCRIPT_IN_BIN_BYTES_MAX = 256 * 1024

const splitLines = (text: string): string[] => text.split(/\r?\n/).filter(Boolean)

/** The paths are relative to `site-packages`. */
const parseRecord = (text: string): { path: string; hash: string; size: string }[] =>
  Array.from(text.matchAll(/^"?(.+?)"?,([^,\n]*),(\d*)\r?$/gm), ([, path = '', hash = '', size = '']) => ({
    path,
    hash,
    size,
  }))

/** @param info its metadata folder. @throws the errors of `node:fs`, also if the installer has left no list. */
export async function listInstalledFiles(info: string): Promise<string[]> {
  if (info.endsWith('.egg')) {
    const files = (await stat(info)).isFile() ? [info] : await listFiles(info, true)
    return [...files, ...(await listEggScripts(info, basename(info).replace(/-.*/, '')))]
  }
  if (info.endsWith('.dist-info'))
    return parseRecord(await readFile(join(info, 'RECORD'), 'utf8')).map(({ path }) =>
      resolve(dirname(info), path),
    )
  const listed = await readIfExists(join(info, 'installed-files.txt'))
  return listed ? splitLines(listed).map((path) => resolve(info, path)) : await listTopLevelFiles(info)
}

/** From setuptools 80 on, `setup.py install` makes no egg, and lists only the names of its modules. */
async function listTopLevelFiles(info: string): Promise<string[]> {
  const names = splitLines(await readFile(join(info, 'top_level.txt'), 'utf8')).filter(Boolean)
  const modules = (await readdir(dirname(info), { withFileTypes: true })).filter(({ name }) =>
    names.includes(name.replace(/\..*/, '')),
  )
  const files = modules.map((one) => {
    const path = join(one.parentPath, one.name)
    return one.isDirectory() ? listFiles(path, true) : [path]
  })
  const scripts = listEggScripts(info, basename(info).replace(/-.*/, ''))
  return (await Promise.all([...files, listFiles(info), scripts])).flat()
}

/** The metadata folder of each package in a `site-packages`. */
export async function findInfos(site: string): Promise<ReadonlyMap<string, string>> {
  const names = (await readdir(site)).filter((name) => name.endsWith('.dist-info'))
  return new Map(names.map((name) => [normalizeName(name.replace(/-.*/, '')), join(site, name)]))
}

/** Scripts, bytecode and metadata are left out, because each installer writes its own. The folder of headers differs too. */
const listComparedFiles = async (info: string): Promise<ReturnType<typeof parseRecord>> =>
  parseRecord(await readIfExists(join(info, 'RECORD'))).filter(
    ({ path, size }) =>
      !/^(\.\.\/)+include\/|\.pyc$|^[^/]+\.dist-info\//.test(path) &&
      !(/^(\.\.\/)+bin\//.test(path) && Number(size) <= SCRIPT_IN_BIN_BYTES_MAX),
  )

const hashLines = (lines: readonly string[]): string =>
  createHash('sha256').update(lines.toSorted().join('\n')).digest('hex').slice(0, HASH_CHARS)

const hashFiles = (files: ReturnType<typeof parseRecord>): string =>
  hashLines(files.map(({ path, hash }) => `${hash} ${path.replace(/^(\.\.\/)+/, '')}`))

/** Tells two builds of a package apart. @param files replace those of its list. */
export async function readDigest(info: string, files?: ReturnType<typeof parseRecord>): Promise<string> {
  if (!existsSync(join(info, 'RECORD'))) return UNLISTED
  const all = files ?? (await listComparedFiles(info))
  // All pure wheels are for the same system.
  const tags = (await readIfExists(join(info, 'WHEEL'))).match(/^Tag: *(?!\S*-none-any\b)\S+/gm) ?? []
  const platformTag = /-(\w{1,50})[^-]*$/.exec(tags.toSorted().at(-1) ?? '')?.[1]
  const sources = all.filter(({ path, size }) =>
    path.endsWith('.py')
      ? !(GENERATED_MODULE.test(path) && Number(size) <= GENERATED_BYTES_MAX)
      : !BUILD_OUTPUT.test(path),
  )
  return [hashLines(tags), hashFiles(all), hashFiles(sources), platformTag ?? []].flat().join('.')
}

/** Whether a package has this part of a digest. If a wheel lists wrong hashes, pip and uv keep those, and Poetry corrects them. */
export async function matchesDigest(
  info: string,
  digest: string,
  part: 'tags' | 'files' | 'sources',
): Promise<boolean> {
  const [wanted, listed] = [parseDigest(digest), parseDigest(await readDigest(info))]
  if (listed[part] === wanted[part]) return true
  // Reading all of a wheel for another system would take long, and find no match.
  if (part !== 'sources' && listed.tags !== wanted.tags) return false
  const files = await listComparedFiles(info)
  for (const file of files) {
    const content = await readFile(join(dirname(info), file.path)).catch(() => '')
    file.hash = `sha256=${createHash('sha256').update(content).digest('base64url')}`
  }
  return parseDigest(await readDigest(info, files))[part] === wanted[part]
}

/** Certificates belong to their machine, and the rest is written by installers or built for one system. */
const isDataFile = (path: string): boolean =>
  /^(\w[^/]*\/)+[^/]+\.\w+$/.test(path) &&
  !/\.(pyc|pem|crt)$|\.dist-info\//.test(path) &&
  !BUILD_OUTPUT.test(path)

/** A Python file or data file as its package has installed it. */
export interface Module {
  readonly site: string
  readonly hash: string
  readonly size: number
  /** A file with a later time may have been edited. */
  knownMs: number
}

/**
 * @param infos the metadata folder of each package.
 * @returns the modules by their path, and in the order of their installation the packages that overwrite each other's, as those of OpenCV do.
 */
export async function readModules(
  infos: ReadonlyMap<string, string>,
): Promise<{ modules: ReadonlyMap<string, Module>; overlapping: string[] }> {
  const packages = await Promise.all(
    Array.from(infos, async ([name, info]) => ({ name, info, knownMs: (await stat(info)).mtimeMs })),
  )
  packages.sort((one, other) => one.knownMs - other.knownMs)
  const files = new Map<string, Module & { readonly name: string }>()
  const names = new Set<string>()
  for (const { name, info, knownMs } of packages)
    for (const { path, hash, size } of parseRecord(await readIfExists(join(info, 'RECORD')))) {
      const isCode = /^(\w[^/]*\/)*[^/]+\.(py|so)$/.test(path)
      if (!(isCode || isDataFile(path)) || !hash.startsWith('sha256=')) continue
      const other = files.get(path)
      if (isCode && other !== undefined && other.hash !== hash) names.add(other.name).add(name)
      files.set(path, { name, site: dirname(info), hash, size: Number(size), knownMs })
    }
  return {
    modules: new Map([...files].filter(([path]) => !path.endsWith('.so'))),
    overlapping: packages.flatMap(({ name }) => (names.has(name) ? name : [])),
  }
}

/** An asynchronous `stat` takes several times as long, so the event loop gets its turn after this many. */
const STATS_PER_TURN = 500

/** Reads only the files whose size or time has changed. @throws CodedError `limit.exceeded` */
export async function readEdits(
  modules: ReadonlyMap<string, Module>,
): Promise<Pick<Installed, 'edits' | 'dataEdits'> | undefined> {
  const edits: [string, string][] = []
  let [count, bytes] = [0, 0]
  for (const [path, module] of modules) {
    if (++count % STATS_PER_TURN === 0) await setImmediate()
    const { site } = module
    const stats = statSync(`${site}/${path}`, { throwIfNoEntry: false })
    if (!stats?.isFile() || (stats.size === module.size && stats.mtimeMs <= module.knownMs)) continue
    const content = await readFile(join(site, path))
    // Some wheels have their hashes in hex, or with padding.
    const digest = createHash('sha256').update(content).digest()
    if (module.hash.includes(digest.toString('base64url')) || module.hash.includes(digest.toString('hex')))
      module.knownMs = stats.mtimeMs
    else {
      edits.push([path, content.toString('latin1')])
      bytes += content.length
      checkLimit(`the number of edited files in ${site}`, edits.length, LIMITS.uploadedPackageFilesMax)
      checkLimit(`the bytes of the edited files in ${site}`, bytes, LIMITS.editedModulesBytesMax)
    }
  }
  if (edits.length === 0) return undefined
  return Object.groupBy(edits, ([path]) => (path.endsWith('.py') ? 'edits' : 'dataEdits'))
}

/** Such a script of setuptools has a few lines. */
const SCRIPT_BYTES_MAX = 4096

const simplify = (name: string): string => name.replace(/\.egg-\w+$|[-_.]/g, '').toLowerCase()

const listFiles = async (folder: string, recursive = false): Promise<string[]> =>
  (await readdir(folder, { withFileTypes: true, recursive })).flatMap((one) =>
    one.isFile() ? join(one.parentPath, one.name) : [],
  )

/** setuptools lists them nowhere. @param entry lies in `site-packages`. */
async function listEggScripts(entry: string, name: string): Promise<string[]> {
  const scripts: string[] = []
  for (const path of await listFiles(resolve(entry, '../../../../bin'))) {
    const text = (await stat(path)).size > SCRIPT_BYTES_MAX ? '' : await readFile(path, 'utf8')
    const owner = /^# EASY-INSTALL-(?:\w+-)?SCRIPT: '([\w.-]+)/m.exec(text)?.[1]
    if (owner !== undefined && simplify(owner) === simplify(name)) scripts.push(path)
  }
  return scripts
}

/**
 * `setup.py develop` keeps the metadata beside the sources.
 * @param link the `.egg-link` file. @returns the folder on the module path, and the files.
 */
export async function readEggLink(
  link: string,
): Promise<{ root: string; metadata: string[]; scripts: string[] }> {
  const root = resolve(dirname(link), splitLines(await readFile(link, 'utf8'))[0] ?? '')
  const info = (await readdir(root)).find(
    (name) => name.endsWith('.egg-info') && simplify(name) === simplify(basename(link)),
  )
  const scripts = await listEggScripts(link, basename(link))
  return { root, metadata: info === undefined ? [] : await listFiles(join(root, info)), scripts }
}

/** `setup.py install` leaves the egg of an earlier version, and only takes it off the module path. */
export async function isActiveEgg(egg: string): Promise<boolean> {
  const lines = splitLines(await readIfExists(join(dirname(egg), 'easy-install.pth')))
  return lines.some((line) => resolve(dirname(egg), line) === egg)
}
