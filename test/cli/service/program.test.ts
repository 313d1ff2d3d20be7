import { chmod, mkdir, mkdtemp, realpath, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { findRelaunchCommand } from '../../../src/cli/service/program.ts'

async function installed(): Promise<{ folder: string; version: string; bin: string }> {
  const folder = await realpath(await mkdtemp(join(tmpdir(), 'populi-program-')))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const [version, bin] = [join(folder, 'lib/populi-1'), join(folder, 'bin')]
  await mkdir(join(version, 'bin'), { recursive: true })
  await mkdir(bin)
  await writeFile(join(version, 'bin/populi'), '')
  await chmod(join(version, 'bin/populi'), 0o755)
  return { folder, version, bin }
}

const FLAGS = { execPath: '/n/node', execArgv: ['--expose-gc'] }

test('a link on the PATH that leads to the running program', async () => {
  const { version, bin } = await installed()
  await symlink('../lib/populi-1/bin/populi', join(bin, 'populi'))
  const env = { PATH: `relative:/absent:${bin}`, MALLOC_TRIM_THRESHOLD_: '1' }
  expect(findRelaunchCommand({ ...FLAGS, env }, version)).toEqual({ argv: [join(bin, 'populi')], env: {} })
})

test('the folder of the version itself is no link, and one of the home folder needs not be on the PATH', async () => {
  const { folder, version, bin } = await installed()
  await symlink('../lib/populi-1/bin/populi', join(bin, 'populi'))
  const env = { PATH: join(version, 'bin'), HOME: folder }
  expect(findRelaunchCommand({ ...FLAGS, env }, version).argv).toEqual([join(bin, 'populi')])
})

test('without a link, or with one to another version: Node.js with its flags and settings', async () => {
  const { folder, version, bin } = await installed()
  const env = { PATH: bin, MALLOC_TRIM_THRESHOLD_: '1', OTHER: '2' }
  const direct = {
    argv: ['/n/node', '--expose-gc', join(version, 'src/cli/main.ts')],
    env: { MALLOC_TRIM_THRESHOLD_: '1' },
  }
  expect(findRelaunchCommand({ ...FLAGS, env }, version)).toEqual(direct)
  await mkdir(join(folder, 'lib/populi-12'))
  await writeFile(join(folder, 'lib/populi-12/populi'), '')
  await symlink('../lib/populi-12/populi', join(bin, 'populi'))
  expect(findRelaunchCommand({ ...FLAGS, env }, version)).toEqual(direct)
})
