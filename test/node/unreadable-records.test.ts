/** Records on a sound disk that this version cannot read: the node continues without them and says so in its log. */

import { encode as encode01 } from 'cborg'
import { expect, it } from 'vitest'
import { z } from 'zod'
import { openMemoryStores } from '../../simulations/world/memory-disk.ts'
import { encode, type LogFields, logIndex, present, silentLogger } from '../../src/base/index.ts'
import { loadSavedItems, type NodeStores } from '../../src/store/index.ts'
import { attemptKey } from '../../src/task/index.ts'
import { legacyMeshAt, outcome, record } from './support/legacy-mesh.ts'
import { TaskScene } from './support/task-scene.ts'
import { VirtualMesh, type VirtualNode } from './support/virtual-mesh.ts'

const OF_ANOTHER_VERSION = new TextEncoder().encode('{"state":"sold"}')

/** Opens the disk of a stopped node. */
async function onDisk<Value>({ disk }: VirtualNode, work: (stores: NodeStores) => Promise<Value>) {
  const stores = await openMemoryStores(disk, { create: false })
  const value = await work(stores)
  await stores.close()
  return value
}

it('3 nodes: a task that its submitter cannot read stays in the journal with its output, and the others go on', async () => {
  const scene = await TaskScene.start()
  const unread = await scene.running(['lines', '3', '10'])
  await scene.finish(unread)
  const { taskId: key } = unread.task
  const other = await scene.running(['sleep', '2000'], { attached: false })
  scene.mesh.kill('a')
  const a = scene.mesh.get('a')
  await onDisk(a, ({ submitterJournal }) => submitterJournal.write([{ key, value: OF_ANOTHER_VERSION }]))
  await scene.mesh.boot('a')
  expect(await scene.finish(a.node.submitter.find(other.task.taskId))).toMatchObject({ state: 'completed' })
  scene.mesh.kill('a')
  const kept = await onDisk(a, async ({ submitterJournal, outputs }) => ({
    record: (await submitterJournal.load()).find((record) => record.key === key)?.value,
    outputs: await outputs.submitter.keys(),
  }))
  expect(kept).toEqual({ record: OF_ANOTHER_VERSION, outputs: expect.arrayContaining([key]) })
  scene.judge()
})

it('3 nodes: an attempt that its worker cannot read is not begun again, and the worker takes others', async () => {
  const scene = await TaskScene.start()
  const submission = await scene.running(['sleep', '500'], { attached: false })
  const { idempotencyKey, attempt } = submission.task.record
  const key = attemptKey(idempotencyKey, attempt ?? {})
  scene.mesh.kill('b')
  const b = scene.mesh.get('b')
  await onDisk(b, ({ workerJournal }) => workerJournal.write([{ key, value: OF_ANOTHER_VERSION }]))
  await scene.mesh.boot('b')
  expect(await scene.finish(submission)).toMatchObject({ state: 'completed', finalResults: 1 })
  expect(await scene.finish(await scene.running(['sleep', '100']))).toMatchObject({ state: 'completed' })
  scene.judge()
})

it('of a saved list the items are left out that cannot be read, and the log tells of each', () => {
  const said: LogFields[] = []
  const logger = { ...silentLogger, error: (fields: LogFields) => void said.push(fields) }
  const read = (saved: Uint8Array | undefined) =>
    loadSavedItems(
      { get: () => saved, put: () => Promise.resolve() },
      'names',
      z.string().min(1),
      'name',
      logger,
    )
  expect(read(undefined)).toEqual([])
  expect(read(encode(['a', '', 7, 'b']))).toEqual(['a', 'b'])
  expect(said).toHaveLength(2)
  expect(read(new Uint8Array([0xff]))).toEqual([])
  expect(said).toHaveLength(3)
})

it('1 node: a store whose log ended version 0.1 opens, the entry is skipped, and the authority goes on', async () => {
  const mesh = await VirtualMesh.start(['a'])
  const a = mesh.get('a')
  await mesh.time.until('it leads', () => a.node.authority.governs)
  mesh.kill('a')
  // Left by version 0.1: `exec/lease/release` by the claimer U+FEFF, written with that version's encoder, committed and
  // never applied.
  const data = encode01([a.peer, [1, 1, 1], 5, [18, 1, '\ufeff']])
  const skipped = await onDisk(a, async ({ log }) => {
    const { hardState, entries } = await log.load()
    const last = present(entries.at(-1), 'the last entry')
    const index = logIndex(last.index + 1)
    const entry = { index, term: last.term, kind: 'command', data } as const
    await log.append({ hardState: hardState && { ...hardState, commitIndex: index }, entries: [entry] })
    return index
  })
  await mesh.boot('a')
  await mesh.time.until('it leads again', () => a.node.authority.governs)
  expect(a.node.authority.machine.appliedIndex).toBeGreaterThan(skipped)
  expect(await outcome(mesh, legacyMeshAt(mesh, 'a').join(record('n1')))).toMatchObject({ id: 'n1' })
  expect(mesh.failures).toEqual([])
})
