/** Builds the packages once, for all tests of this project. */
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { TestProject } from 'vitest/node'
import { installLabTools } from './lab.ts'

declare module 'vitest' {
  export interface ProvidedContext {
    /** The folder with the packages. */
    release: string
  }
}

export const ROOT = join(import.meta.dirname, '../../..')

export async function buildRelease(root: string, out: string): Promise<void> {
  await promisify(execFile)('npm', ['run', 'release', '--', '--out', out], { cwd: root, maxBuffer: 2 ** 26 })
}

export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const folder = await mkdtemp(join(tmpdir(), 'populi-packages-'))
  await Promise.all([buildRelease(ROOT, join(folder, 'release')), installLabTools()])
  project.provide('release', join(folder, 'release'))
  return () => rm(folder, { recursive: true, force: true })
}
