/** The program of a released version, taken from the history of this repository. */
import { execFile } from 'node:child_process'
import { access, mkdir, mkdtemp, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { z } from 'zod'
import { RELEASES, type Release } from './releases.ts'

const ROOT = join(import.meta.dirname, '../../..')
const MANIFEST = ['package.json', 'package-lock.json'] as const

const run = promisify(execFile)

class MissingRelease extends Error {
  override readonly name = 'MissingRelease'
}
const lockShape = z.object({ packages: z.record(z.string(), z.object({ version: z.string().optional() })) })

/**
 * Unpacks the program and its benchmarks into `folder`, which must exist, and links its modules there.
 * @returns the file that starts it.
 */
export async function unpackProgram(
  { version, commit }: Release,
  folder: string,
  repository = ROOT,
): Promise<string> {
  await expectInHistory(version, commit, repository)
  const archive = join(folder, 'program.tar')
  const paths = ['src', 'bootstrap', ...MANIFEST]
  await run('git', ['archive', '--format=tar', `--output=${archive}`, commit, ...paths], { cwd: repository })
  await run('tar', ['-xf', archive, '-C', folder])
  await rm(archive)
  await symlink(await modulesFor(commit), join(folder, 'node_modules'))
  return join(folder, 'src/cli/main.ts')
}

/**
 * Bundles an unpacked release with its own build, as its users have it.
 * @returns the file that starts it.
 */
export async function bundleRelease(folder: string): Promise<string> {
  // Version 0.1 has no bundle.
  if (!(await exists(join(folder, 'bootstrap/build/program.ts')))) return join(folder, 'src/cli/main.ts')
  const script = `(await import('./bootstrap/build/program.ts')).bundleProgram(process.cwd() + '/', process.cwd() + '/dist')`
  await run(process.execPath, ['--input-type=module', '-e', script], { cwd: folder })
  return join(folder, 'dist/cli/main.js')
}

async function expectInHistory(version: string, commit: string, repository: string): Promise<void> {
  const git = (...args: string[]) => run('git', args, { cwd: repository })
  const isThere = await git('cat-file', '-e', `${commit}^{commit}`).then(
    () => true,
    () => false,
  )
  if (isThere) return
  const { stdout } = await git('rev-parse', '--is-shallow-repository')
  const command = stdout.trim() === 'true' ? 'git fetch --unshallow' : `git fetch origin ${commit}`
  throw new MissingRelease(
    `The history of this clone lacks commit ${commit}, the released version ${version}. To get it, type: ${command}`,
  )
}

/** Uses today's modules if they include those that the release locks. Otherwise installs those of the newest release that does, once for all runs. */
export async function modulesFor(commit: string): Promise<string> {
  const todays = join(ROOT, 'node_modules')
  const needed = [...(await listLockedModules(commit))]
  const suffice = (locked: ReadonlySet<string>): boolean => needed.every((module) => locked.has(module))
  if (suffice(await listLockedModules())) return todays
  let source = commit
  for (const release of RELEASES)
    if (suffice(await listLockedModules(release.commit))) source = release.commit
  const kept = join(todays, '.cache/releases', source)
  const modules = join(kept, 'node_modules')
  if (await exists(modules)) return modules
  await mkdir(dirname(kept), { recursive: true })
  // The folder gets its name only when it is complete, because an installation can be interrupted.
  const unfinished = await mkdtemp(`${kept}-`)
  for (const name of MANIFEST) await writeFile(join(unfinished, name), await readAt(source, name))
  await run('npm', ['ci', '--ignore-scripts', '--no-fund', '--no-audit'], { cwd: unfinished })
  await rename(unfinished, kept).catch(async (failure: unknown) => {
    // Another test file may have installed the same modules in the meantime.
    await rm(unfinished, { recursive: true })
    if (!(await exists(modules))) throw failure
  })
  return modules
}

/** Leaves out the program itself, and Node.js, because every version runs on today's. */
async function listLockedModules(commit?: string): Promise<ReadonlySet<string>> {
  const lock = lockShape.parse(JSON.parse(await readAt(commit, 'package-lock.json')))
  return new Set(
    Object.entries(lock.packages)
      .filter(([path]) => path !== '' && path !== 'node_modules/node')
      .map(([path, { version }]) => `${path}@${version}`),
  )
}

/** Without a commit, reads today's file. */
const readAt = async (commit: string | undefined, name: string): Promise<string> =>
  commit === undefined
    ? readFile(join(ROOT, name), 'utf8')
    : (await run('git', ['show', `${commit}:${name}`], { cwd: ROOT })).stdout

const exists = (path: string): Promise<boolean> =>
  access(path).then(
    () => true,
    () => false,
  )
