/**
 * Bundles the present sources before the tests and drills that start nodes as processes. The bundle is what users run, and a command
 * of it needs less than half the CPU time.
 */
import { chmod, copyFile, mkdir, mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundleProgram } from '../build/program.ts'

const ROOT = fileURLToPath(new URL('../../', import.meta.url))

export async function setup(): Promise<() => Promise<void>> {
  const cache = join(ROOT, 'node_modules/.cache')
  await mkdir(cache, { recursive: true })
  const folder = await mkdtemp(join(cache, 'tested-'))
  // Some tests run nodes under other accounts.
  await chmod(folder, 0o755)
  await copyFile(join(ROOT, 'package.json'), join(folder, 'package.json'))
  await bundleProgram(ROOT, join(folder, 'dist'))
  process.env['TESTED_PROGRAM'] = join(folder, 'dist/cli/main.js')
  return () => rm(folder, { recursive: true, force: true })
}
