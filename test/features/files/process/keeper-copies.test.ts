/** The folder of desk, its copy at the keeper nas, and the worker attic. */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { Request } from '../../../../src/features/files/process/operations.ts'
import { Household } from './household.ts'
import { write } from './support.ts'

const COPY = 'desk-project'
const read = (folder: string, path: string): string => readFileSync(join(folder, path), 'utf8')

class Kept extends Household {
  copy = ''

  async upload(scan: Partial<Request<'look'>> = {}, spared: string[] = []): Promise<void> {
    const { task } = await this.submit(scan)
    const { folder } = await this.served('desk', { kind: 'sent', task }, (from) =>
      this.call('nas', 'updateKeeperCopy', { copy: COPY, name: 'project', from, spared, wanted: [] }),
    )
    this.copy = folder
  }

  async download({ isAcknowledged = true } = {}) {
    const request = { task: '9', folder: this.folder, label: 'nas-9', node: 'nas' }
    const { home, hash } = await this.served('nas', { kind: 'gathered', copy: COPY }, (from) =>
      this.call('desk', 'bringGathered', { ...request, from }),
    )
    if (isAcknowledged) await this.call('nas', 'noteDownloaded', { copy: COPY, hash })
    return home
  }

  cleanUp(folders: string[] = []) {
    return this.call('nas', 'cleanUp', { executions: [], workspaces: [], tasks: [], folders, copiesMin: 1 })
  }
}

async function kept(files: Record<string, string>): Promise<Kept> {
  const mesh = new Kept()
  write(mesh.folder, files)
  await mesh.upload()
  return mesh
}

test('a later upload brings edits and deletions, and leaves results that were not downloaded', async () => {
  const mesh = await kept({ 'train.py': 'one', 'old/x.py': 'x', state: 'fresh' })
  write(mesh.copy, { state: 'advanced', 'runs/1': 'result' })
  write(mesh.folder, { 'train.py': 'second' })
  rmSync(join(mesh.folder, 'old'), { recursive: true })

  await mesh.upload()

  expect(readdirSync(mesh.copy)).toEqual(['runs', 'state', 'train.py'])
  expect([read(mesh.copy, 'train.py'), read(mesh.copy, 'state')]).toEqual(['second', 'advanced'])
  expect(await mesh.download()).toMatchObject({ files: 2, beside: [] })
  expect(read(mesh.folder, 'state')).toBe('advanced')
  expect(await mesh.download()).toMatchObject({ files: 0 })
})

test('a downloaded result does not undo its newer version when it is uploaded again', async () => {
  const mesh = await kept({ '.gitignore': 'runs/' })
  write(mesh.copy, { 'runs/model': 'epoch 1' })
  await mesh.download()
  write(mesh.copy, { 'runs/model': 'second epoch' })

  await mesh.upload()
  await mesh.download()

  expect(readdirSync(join(mesh.folder, 'runs'))).toEqual(['model'])
  expect(read(mesh.folder, 'runs/model')).toBe('second epoch')
})

test('a file that both sides have changed is kept twice', async () => {
  const mesh = await kept({ notes: 'first' })
  write(mesh.copy, { notes: 'by the task' })
  write(mesh.folder, { notes: 'edited by the user' })

  await mesh.upload()
  await mesh.download()

  expect(readdirSync(mesh.folder).map((name) => read(mesh.folder, name))).toEqual([
    'edited by the user',
    'by the task',
  ])
})

test('results come again after a lost acknowledgement or a restart, without a conflict', async () => {
  const mesh = await kept({ a: 'a' })
  write(mesh.copy, { a: 'changed', model: 'm' })
  await mesh.download({ isAcknowledged: false })
  mesh.restart('nas')

  await mesh.upload()

  expect(await mesh.download()).toMatchObject({ beside: [] })
  expect(readdirSync(mesh.folder)).toEqual(['a', 'model'])
  expect(readdirSync(mesh.copy)).toEqual(['a', 'model'])
})

test('an acknowledgement of another tree forgets no result', async () => {
  const mesh = await kept({ a: 'a' })
  write(mesh.copy, { model: 'm' })
  await mesh.served('nas', { kind: 'gathered', copy: COPY }, async () => undefined)

  await mesh.call('nas', 'noteDownloaded', { copy: COPY, hash: '0'.repeat(64) })

  expect(await mesh.download()).toMatchObject({ names: ['model'] })
})

test('a deletion at the keeper deletes only the version that the keeper had', async () => {
  const mesh = await kept({ stale: 'a', edited: 'b' })
  for (const name of ['stale', 'edited']) rmSync(join(mesh.copy, name))
  write(mesh.folder, { edited: 'precious' })

  await mesh.download()

  expect(readdirSync(mesh.folder)).toEqual(['edited'])
})

test('ignored data that an unfinished task needs stays, and reaches its workers', async () => {
  const mesh = new Kept()
  write(mesh.folder, { '.gitignore': 'data/', 'data/big': 'corpus' })
  await mesh.upload({ also: ['data'] })
  expect(await mesh.call('nas', 'look', { task: '50', folder: mesh.copy, also: [] })).toMatchObject({
    files: 2,
  })

  await mesh.upload({}, ['data'])
  expect(read(mesh.copy, 'data/big')).toBe('corpus')
  await mesh.upload()
  expect(existsSync(join(mesh.copy, 'data'))).toBe(false)
})

test('a copy is not deleted for space while it is in use or has results', async () => {
  const mesh = await kept({ a: 'a' })
  expect(await mesh.cleanUp([mesh.copy])).toMatchObject({ copies: 0 })
  write(mesh.copy, { model: 'm' })
  expect(await mesh.cleanUp()).toMatchObject({ copies: 0 })

  await mesh.download()

  expect(await mesh.cleanUp()).toMatchObject({ copies: 1 })
  expect(existsSync(mesh.copy)).toBe(false)
})
