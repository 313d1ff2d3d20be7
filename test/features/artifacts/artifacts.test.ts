/** Artifacts on real disks, between nodes in virtual time. The tests write the files in place of the commands. */

import { randomBytes } from 'node:crypto'
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { encode, LIMITS, silentLogger, taskId } from '../../../src/base/index.ts'
import { ArtifactService } from '../../../src/features/artifacts/node/artifacts.ts'
import { ArtifactStore } from '../../../src/features/artifacts/node/kept-artifacts.ts'
import { ArtifactOutbox } from '../../../src/features/artifacts/node/outbox.ts'
import { executionIdOf } from '../../../src/node/worker/execution-spec.ts'
import { raw } from '../../node/support/rpc-pair.ts'
import { TaskScene } from '../../node/support/task-scene.ts'

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'populi-artifacts-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

const piece = (name: string, size = 1, offset = 0) => ({ name, size, offset, bytes: Uint8Array.of(7) })

/** A task of `a` runs on `b`. */
async function start() {
  const scene = await TaskScene.start()
  const { time } = scene.mesh
  const events = { record: vi.fn() }
  const at = async (name: string) => {
    const { node, peer: peerId } = scene.mesh.get(name)
    const init = {
      dataDir: newFolder(),
      identity: { peerId },
      clockHistory: { measureAge: (stamp: number) => time.wall() - stamp },
      scheduler: time,
      events,
    }
    const artifacts = new ArtifactService({ ...init, logger: silentLogger }, node)
    await artifacts.start()
    return artifacts
  }
  const [home, worker] = [await at('a'), await at('b')]
  const { taskId: id, attempt } = (await scene.running(['sleep', '6000000'], { attached: false })).task.record
  const execution = executionIdOf({ taskId: id, leaseId: attempt?.leaseId })
  const folder = worker.outbox.open(execution, scene.mesh.get('a').peer)
  const end = async (): Promise<void> => {
    await worker.outbox.close(execution)
    await expect.poll(() => time.run(100).then(() => existsSync(folder)), { interval: 5 }).toBe(false)
  }
  return {
    scene,
    id,
    execution,
    folder,
    events,
    end,
    outbox: worker.outbox,
    list: () => home.of(id, { fetches: false }),
  }
}

test('3 nodes: files arrive whole; links and hidden files stay; a file above the limit is reported', async () => {
  const { folder, events, end, list } = await start()
  const bytes = randomBytes(2.5 * LIMITS.artifactPieceBytesMax)
  writeFileSync(join(folder, 'Verlust 100%.png'), bytes)
  writeFileSync(join(folder, 'empty'), '')
  writeFileSync(join(folder, '.half'), 'x')
  writeFileSync(join(folder, 'model.bin'), Buffer.alloc(LIMITS.artifactBytesMax + 1))
  symlinkSync('.half', join(folder, 'link'))
  await end()
  const view = await list()
  expect(view.artifacts.map(({ name }) => name).sort()).toEqual(['Verlust 100%.png', 'empty'])
  expect(bytes.equals(readFileSync(`${view.artifacts.find(({ name }) => name !== 'empty')?.path}`))).toBe(
    true,
  )
  expect(view.trouble).toContain('model.bin')
  expect(events.record.mock.lastCall).toMatchObject([{ type: 'task:artifacts_lost', node: 'b' }])
})

test('3 nodes: neither an older lease nor another machine changes the artifacts of a task', async () => {
  const { scene, id, execution, list } = await start()
  const { mesh } = scene
  for (const [from, named] of [
    ['c', execution],
    ['b', `${id}-1`],
  ] as const) {
    const body = encode({ execution: named, ...piece('loss.png') })
    const answer = mesh.get(from).node.rpc.request(mesh.get('a').peer, raw('artifacts.put'), body, 1000)
    await Promise.all([expect(answer).rejects.toMatchObject({ code: 'task.unknown' }), mesh.time.run(1000)])
  }
  expect((await list()).artifacts).toEqual([])
})

test('3 nodes, the submitter is away for a month: the worker deletes the artifacts and says so', async () => {
  const { scene, execution, folder, events, end, outbox } = await start()
  scene.cut('ab', 'ac')
  writeFileSync(join(folder, 'loss.png'), 'x')
  await outbox.close(execution)
  utimesSync(folder, 0, new Date(scene.mesh.time.wall() - LIMITS.artifactsWaitMsMax - 1000))
  await end()
  expect(events.record.mock.lastCall).toMatchObject([{ type: 'task:artifacts_lost', node: 'a' }])
})

test.for([
  [false, ['whole']],
  [true, ['empty', 'whole', 'zeros']],
] as const)(
  '3 nodes, a restart, the end of the command was synced (%s): the worker sends %j',
  async ([isSynced, names]) => {
    const { scene, execution, folder, outbox } = await start()
    outbox.stop()
    for (const [name, text] of Object.entries({ empty: '', whole: 'x\0', zeros: '\0\0' }))
      writeFileSync(join(folder, name), text)
    if (isSynced) await outbox.close(execution)
    const { time } = scene.mesh
    const [send, lost] = [vi.fn(), vi.fn()]
    const restarted = new ArtifactOutbox({
      folder: join(folder, '..'),
      clockHistory: { measureAge: (stamp: number) => time.wall() - stamp },
      scheduler: time,
      logger: silentLogger,
      canReach: () => true,
      send,
      lost,
    })
    await restarted.start()
    await restarted.flush(execution, scene.mesh.get('a').peer)
    expect(send.mock.calls.map(([, , { name }]) => name).sort()).toEqual(names)
    expect(lost).toHaveBeenCalledTimes(isSynced ? 0 : 1)
  },
)

test('no name leaves the folder of its task, half an artifact never shows, and a forgotten task loses its files', async () => {
  const folder = newFolder()
  const [one, two] = [taskId('1'), taskId('2')]
  const kept = new ArtifactStore(folder, () => new Set([two]))
  const names = ['%2f', '..', '../up', '.refusal', '/a\0b']
  await kept.put(one, [...names.map((name) => piece(name)), piece('half', 3)])
  await expect(kept.put(one, [piece('half', 3, 2)])).rejects.toMatchObject({ code: 'wire.malformed' })
  const { artifacts, trouble } = await new ArtifactStore(folder, () => new Set()).list(one)
  expect([artifacts.map(({ name }) => name).sort(), trouble]).toEqual([names, undefined])
  await kept.put(two, [piece('next')])
  expect(readdirSync(folder)).toEqual(['2'])
})

test('3 nodes: a command never gets a folder that another one has written to, and no empty folder stays', async () => {
  const { scene, execution, folder, outbox } = await start()
  const { peer } = scene.mesh.get('a')
  const [second, third] = [2, 3].map((taskId) => executionIdOf({ taskId, leaseId: undefined, serial: 1 }))
  writeFileSync(join(folder, 'loss.png'), 'x')
  await outbox.close(execution)
  for (const next of [second ?? execution, third ?? execution]) {
    expect(readdirSync(outbox.open(next, peer))).toEqual([])
    await outbox.close(next)
  }
  await expect.poll(() => scene.mesh.time.run(500).then(() => readdirSync(join(folder, '..')))).toEqual([])
})
