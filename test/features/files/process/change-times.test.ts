import { randomBytes } from 'node:crypto'
import { linkSync, lstatSync, mkdirSync, readdirSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { MiB } from '../../../../src/base/index.ts'
import { Household } from './household.ts'
import { write } from './support.ts'

const STEPS = [400, 800, 1200, 1600]
const IN_ORDER = STEPS.map((step) => `step_${step}`)

/** Writes a series of files into `files`, and one of folders into `folders`. */
function save(root: string, steps = STEPS) {
  for (const step of steps) {
    write(root, { [`files/step_${step}`]: `${step}`, [`folders/step_${step}/model`]: `${step}` })
    for (const path of [`files/step_${step}`, `folders/step_${step}/model`, `folders/step_${step}`])
      utimesSync(join(root, path), 1e9 + step, 1e9 + step)
  }
}

/** Equal times come in the wrong order, because a script may take either. */
function listByChangeTime(folder: string, inside = '') {
  const stats = (name: string) => lstatSync(join(folder, name, inside))
  const stepOf = (name: string) => Number(name.slice('step_'.length))
  return readdirSync(folder).sort(
    (one, other) => stats(one).ctimeMs - stats(other).ctimeMs || stepOf(other) - stepOf(one),
  )
}

function expectOrder(root: string) {
  for (const name of ['files', 'folders']) expect(listByChangeTime(join(root, name))).toEqual(IN_ORDER)
  expect(listByChangeTime(join(root, 'folders'), 'model')).toEqual(IN_ORDER)
}

test('3 nodes: numbered results keep their order by change time, at home and for the next task on either worker', async () => {
  const mesh = new Household()
  write(mesh.folder, { 'train.py': '' })
  await mesh.run('attic', save)
  expectOrder(mesh.folder)
  for (const worker of ['attic', 'nas'] as const)
    expect((await mesh.run(worker, expectOrder)).held.files).toBe(0)
})

test('2 nodes: an older save that is uploaded later does not become the newest', async () => {
  const mesh = new Household()
  save(mesh.folder, STEPS.slice(1))
  await mesh.run('attic', () => undefined)
  save(mesh.folder, STEPS.slice(0, 1))
  expect((await mesh.run('attic', expectOrder)).held.files).toBe(0)
})

test('2 nodes: a copy, as of checkpoints for the next attempt, keeps the order and finds the newest of a long series', async () => {
  const mesh = new Household()
  const to = join(mesh.root, 'copy')
  const copy = () =>
    mesh.served('desk', { kind: 'path', path: mesh.folder }, (from) =>
      mesh.call('attic', 'copy', { from, to }),
    )
  save(mesh.folder)
  await copy()
  expectOrder(to)
  const many = Array.from({ length: 30 }, (_, at) => 9980 + at)
  save(mesh.folder, many)
  await copy()
  expect(listByChangeTime(join(to, 'files')).slice(-3)).toEqual(['step_10007', 'step_10008', 'step_10009'])
})

test('2 nodes: results that are hard links do not move again, and stay those of the task that made them', async () => {
  const mesh = new Household()
  write(mesh.folder, { 'train.py': '' })
  const first = await mesh.run('attic', (copy) => {
    mkdirSync(join(copy, 'out'))
    writeFileSync(join(copy, 'out/a'), randomBytes(2 * MiB))
    linkSync(join(copy, 'out/a'), join(copy, 'out/last'))
  })
  const { begun, held } = await mesh.run('attic', () => undefined)
  expect({ uploadedBytes: begun.bytes, results: held.files }).toEqual({ uploadedBytes: 0, results: 0 })
  const maker = await mesh.call('desk', 'findMaker', { path: join(mesh.folder, 'out/last') })
  expect(maker).toMatchObject({ task: first.sent.task })
})
