import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { PopuliCluster } from '../../../bootstrap/bench/populi-cluster.ts'

test('3 voters: a load that has started notices the death of the leader, however soon it is killed', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'populi-load-'))
  const cluster = new PopuliCluster(folder, 3)
  onTestFinished(async () => {
    await cluster.end()
    await rm(folder, { recursive: true, force: true })
  })
  await cluster.start()
  const leader = await cluster.leader()
  const load = await cluster.openLoad()
  await load.startLoad(2)
  await load.watch(leader)
  await cluster.kill(leader)
  const { lostAtMs, grantedAtMs } = await load.recovered()
  expect(grantedAtMs).toBeGreaterThanOrEqual(lostAtMs)
})
