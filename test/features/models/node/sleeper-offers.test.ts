import { expect, it, vi } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import type { ModelsContext } from '../../../../src/features/models/node/context.ts'
import { PeerModelListCache } from '../../../../src/features/models/node/peer-offers.ts'
import { ATTIC, DESK } from '../../../placement/support.ts'

const OFFER = { name: 'big', server: 'a', kind: 'ollama', fitsGpu: true, isLastResort: false }
const BUSY = {
  ...OFFER,
  state: 'loaded',
  loadMs: 0,
  othersRequests: 3,
  objection: { reason: 'gpu_leased', text: '' },
}

it('the models of a wakeable machine are fetched before any request, and are known after a restart without their load', async () => {
  const disk = new Map<string, Uint8Array>()
  const request = vi.fn(async () => ({ offers: [BUSY] }))
  const context = {
    rpc: { request },
    scheduler: { now: () => 0 },
    logger: silentLogger,
    nodes: () => [ATTIC, DESK],
    versionAt: () => 1,
    isWakeable: (peer: string) => peer === DESK.peer,
    meta: {
      get: (key: string) => disk.get(key),
      put: async (key: string, value: Uint8Array) => void disk.set(key, value),
    },
  } as unknown as ModelsContext
  new PeerModelListCache(context).updateWakeable()
  await expect.poll(() => disk.size).toBe(1)
  expect(request).toHaveBeenCalledTimes(1)
  const asleep = { ...DESK, sleep: { state: 'asleep', notice: '' } } as const
  expect(new PeerModelListCache(context).of(asleep, () => true)).toEqual([
    { ...OFFER, state: 'asleep', loadMs: 0, othersRequests: 0 },
  ])
})

it('a model that a restarted machine does not list yet stays known until the waiting time is over', async () => {
  let now = 0
  const cache = new PeerModelListCache({
    rpc: { request: async () => ({ offers: now === 0 ? [BUSY] : [] }) },
    scheduler: { now: () => now },
    disconnectedAt: () => (now === 0 ? undefined : 1000),
    versionAt: () => 1,
    isWakeable: () => false,
    meta: { get: () => undefined },
  } as unknown as ModelsContext)
  cache.restartMs = 60_000
  const reasons = []
  for (now of [0, 15_000, 60_000, 61_000]) {
    await cache.fetch(DESK.peer, false)
    reasons.push(cache.of(DESK, () => true)[0]?.objection?.reason)
  }
  expect(reasons).toEqual(['gpu_leased', 'model_server_down', 'model_server_down', undefined])
})
