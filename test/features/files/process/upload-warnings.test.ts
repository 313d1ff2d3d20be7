/** Warnings that come from the state of the folder, whatever the command is. */

import { execFileSync } from 'node:child_process'
import { closeSync, openSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import koffi from 'koffi'
import { expect, onTestFinished, test } from 'vitest'
import { listMountPoints } from '../../../../src/os/index.ts'
import { Household } from './household.ts'

const sh = (cwd: string, command: string) => execFileSync('sh', ['-ec', command], { cwd, encoding: 'utf8' })
const onLinux = test.runIf(process.platform === 'linux')
const LOCK_EX = 2

/** Waits until the file system's clock has passed the present time. */
async function tick({ root }: Household): Promise<void> {
  const later = Date.now() + 2
  const now = () => {
    writeFileSync(join(root, 'clock'), '.')
    return statSync(join(root, 'clock')).mtimeMs
  }
  await expect.poll(now, { interval: 1 }).toBeGreaterThan(later)
}

test.each([
  ['mv out old; mkdir out', true],
  ['mv out old', true],
  ['rm -r out; mkdir -p out/deep', true],
  ['mkdir new; echo 2 >out/c', false],
])('`%s` while a task is open gets a warning: %s', async (command, isWarned) => {
  const mesh = new Household()
  sh(mesh.folder, 'mkdir -p out/deep')
  await mesh.submit()
  await tick(mesh)
  sh(mesh.folder, command)
  const warning = expect.stringMatching(/^task 1 has not delivered.*files 1 --to.*: out$/)
  expect((await mesh.submit()).warnings).toEqual(isWarned ? [warning] : undefined)
  expect((await mesh.submit()).warnings).toBeUndefined()
})

test('a folder that is moved after its results have arrived gets no warning', async () => {
  const mesh = new Household()
  sh(mesh.folder, 'mkdir out')
  await mesh.run('attic', (copy) => sh(copy, 'echo 1 >out/o'))
  sh(mesh.folder, 'mv out old; mkdir out')
  expect((await mesh.submit()).warnings).toBeUndefined()
})

onLinux('held locks and the pid files of running programs are named', async () => {
  const mesh = new Household()
  await mesh.run('attic', (copy) => sh(copy, 'touch guard'))
  sh(mesh.folder, `echo ${process.pid} | tee job.pid >count; echo 99999999 >old.pid`)
  const file = openSync(join(mesh.folder, 'guard'), 'r')
  onTestFinished(() => closeSync(file))
  koffi.load(null).func('int flock(int, int)')(file, LOCK_EX)
  expect((await mesh.submit()).warnings).toEqual([expect.stringMatching(/locks or pid.*: guard, job.pid$/)])
})

onLinux('the mount points of a folder are found', () => {
  expect(listMountPoints('/')).toContain('proc')
  expect(listMountPoints(new Household().folder).size).toBe(0)
})
