/** Builds the packages once, for all tests of this project. */
import { execFile } from 'node:child_process'
import { cpSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { TestProject } from 'vitest/node'
import { repositoryPaths } from '../../tidy/repository.ts'
import { prepareLab } from './lab.ts'

declare module 'vitest' {
  export interface ProvidedContext {
    /** The folder with the packages. */
    release: string
  }
}

export const ROOT = join(import.meta.dirname, '../../..')

const run = promisify(execFile)

export async function buildRelease(root: string, out: string, ...options: readonly string[]): Promise<void> {
  await run('npm', ['run', 'release', '--', '--out', out, ...options], { cwd: root, maxBuffer: 2 ** 26 })
}

/** Copies what a zip file of the repository has. */
export function copySources(to: string): void {
  for (const path of repositoryPaths()) cpSync(join(ROOT, path), join(to, path), { preserveTimestamps: true })
}

export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const folder = await mkdtemp(join(tmpdir(), 'populi-packages-'))
  await Promise.all([buildRelease(ROOT, join(folder, 'release'), '--for=here'), prepareLab()])
  project.provide('release', join(folder, 'release'))
  return () => rm(folder, { recursive: true, force: true })
}
