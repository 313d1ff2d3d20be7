/** Reads which files an installed package has. */

import { readdir, readFile, stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'

export const readIfExists = (path: string): Promise<string> =>
  readFile(path, 'utf8').catch((cause: NodeJS.ErrnoException) => {
    if (cause.code === 'ENOENT' || cause.code === 'ENOTDIR') return ''
    throw cause
  })

const splitLines = (text: string): string[] => text.split(/\r?\n/).filter(Boolean)

/** @returns each path, relative to `site-packages`, with its hash. */
const parseRecord = (text: string): (readonly [string, string])[] =>
  Array.from(text.matchAll(/^"?(.+?)"?,([^,\n]*),\d*\r?$/gm), ([, path = '', hash = '']) => [path, hash])

/** @param info its metadata folder. @throws the errors of `node:fs`, also if the installer has left no list. */
export async function listInstalledFiles(info: string): Promise<string[]> {
  if (info.endsWith('.dist-info'))
    return parseRecord(await readFile(join(info, 'RECORD'), 'utf8')).map(([path]) =>
      resolve(dirname(info), path),
    )
  return splitLines(await readFile(join(info, 'installed-files.txt'), 'utf8')).map((path) =>
    resolve(info, path),
  )
}

/**
 * Finds the packages that have another content for the same module, as the wheels of OpenCV do.
 * @param infos the metadata folder of each package. @returns their names, in the order of their installation.
 */
export async function orderOverlapping(infos: ReadonlyMap<string, string>): Promise<string[]> {
  const owners = new Map<string, { readonly name: string; readonly hash: string }>()
  const names = new Set<string>()
  for (const [name, info] of infos)
    for (const [path, hash] of parseRecord(await readIfExists(join(info, 'RECORD')))) {
      if (!/\.(py|so)$/.test(path)) continue
      const other = owners.get(path)
      if (other !== undefined && other.hash !== hash) names.add(other.name).add(name)
      owners.set(path, { name, hash })
    }
  const timed = await Promise.all(
    Array.from(names, async (name) => ({ name, ms: (await stat(infos.get(name) ?? '')).mtimeMs })),
  )
  return timed.sort((one, other) => one.ms - other.ms).map(({ name }) => name)
}

/** Such a script of setuptools has a few lines. */
const SCRIPT_BYTES_MAX = 4096

/**
 * `setup.py develop` keeps the metadata beside the sources, and lists no scripts.
 * @param link the `.egg-link` file. @returns the folder on the module path, and the files.
 */
export async function readEggLink(
  link: string,
): Promise<{ root: string; metadata: string[]; scripts: string[] }> {
  const simplify = (name: string): string => name.replace(/\.egg-\w+$|[-_.]/g, '').toLowerCase()
  const isOwn = (name = ''): boolean => simplify(name) === simplify(basename(link))
  const root = resolve(dirname(link), splitLines(await readFile(link, 'utf8'))[0] ?? '')
  const info = (await readdir(root)).find((name) => name.endsWith('.egg-info') && isOwn(name))
  const listFiles = async (folder: string): Promise<string[]> =>
    (await readdir(folder, { withFileTypes: true })).flatMap((one) =>
      one.isFile() ? join(folder, one.name) : [],
    )
  const scripts: string[] = []
  for (const path of await listFiles(resolve(link, '../../../../bin'))) {
    const text = (await stat(path)).size > SCRIPT_BYTES_MAX ? '' : await readFile(path, 'utf8')
    if (isOwn(/^# EASY-INSTALL-\w+-SCRIPT: '([\w.-]+)/m.exec(text)?.[1])) scripts.push(path)
  }
  return { root, metadata: info === undefined ? [] : await listFiles(join(root, info)), scripts }
}
