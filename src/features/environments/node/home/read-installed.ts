/** Reads what is installed in an environment from its metadata, without starting a process. */

import { existsSync, statSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { z } from 'zod'
import {
  CodedError,
  checkLimit,
  dropCredentials,
  isPrivateUrl,
  LIMITS,
  type PythonEnvironment,
} from '../../../../base/index.ts'
import {
  type CondaPackage,
  type Installed,
  isOfSystem,
  isSeed,
  isValidPackage,
  normalizeName,
  type Package,
} from '../../core/installed.ts'
import { isActiveEgg, type Module, readDigest, readIfExists, readModules } from './installed-files.ts'

/** A package that came from a folder or file of this machine. */
export interface LocalPackage {
  readonly name: string
  /** Its `.dist-info` or `.egg-info` folder, its `.egg-link` file, or its egg. */
  readonly info: string
  /** The same as `info` if its origin is unknown. */
  readonly source: string
  readonly isEditable: boolean
}

export interface HomeEnvironment {
  readonly installed: Installed
  readonly local: readonly LocalPackage[]
  /** The packages whose address is private. */
  readonly privateNames: readonly string[]
  readonly modules: ReadonlyMap<string, Module>
  /** The folders whose packages are recorded. */
  readonly sites: readonly string[]
  /** These change with every installation. */
  readonly folders: readonly string[]
}

const METADATA = /^(\w[^-]*)-([^-]+).*\.(dist-info|egg-info|egg)$/

/** PEP 610. */
const directUrlSchema = z.object({
  url: z.string(),
  subdirectory: z.string().optional(),
  vcs_info: z.object({ vcs: z.string(), commit_id: z.string() }).optional(),
  archive_info: z.object({ hashes: z.object({ sha256: z.string().optional() }).optional() }).optional(),
  dir_info: z.object({ editable: z.boolean().optional() }).optional(),
})

const condaRecordSchema = z.object({
  name: z.string(),
  version: z.string(),
  build: z.string(),
  url: z.string().nullish(),
  md5: z.string().nullish(),
  depends: z.array(z.string()).default([]),
  files: z.array(z.string()).default([]),
})

/** Where the packages of an environment are. */
export type Location = Pick<PythonEnvironment, 'isInterpreter' | 'sites' | 'linkFolders'> & {
  readonly prefix: string
}

/** @returns the version of Python, the installations that it uses, and its folders for packages, which need not exist. */
async function locateSites({ prefix, isInterpreter, sites }: Location) {
  if (sites) return { ...sites, roots: isInterpreter ? [] : [prefix] }
  const config = await readIfExists(join(prefix, 'pyvenv.cfg'))
  const python = await findPythonVersion(prefix, config)
  const toSite = (root: string): string => join(root, `lib/python${python}/site-packages`)
  const home = /^include-system-site-packages *= *true/im.test(config) && /^home *= *(.+)$/m.exec(config)?.[1]
  const roots = home ? [prefix, dirname(home.trim())] : [prefix]
  const folders = [
    ...(home ? roots.toSpliced(1, 0, join(homedir(), '.local')) : roots).map(toSite),
    ...(roots[1] === '/usr' ? [`/usr/local/lib/python${python}/dist-packages`] : []),
  ]
  return { python, roots, folders }
}

/** @throws the errors of `node:fs` and of JSON, and CodedError `limit.exceeded` */
export async function readInstalled(location: Location): Promise<HomeEnvironment> {
  const { prefix, isInterpreter, linkFolders = [] } = location
  const { python, roots, folders } = await locateSites(location)
  const { sites = [], ofSystem = [] } = Object.groupBy(
    folders.filter((one) => existsSync(one)),
    (one) => (isInterpreter && isOfSystem(one) ? 'ofSystem' : 'sites'),
  )
  const meta = roots.map((root) => join(root, 'conda-meta')).find((one) => existsSync(one))
  const conda = meta === undefined ? undefined : await readConda(meta)
  const [packages, local] = [new Map<string, Package>(), new Map<string, LocalPackage>()]
  const [archives, infos] = [await listArchives(linkFolders), new Map<string, string>()]
  for (const site of sites)
    for (const entry of (await readdir(site)).sort()) {
      const [, text, version = ''] = METADATA.exec(entry) ?? /^(\w.*)\.egg-link$/.exec(entry) ?? []
      const [name, info] = [normalizeName(text ?? ''), join(site, entry)]
      if (text === undefined || conda?.infos.has(info) || packages.has(name) || local.has(name)) continue
      if (entry.endsWith('.egg') && !(await isActiveEgg(info))) continue
      // The pip that came with an interpreter may name the folder in which that was built.
      const isBundled = isInterpreter && isSeed(name) && version !== ''
      const one = isBundled ? { name, version } : await readPackage({ name, version }, info, archives)
      if ('source' in one) local.set(name, one)
      else {
        const isCertain = isBundled || isOriginCertain(one, info)
        packages.set(name, isCertain ? one : { ...one, digest: await readDigest(info) })
        infos.set(name, info)
      }
    }
  const own = new Map([...infos, ...Array.from(local.values(), ({ name, info }) => [name, info] as const)])
  for (const one of await listNeededPackages(own, ofSystem)) packages.set(one.name, one)
  const { modules, overlapping } = await readModules(infos)
  checkLimit(
    'the number of packages',
    packages.size + local.size + (conda?.packages.length ?? 0),
    LIMITS.environmentPackagesMax,
  )
  const platform = `${process.platform}-${process.arch}`
  return {
    installed: {
      python,
      platform,
      packages: [...packages.values()].map(dropLogin),
      conda: conda?.packages.map(dropLogin),
      overlapping: overlapping.length > 0 ? overlapping : undefined,
    },
    local: [...local.values()],
    privateNames: [...packages.values(), ...(conda?.packages ?? [])].flatMap(({ name, url }) =>
      url && isPrivateUrl(url) ? name : [],
    ),
    modules,
    sites,
    folders: [...folders, ...(meta ? [meta] : []), ...linkFolders, prefix],
  }
}

/**
 * pip installs no dependency that the system has, so those count too. Distributions patch them, and they are not compared.
 * @param own the metadata of each package that the user has installed.
 */
async function listNeededPackages(
  own: ReadonlyMap<string, string>,
  ofSystem: readonly string[],
): Promise<Package[]> {
  const offered = new Map<string, Package & { info: string }>()
  for (const site of ofSystem)
    for (const entry of await readdir(site)) {
      const [, text = '', version = ''] = METADATA.exec(entry) ?? []
      const one = { name: normalizeName(text), version }
      if (isValidPackage(one) && !own.has(one.name))
        offered.set(one.name, { ...one, info: join(site, entry) })
    }
  const needed: Package[] = []
  const infos = offered.size > 0 ? [...own.values()] : []
  for (const info of infos) {
    const ofWheel = (await readIfExists(join(info, 'METADATA'))).match(
      /(?<=^Requires-Dist: *)\w(?!.*\bextra *==)[\w.-]*/gm,
    )
    const ofEgg = (await readIfExists(join(info, 'requires.txt')))
      .replace(/^\[.*/ms, '')
      .match(/^\w[\w.-]*/gm)
    for (const name of (ofWheel ?? ofEgg ?? []).map(normalizeName)) {
      const found = offered.get(name)
      if (found === undefined) continue
      offered.delete(name)
      needed.push({ name, version: found.version })
      infos.push(found.info)
    }
  }
  return needed
}

/** A commit names its code. A seed came with the environment if it is older than the activation scripts, which are written last. */
function isOriginCertain({ name, url }: Package, info: string): boolean {
  if (url !== undefined || !isSeed(name)) return /^\w+\+/.test(url ?? '')
  // Users edit `activate`, and a second `python3 -m venv` rewrites all of them in place.
  const script = statSync(join(info, '../../../../bin/activate.csh'), { throwIfNoEntry: false })
  return !!script && statSync(info).mtimeMs <= Math.min(script.mtimeMs, script.birthtimeMs || script.mtimeMs)
}

const dropLogin = <One extends Pick<Package, 'url'>>(one: One): One =>
  one.url === undefined ? one : { ...one, url: dropCredentials(one.url) }

async function readPackage(
  { name, version }: Package,
  info: string,
  archives: ReadonlyMap<string, string>,
): Promise<Package | LocalPackage> {
  if (info.endsWith('.egg-link')) {
    const lines = (await readFile(info, 'utf8')).split(/\r?\n/)
    return { name, info, source: resolve(dirname(info), ...lines), isEditable: true }
  }
  const origin = await readIfExists(join(info, 'direct_url.json'))
  const direct = origin === '' ? undefined : directUrlSchema.parse(JSON.parse(origin))
  const one = { name, version, ...(direct && { url: formatUrl(direct) }) }
  const file = direct?.url.startsWith('file:')
    ? join(fileURLToPath(direct.url), direct.subdirectory ?? '')
    : undefined
  const source = direct ? file : archives.get(`${name} ${version}`)
  // `setup.py install`, which pip ran until version 23.1, leaves the same files for an index, a folder and git.
  return source === undefined && info.endsWith('.dist-info') && isValidPackage(one)
    ? one
    : { name, info, source: source ?? info, isEditable: direct?.dir_info?.editable === true }
}

/** @returns their paths by name and version. Wheels for manylinux or macOS are left out, because those are downloads from an index. */
async function listArchives(folders: readonly string[]): Promise<ReadonlyMap<string, string>> {
  const archives = new Map<string, string>()
  for (const folder of folders)
    for (const file of await readdir(folder).catch(() => [])) {
      const [, name, version] =
        /^([^-]+)-([^-]+)-.*-(?:any|linux_\w+)\.whl$/.exec(file) ??
        /^(.+)-([^-]+)\.(?:tar\.gz|zip)$/.exec(file) ??
        []
      if (name !== undefined) archives.set(`${normalizeName(name)} ${version}`, join(folder, file))
    }
  return archives
}

async function findPythonVersion(prefix: string, config: string): Promise<string> {
  const named = /^version(?:_info)? *= *(3\.\d+)/m.exec(config)?.[1] ?? ''
  // conda also has the link `python3.1`.
  const found = (await readdir(join(prefix, 'lib'), { withFileTypes: true }))
    .filter((one) => one.isDirectory() && /^python3\.\d+t?$/.test(one.name) && one.name.includes(named))
    .find(({ name }) => config !== '' || existsSync(join(prefix, 'lib', name, 'os.py')))
  if (found === undefined)
    throw new CodedError('environment.unreadable', { path: prefix, reason: 'it has no CPython 3' })
  return found.name.slice('python'.length)
}

/** uv checks the hash that pip has recorded. */
function formatUrl({ url, vcs_info, archive_info, subdirectory }: z.output<typeof directUrlSchema>): string {
  const place = vcs_info ? `${vcs_info.vcs}+${url}@${vcs_info.commit_id}` : url
  const sha256 = archive_info?.hashes?.sha256
  const fragment = subdirectory ? `#subdirectory=${subdirectory}` : sha256 && `#sha256=${sha256}`
  return fragment ? place.replace(/#.*/, '') + fragment : place
}

/** @returns the packages, and the metadata folders of Python that belong to them. */
async function readConda(meta: string): Promise<{ packages: CondaPackage[]; infos: ReadonlySet<string> }> {
  const infos = new Set<string>()
  const needed = new Set<string>()
  const packages: CondaPackage[] = []
  for (const file of (await readdir(meta)).filter((name) => name.endsWith('.json')).sort()) {
    const { name, version, build, url, md5, depends, files } = condaRecordSchema.parse(
      JSON.parse(await readFile(join(meta, file), 'utf8')),
    )
    const own = files.flatMap((path) => /^.*site-packages\/[^/]+\.(?:dist|egg)-info/.exec(path)?.[0] ?? [])
    for (const path of own) infos.add(join(meta, '..', path))
    for (const spec of depends) needed.add(spec.replace(/[ [<>=].*/, ''))
    const link = url?.startsWith('http') ? `${url}#${md5 ?? ''}` : undefined
    packages.push({ name, version, build, url: link, role: own.length > 0 ? 'python' : undefined })
  }
  return { packages: packages.map((one) => (needed.has(one.name) ? one : { ...one, role: 'root' })), infos }
}
