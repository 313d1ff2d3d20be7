import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { present, SystemClock } from '../../../src/base/index.ts'
import { initNode } from '../../../src/library/index.ts'
import { archiveDataDir, readStoppedNodeInfo } from '../../../src/node/data-dir/archive.ts'
import { loadIdentity } from '../../../src/node/identity/index.ts'
import { codeOf, temporaryFolder } from '../identity/fixtures.ts'

test('a machine gets a new key, and keeps its settings and its former data', async () => {
  const dataDir = join(await temporaryFolder(), 'populi')
  expect(await readStoppedNodeInfo(dataDir)).toBeUndefined()
  expect(archiveDataDir(dataDir)).toBeUndefined()
  const before = await initNode({ dataDir, nodeId: 'box' })
  expect(await readStoppedNodeInfo(dataDir)).toEqual({ nodeId: 'box', others: [] })
  await writeFile(join(dataDir, 'populi.toml'), 'remote.lend = true\n')

  const { path, putBack } = present(archiveDataDir(dataDir), 'the former data')
  expect(path).toBe(`${dataDir}.old`)
  expect(await readStoppedNodeInfo(dataDir)).toBeUndefined()
  expect(await readFile(join(dataDir, 'populi.toml'), 'utf8')).toBe('remote.lend = true\n')
  const after = await initNode({ dataDir, nodeId: 'box' })
  expect(after.peerId).not.toBe(before.peerId)
  // The machine belongs to a mesh again, so its new data stay.
  expect(putBack()).toBe(false)
  expect((await loadIdentity(path, new SystemClock().wall())).peerId).toBe(before.peerId)
  expect(archiveDataDir(dataDir)?.path).toBe(`${dataDir}.old-2`)
})

test('a machine that did not join after all is as it was before', async () => {
  const dataDir = join(await temporaryFolder(), 'populi')
  const { peerId } = await initNode({ dataDir, nodeId: 'box' })
  const { path, putBack } = present(archiveDataDir(dataDir), 'the former data')
  expect(putBack()).toBe(true)
  const now = new SystemClock().wall()
  expect((await loadIdentity(dataDir, now)).peerId).toBe(peerId)
  expect(await codeOf(() => loadIdentity(path, now))).toBe('store.absent')
})
