/** The folder that every package installs: the command, Node.js, the built program, and the modules with machine code. */
import { createHash } from 'node:crypto'
import { chmod, copyFile, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { launcher } from './launcher.ts'
import { HASHED_NODE, type Platform } from './platforms.ts'
import { ReleaseFailure, tool } from './tool.ts'

export async function makeTree(
  root: string,
  tree: string,
  platform: Platform,
  nodeVersion: string,
): Promise<void> {
  await mkdir(tree, { recursive: true })
  await addNode(tree, platform, nodeVersion)
  await copyFiles(join(root, 'dist'), join(tree, 'dist'), (path) => !/\.(d\.ts|map)$/.test(path))
  await addModules(root, tree, platform)
  for (const name of ['package.json', 'LICENSE']) await copyFile(join(root, name), join(tree, name))
  const command = join(tree, 'bin/populi')
  await writeFile(command, launcher(await readFile(join(tree, 'dist/cli/main.js'), 'utf8')))
  await chmod(command, 0o755)
}

/** Takes Node.js from npm, where `npm ci` gets it as well. */
async function addNode(tree: string, { nodePackage, nodeHash }: Platform, version: string): Promise<void> {
  const name = `${nodePackage}@${version}`
  const packed = (await tool('npm', ['pack', '--silent', name, '--pack-destination', tree])).trim()
  const file = join(tree, packed)
  const hash = `sha512-${createHash('sha512')
    .update(await readFile(file))
    .digest('base64')}`
  if (hash !== nodeHash)
    throw new ReleaseFailure(
      `${name} has the hash ${hash}. bootstrap/release/platforms.ts has the one of Node ${HASHED_NODE}: ${nodeHash}`,
    )
  await tool('tar', ['-xzf', file, '-C', tree, '--strip-components=1', 'package/bin/node', 'package/LICENSE'])
  await rename(join(tree, 'LICENSE'), join(tree, 'LICENSE-node'))
  await rm(file)
}

/** Installs what package.json lists under `dependencies`, and takes over the files that this platform loads. */
async function addModules(root: string, tree: string, platform: Platform): Promise<void> {
  const folder = `${tree}-modules`
  await mkdir(folder)
  for (const name of ['package.json', 'package-lock.json', '.npmrc'])
    await copyFile(join(root, name), join(folder, name))
  const target = [`--os=${platform.os}`, `--cpu=${platform.cpu}`, '--libc=glibc']
  await tool('npm', ['ci', '--omit=dev', '--ignore-scripts', ...target], { cwd: folder })
  await copyFiles(join(folder, 'node_modules'), join(tree, 'node_modules'), (path) =>
    isLoaded(path, platform),
  )
  await rm(folder, { recursive: true })
}

/** Packages also contain sources, tests, documentation, and binaries for other systems. */
export function isLoaded(path: string, { os, cpu }: Pick<Platform, 'os' | 'cpu'>): boolean {
  if (path.includes('/test/')) return false
  // One binary can serve two processors: `darwin-x64+arm64`.
  if (path.endsWith('.node'))
    return new RegExp(`${os}-(\\w+\\+)?${cpu}/`).test(path) && !path.includes('musl')
  return /^[^.].*\.([cm]?js|json)$|(^|\/)licen[cs]e[^/]*$/i.test(path)
}

async function copyFiles(from: string, to: string, isWanted: (path: string) => boolean): Promise<void> {
  for (const entry of await readdir(from, { recursive: true, withFileTypes: true })) {
    const path = relative(from, join(entry.parentPath, entry.name))
    if (!entry.isFile() || !isWanted(path)) continue
    await mkdir(dirname(join(to, path)), { recursive: true })
    await copyFile(join(from, path), join(to, path))
  }
}
