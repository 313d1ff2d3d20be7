/**
 * Reads the packages that came from no index. Their installed files are uploaded, so nothing has to be built again. An editable one
 * consists of a few files that name its sources.
 */

import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { readdir, readFile, stat } from 'node:fs/promises'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { checkLimit, formatSize, hasPrivateUrl, LIMITS } from '../../../../base/index.ts'
import { type LocalPackages, PLACEHOLDERS } from '../../core/installed.ts'
import { pack } from '../packing.ts'
import { listInstalledFiles, readEggLink, readIfExists } from './installed-files.ts'
import type { HomeEnvironment, LocalPackage } from './read-installed.ts'

type Files = LocalPackages['files']

/** pip writes the second form for a long path. */
const INTERPRETER = /^#!(.*python.*\n|\/bin\/sh\n'''exec'.*\n' '''\n)/
const NOT_SOURCES = /^(\.|__pycache__$|node_modules$|build$|dist$|tests?$|docs?$|v?env$)/
const BINARY = /\.(so|dylib)(\.|$)/
const TAGGED_MODULE = /\.(cpython-[^.]+|abi3)\.so$/
const SOURCE_ROOTS = ['.', 'src', 'python', 'lib']
const NOT_NEEDED = /\.pyc$|\.dist-info\/(RECORD$|licenses\/|sboms\/|uv_)|\.egg-info\/SOURCES\.txt$/
/** Source code shrinks to about a fifth. */
const READ_BYTES_MAX = 8 * LIMITS.uploadedPackagesBytesMax

const isBelow = (path: string, folder: string | undefined): boolean =>
  folder !== undefined && `${path}/`.startsWith(`${folder}/`)

const toLatin1 = (text: string): string => Buffer.from(text).toString('latin1')

/** Without its version, the printed command would update the package. */
const readPin = (eggInfo: string): string =>
  /-(\d[\w.]*?)(-|\.egg)/.exec(basename(eggInfo))?.[1]?.replace(/^/, '==') ?? ''

/** @param folder the uploaded one. @returns also the packages whose files have a credential, or are ignored by git. */
export async function readLocalPackages(
  { local, sites }: HomeEnvironment,
  folder: string | undefined,
): Promise<LocalPackages & { privateNames: string[] }> {
  const all: LocalPackages = { files: [], sources: [], absent: [] }
  const privateNames: string[] = []
  const loose = (await Promise.all(sites.map(listLoosePaths)))
    .flat()
    .filter((path) => !local.some(({ source }) => isBelow(path, source)))
  const { known = [], unknown = [] } = Object.groupBy(
    local.map((one) => ({ ...one, read: () => readPackage(one, folder) })),
    ({ info, source }) => (info === source ? 'unknown' : 'known'),
  )
  const packages = [
    ...known,
    ...loose.map((source, at) => ({
      name: basename(source),
      source,
      info: source,
      isEditable: false,
      read: () => readLoosePath(`path-${at}`, source, folder),
    })),
    ...unknown,
  ]
  for (const { name, source, info, isEditable, read } of packages) {
    const files = await read().catch(() => undefined)
    const fits =
      files && Buffer.byteLength(pack([all.files, files]), 'base64') <= LIMITS.uploadedPackagesBytesMax
    if (fits && (await hasPrivateFile(files, source))) privateNames.push(name)
    if (fits) all.files.push(...files)
    else if (unknown.some((one) => one.source === source))
      all.absent.push(
        !existsSync(join(source, 'installed-files.txt'))
          ? `${name} (setup.py has installed it, and it is too large or compiled; run \`pip install .\` in the folder of its sources)`
          : `${name} (its origin is not recorded; install it again with \`pip install --force-reinstall --no-deps --use-pep517 ${name}${readPin(source)}\`)`,
      )
    else if (folder !== undefined && isBelow(source, folder) && !sites.some((site) => isBelow(source, site)))
      all.sources.push({
        path: relative(folder, source) || '.',
        stamp: `${(await stat(info)).mtimeMs}`,
        isEditable,
      })
    else
      all.absent.push(
        `${name} (${source} is outside the uploaded folder, and is compiled or larger than ${formatSize(LIMITS.uploadedPackagesBytesMax)})`,
      )
  }
  return { ...all, privateNames }
}

async function hasPrivateFile(files: Files, source: string): Promise<boolean> {
  if (files.some(([path, text]) => path.includes('-info/') && hasPrivateUrl(text))) return true
  const sources = files.flatMap(([path]) => /^src\/[^/]+\/(.*)/s.exec(path)?.[1] ?? [])
  if (sources.length === 0) return false
  // It exits with 0 if it ignores a path. Without a repository or without git, none is ignored.
  return await new Promise((done) =>
    execFile('git', ['check-ignore', '--stdin', '-z'], { cwd: source }, (error) => done(error === null))
      .stdin?.on('error', () => undefined)
      .end(sources.join('\0')),
  )
}

/** `setup.py develop`, `conda develop` and users write a path into a `.pth` file that no package lists. */
async function listLoosePaths(site: string): Promise<readonly string[]> {
  const names = (await readdir(site)).filter((name) => name.endsWith('.pth'))
  const texts = await Promise.all(names.map((name) => readIfExists(join(site, name))))
  const lines = texts.flatMap((text) => text.split(/\r?\n/))
  return lines.filter((line) => line.startsWith('/') && !isBelow(line, site) && existsSync(line))
}

async function readLoosePath(
  name: string,
  source: string,
  folder: string | undefined,
): Promise<Files | undefined> {
  const pth = `site/populi-${name}.pth`
  if (isBelow(source, folder)) return [[pth, PLACEHOLDERS.folder + toLatin1(source.slice(folder?.length))]]
  const files = await readFiles(nameFiles(await listSources(source), source, `src/${name}`))
  return files && [...files, [pth, `${PLACEHOLDERS.layer}/src/${name}`]]
}

async function readPackage(
  { name, info, source, isEditable }: LocalPackage,
  folder: string | undefined,
): Promise<Files | undefined> {
  const site = dirname(info)
  const link = info.endsWith('.egg-link') ? await readEggLink(info) : undefined
  const listed = (link?.scripts ?? (await listInstalledFiles(info))).filter((path) => !NOT_NEEDED.test(path))
  const metadata = link?.metadata.filter((path) => !NOT_NEEDED.test(path)) ?? []
  const isOutside = isEditable && !isBelow(source, folder)
  const files = await readFiles([
    ...nameFiles(listed, site, 'site'),
    ...nameFiles(metadata, link?.root ?? site, 'site'),
    ...nameFiles(listed, resolve(site, '../../../bin'), 'bin'),
    ...nameFiles(isOutside ? await listSources(source) : [], source, `src/${name}`),
  ])
  const [from, to] = isOutside ? [source, `${PLACEHOLDERS.layer}/src/${name}`] : [folder, PLACEHOLDERS.folder]
  if (files === undefined) return undefined
  if (link) files.push([`site/populi-${name}.pth`, toLatin1(link.root)])
  else if (info.endsWith('.egg')) files.push([`site/populi-${name}.pth`, toLatin1(basename(info))])
  else if (info.endsWith('.dist-info')) {
    // Without this list, pip and uv cannot replace the package in the layer.
    const record = `${basename(info)}/RECORD`
    const paths = files.flatMap(([path]) => (path.startsWith('site/') ? path.slice('site/'.length) : []))
    files.push([`site/${record}`, toLatin1([...paths, record].map((path) => `"${path}",,\n`).join(''))])
  }
  return files.map(([path, text]) => {
    if (/-info\/(METADATA|PKG-INFO)$/.test(path)) return [path, text.replace(/\r?\n\r?\n.*/s, '\n')]
    const own = path.startsWith('bin/') ? text.replace(INTERPRETER, '#!/usr/bin/env python\n') : text
    const namesSources = isEditable && from !== undefined && !path.startsWith('src/')
    return [path, namesSources ? own.replaceAll(toLatin1(from), to) : own]
  })
}

/** The compiled modules that editable installs have put beside their sources, where git ignores them. @returns paths in `folder`. */
export async function listExtensions({ local }: HomeEnvironment, folder: string): Promise<string[]> {
  const roots = local.flatMap(({ source, isEditable }) =>
    isEditable && isBelow(source, folder) ? SOURCE_ROOTS.map((name) => join(source, name)) : [],
  )
  const folders = new Set(roots)
  const found: string[] = []
  // A set's iterator also visits what is added meanwhile.
  for (const path of folders)
    for (const entry of await readdir(path, { withFileTypes: true }).catch(() => [])) {
      const inner = join(path, entry.name)
      if (entry.isDirectory() && existsSync(join(inner, '__init__.py'))) folders.add(inner)
      else if (entry.isFile() && (roots.includes(path) ? TAGGED_MODULE : BINARY).test(entry.name))
        found.push(relative(folder, inner))
    }
  checkLimit('the compiled files of editable packages', found.length, LIMITS.uploadedPackageFilesMax)
  return found.sort()
}

/** Pairs the paths below `from` with those that they get in the layer. */
const nameFiles = (paths: readonly string[], from: string, to: string): Files =>
  paths.flatMap((path): Files => (isBelow(path, from) ? [[`${to}/${relative(from, path)}`, path]] : []))

/** @returns `undefined` if they cannot be uploaded. */
async function readFiles(named: Files): Promise<Files | undefined> {
  if (named.length > LIMITS.uploadedPackageFilesMax || named.some(([name]) => BINARY.test(basename(name))))
    return undefined
  const sizes = await Promise.all(named.map(async ([, path]) => (await stat(path)).size))
  if (sizes.reduce((sum, size) => sum + size, 0) > READ_BYTES_MAX) return undefined
  const files: Files = []
  for (const [name, path] of named) files.push([name, await readFile(path, 'latin1')])
  return files
}

/** The Python files of a project, and the other files of its packages. */
async function listSources(root: string): Promise<string[]> {
  const files: string[] = []
  const folders = [{ path: root, isPackage: false }]
  for (const { path, isPackage: isInPackage } of folders) {
    const entries = await readdir(path, { withFileTypes: true })
    const isPackage = isInPackage || entries.some(({ name }) => name === '__init__.py')
    if (entries.some(({ name }) => name === 'pyvenv.cfg' || name === 'conda-meta')) continue
    for (const entry of entries) {
      if (isPackage ? /^(\.|__pycache__$)/.test(entry.name) : NOT_SOURCES.test(entry.name)) continue
      if (entry.isDirectory()) folders.push({ path: join(path, entry.name), isPackage })
      else if (entry.isFile() && (isPackage || entry.name.endsWith('.py'))) files.push(join(path, entry.name))
    }
    checkLimit('the files of a package', files.length + folders.length, LIMITS.uploadedPackageFilesMax)
  }
  return files
}
