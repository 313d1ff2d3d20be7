/** Unpacks each released version once for all tests, and bundles it with its own build, as its users have it. */
import { chmod, mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestProject } from 'vitest/node'
import { bundleRelease, unpackProgram } from '../../../bootstrap/testbeds/released/released-program.ts'
import { RELEASES } from '../../../bootstrap/testbeds/released/releases.ts'

declare module 'vitest' {
  export interface ProvidedContext {
    released: { compileCache: string; programs: Record<string, string> }
  }
}

export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const folder = await mkdtemp(join(tmpdir(), 'populi-released-'))
  await chmod(folder, 0o755)
  // One after another, because they share their installed modules.
  for (const release of RELEASES) {
    await mkdir(join(folder, release.version))
    await unpackProgram(release, join(folder, release.version))
  }
  const programs = RELEASES.map(async ({ version }) => [version, await bundleRelease(join(folder, version))])
  const compileCache = join(folder, 'compile-cache')
  project.provide('released', { compileCache, programs: Object.fromEntries(await Promise.all(programs)) })
  return () => rm(folder, { recursive: true, force: true, maxRetries: 10 })
}
