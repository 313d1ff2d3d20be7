import { link, readdir, readFile, rename, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { LIMITS, nodeId, silentLogger, taskId, unixMs } from '../../../src/base/index.ts'
import { EncryptedFileStore } from '../../../src/features/secrets/node/sealed-files.ts'
import { Vault } from '../../../src/features/secrets/node/vault.ts'
import { temporaryFolder } from '../../node/control/harness.ts'

const [ONE, OTHER] = [taskId('1'), taskId('2')]
const secrets = { A: 'shell' }
const requestWith = (value: string) => ({
  argv: ['x'],
  env: {},
  cwd: undefined,
  on: undefined,
  timeoutMs: undefined,
  secrets,
  secretValues: { A: value },
})

async function opened(given?: string, key = 'key of desk') {
  const folder = given ?? join(await temporaryFolder(), 'secrets')
  const files = new EncryptedFileStore(folder, Buffer.from(key))
  const vault = new Vault({
    files,
    self: nodeId('desk'),
    clock: { wall: () => unixMs(1) },
    logger: silentLogger,
  })
  await vault.load()
  return { folder, files, vault }
}

test('values outlast a restart in private files that only this machine can read', async () => {
  const { folder, vault } = await opened()
  await vault.set('B', 'stored value')
  await vault.keep(ONE, requestWith('value of the task'))
  for (const name of await readdir(folder)) {
    expect((await readFile(join(folder, name))).includes('value')).toBe(false)
    expect((await stat(join(folder, name))).mode & 0o077).toBe(0)
  }
  expect((await opened(folder)).vault.valuesOf({ taskId: ONE, secrets: { ...secrets, B: 'store' } })).toEqual(
    {
      A: 'value of the task',
      B: 'stored value',
    },
  )
  expect((await opened(folder, 'key of attic')).vault.list()).toEqual([])
})

test('the blocks of a released or replaced file cannot be decrypted any more', async () => {
  const { folder, files, vault } = await opened()
  await vault.keep(ONE, requestWith('value'))
  await vault.set('B', 'old')
  const names = await readdir(folder)
  for (const name of names) await link(join(folder, name), join(folder, '..', name))
  vault.release(ONE)
  await vault.set('B', 'new')
  expect(await readdir(folder)).toEqual(['stored-B'])
  for (const name of names) {
    await rename(join(folder, '..', name), join(folder, name))
    await expect(files.read(name)).rejects.toThrow('damaged')
  }
})

test('a start destroys drafts and the values of tasks that do not need them, and outlasts a damaged file', async () => {
  const { folder, vault: before } = await opened()
  for (const id of [ONE, OTHER]) await before.keep(id, requestWith('value'))
  for (const name of ['task-3', 'task-4.new', 'stored-B']) await writeFile(join(folder, name), 'x')
  const { vault, files } = await opened(folder)
  vault.sweep((id) => id === ONE)
  await files.settled()
  expect((await readdir(folder)).sort()).toEqual(['stored-B', 'task-1'])
  expect(() => vault.valuesOf({ taskId: OTHER, secrets })).toThrow('was not kept')
  expect(() => vault.valuesOf({ secrets: { B: 'store' } })).toThrow('desk has no secret B')
})

test('a task of another machine does not get the stored secret of the same name', async () => {
  const { vault } = await opened()
  await vault.set('A', 'value')
  expect(() => vault.valuesOf({ taskId: ONE, secrets: { A: '' } })).toThrow('was not kept')
})

test('secrets that no offer could carry are refused', async () => {
  const { vault } = await opened()
  await expect(vault.keep(ONE, requestWith('x'.repeat(LIMITS.secretsBytesMax)))).rejects.toMatchObject({
    code: 'limit.exceeded',
  })
})
