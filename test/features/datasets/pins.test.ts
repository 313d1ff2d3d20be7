import { expect, test } from 'vitest'
import { LIMITS } from '../../../src/base/index.ts'
import { DatasetPins } from '../../../src/features/datasets/node/pins.ts'
import { DatasetStore } from '../../../src/features/datasets/node/store.ts'
import { temporaryFolder } from '../files/process/support.ts'

test('1 node: the pin of a silent submitter expires by the time that the worker ran, and not by its clock', async () => {
  const store = new DatasetStore(temporaryFolder())
  const version = store.locateNext('photos')
  store.save(version, { title: 'photos' })
  store.pin(version, 'laptop 7', 0)
  let ranMs = 0
  const host = {
    node: { rpc: { handle: () => undefined, request: () => Promise.reject(new Error('off')) } },
    clock: { wall: () => 2 * LIMITS.datasetPinMsMax },
    clockHistory: { measureAge: () => ranMs },
  }
  const pins = new DatasetPins(host as never, store)
  await pins.refresh()
  expect(store.isPinned(version)).toBe(true)
  ranMs = LIMITS.datasetPinMsMax + 1
  await pins.refresh()
  expect(store.isPinned(version)).toBe(false)
})
