/** Unpacks each released version once for all tests, and bundles it with its own build, as its users have it. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { chmod, mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { TestProject } from 'vitest/node'
import { unpackProgram } from '../../../bootstrap/testbeds/released/released-program.ts'
import { RELEASES } from '../../../bootstrap/testbeds/released/releases.ts'

declare module 'vitest' {
  export interface ProvidedContext {
    released: { compileCache: string; programs: Record<string, string> }
  }
}

export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const folder = await mkdtemp(join(tmpdir(), 'populi-released-'))
  await chmod(folder, 0o755)
  const programs = RELEASES.map(async (release) => {
    const root = join(folder, release.version)
    await mkdir(root)
    const sources = await unpackProgram(release, root)
    const build = join(root, 'bootstrap/build/program.ts')
    // Version 0.1 has no bundle.
    if (!existsSync(build)) return [release.version, sources]
    const script = `(await import('./bootstrap/build/program.ts')).bundleProgram(process.cwd() + '/', process.cwd() + '/dist')`
    await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], { cwd: root })
    return [release.version, join(root, 'dist/cli/main.js')]
  })
  const compileCache = join(folder, 'compile-cache')
  project.provide('released', { compileCache, programs: Object.fromEntries(await Promise.all(programs)) })
  return () => rm(folder, { recursive: true, force: true, maxRetries: 10 })
}
