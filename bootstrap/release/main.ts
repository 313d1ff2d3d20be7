/** `npm run release`: writes the packages into `release/`. The same commit gives the same bytes (docs/decisions/0037). */
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { cp, mkdir, mkdtemp, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { addDebianFiles } from './debian.ts'
import { installer } from './installer.ts'
import { makeUniform, writeArchive, writeDebianPackage } from './pack.ts'
import { choosePlatforms, type Platform } from './platforms.ts'
import { makeTree } from './program-tree.ts'
import { addShellFiles } from './shell-files.ts'
import { isInstalled, tool } from './tool.ts'
import { writeWheel } from './wheel.ts'

const USAGE = `npm run release -- [options]

  Builds the packages for Linux, macOS and Python from these sources. Those for Debian need dpkg-deb.

  --for LIST     only for these systems, separated by commas: here, linux-x64, linux-arm64, darwin-arm64
  --url URL      the address from which people will get the packages; install.sh loads them from there
  --out FOLDER   where to write the packages, instead of release/. An existing folder is replaced
`

interface Manifest {
  readonly version: string
  readonly files: readonly string[]
  readonly devDependencies: { readonly node: string }
}

const root = fileURLToPath(new URL('../../', import.meta.url))

async function release(out: string, url: string, wanted: readonly Platform[]): Promise<void> {
  const manifest = JSON.parse(await readFile(join(root, 'package.json'), 'utf8')) as Manifest
  const at = await readSourceTime()
  const hasDpkg = process.platform === 'linux' && (await isInstalled('dpkg-deb'))
  const platforms = hasDpkg ? wanted : wanted.map(({ debian: _, ...platform }) => platform)
  if (!hasDpkg)
    process.stderr.write('Debian packages need dpkg-deb, and are left out. install.sh works without them.\n')
  await rm(out, { recursive: true, force: true })
  await mkdir(out, { recursive: true })
  await tool('npm', ['run', 'build'], { cwd: root })
  const stage = await mkdtemp(join(tmpdir(), 'populi-release-'))
  try {
    await Promise.all(platforms.map((one) => pack(join(stage, one.nodePackage), out, one, manifest, at)))
    await packForNpm(join(stage, 'npm'), out, manifest, at)
  } finally {
    await rm(stage, { recursive: true, force: true })
  }
  await writeWheel(out)
  const hashes = await sha256(out)
  await writeFile(join(out, 'install.sh'), await installer({ version: manifest.version, url, hashes }))
  await writeFile(join(out, 'SHA256SUMS'), await sha256(out))
}

/** The time of the commit. A zip file has no history, but `git archive` gives its files that time. */
async function readSourceTime(): Promise<Date> {
  const committed = existsSync(join(root, '.git'))
    ? await tool('git', ['log', '-1', '--format=%ct'], { cwd: root }).catch(() => '')
    : ''
  const seconds = Number(committed) || Math.floor((await stat(join(root, 'package.json'))).mtimeMs / 1000)
  return new Date(seconds * 1000)
}

/** Writes the archive and the Debian package for one kind of machine. */
async function pack(
  folder: string,
  out: string,
  platform: Platform,
  manifest: Manifest,
  at: Date,
): Promise<void> {
  const { version, devDependencies } = manifest
  const { os, cpu, debian: architecture } = platform
  const tree = join(folder, 'usr/lib/populi')
  await makeTree(root, tree, platform, devDependencies.node)
  if (architecture !== undefined) {
    await addShellFiles(join(folder, 'usr/share'), version, at, 'vendor-completions')
    await addDebianFiles(folder, { version, architecture, at })
    await makeUniform(folder, at)
    await writeDebianPackage(join(out, `populi_${version}_${architecture}.deb`), folder, at)
  }
  const archived = join(folder, `populi-${version}`)
  await rename(tree, archived)
  // The archive has them in its own folder, to which install.sh links.
  await addShellFiles(join(archived, 'share'), version, at, 'site-functions')
  await makeUniform(archived, at)
  await writeArchive(join(out, `populi-${version}-${os}-${cpu}.tar.gz`), archived)
}

async function packForNpm(folder: string, out: string, manifest: Manifest, at: Date): Promise<void> {
  for (const name of manifest.files) await cp(join(root, name), join(folder, name), { recursive: true })
  // The scripts need the sources, and npm 10 runs `prepare` despite --ignore-scripts (npm/cli #7211).
  await writeFile(
    join(folder, 'package.json'),
    `${JSON.stringify({ ...manifest, scripts: undefined }, null, 2)}\n`,
  )
  await makeUniform(folder, at)
  await tool('npm', ['pack', '--ignore-scripts', '--pack-destination', out], { cwd: folder })
}

/** As `sha256sum` prints it. */
async function sha256(folder: string): Promise<string> {
  const lines = (await readdir(folder)).sort().map(async (name) => {
    const hash = createHash('sha256').update(await readFile(join(folder, name)))
    return `${hash.digest('hex')}  ${name}\n`
  })
  return (await Promise.all(lines)).join('')
}

try {
  const { values } = parseArgs({
    options: {
      for: { type: 'string', multiple: true, default: [] },
      url: { type: 'string', default: '' },
      out: { type: 'string', default: join(root, 'release') },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) process.stdout.write(USAGE)
  else {
    await release(resolve(values.out), values.url.replace(/\/$/, ''), choosePlatforms(values.for))
    process.stdout.write(await readFile(join(values.out, 'SHA256SUMS'), 'utf8'))
  }
} catch (failure) {
  process.stderr.write(`release: ${failure instanceof Error ? failure.message : String(failure)}\n`)
  process.exitCode = 1
}
