import { expect, test } from 'vitest'
import { Load } from '../../../bootstrap/bench/load.ts'
import type { LockService } from '../../../bootstrap/bench/lock-service.ts'

/** Grants at once. Each request continues after a turn of the event loop, like one over a network. */
class FakeService implements LockService {
  readonly held = new Set<string>()
  grants = 0
  mostHeld = 0
  connect: () => void = () => undefined
  lose: () => void = () => undefined

  async acquire(key: string): Promise<() => Promise<void>> {
    await turn()
    if (this.held.has(key)) throw new TypeError(`${key} is held`)
    this.held.add(key)
    this.grants += 1
    this.mostHeld = Math.max(this.mostHeld, this.held.size)
    return async () => {
      await turn()
      this.held.delete(key)
    }
  }

  connected(): Promise<void> {
    return new Promise((resolve) => {
      this.connect = resolve
    })
  }

  connectionLost(): Promise<void> {
    return new Promise((resolve) => {
      this.lose = resolve
    })
  }

  close(): Promise<void> {
    return Promise.resolve()
  }
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

test('8 clients: a count of grants is reached, every right is released, and no client holds two', async () => {
  const service = new FakeService()
  await new Load(service).grant(8, 100)
  expect(service.grants).toBeGreaterThanOrEqual(100)
  expect(service.grants).toBeLessThan(100 + 8)
  expect(service.mostHeld).toBe(8)
  expect(service.held.size).toBe(0)
})

test('only grants within the measured time count, and the clients have stopped at its end', async () => {
  const service = new FakeService()
  const until = async (grants: number): Promise<void> => {
    while (service.grants < grants) await turn()
  }
  const measured = await new Load(service, until).measure(2, 10, 30)
  expect(measured.grantsPerSecond).toBeGreaterThan(0)
  expect(measured.p50Ms).toBeLessThanOrEqual(measured.p99Ms)
  expect(measured.p99Ms).toBeLessThanOrEqual(measured.maxMs)
  const { grants } = service
  await turn()
  await turn()
  expect([service.grants, service.held.size]).toEqual([grants, 0])
})

test('a measurement without a grant fails', async () => {
  const load = new Load(new FakeService(), () => Promise.resolve())
  await expect(load.measure(1, 1, 1)).rejects.toThrow(/no grant within 11 ms/)
})

test('the warm-up before a kill lasts until every server is connected and a grant has followed', async () => {
  const service = new FakeService()
  const load = new Load(service)
  let grantsWhenWarm: number | undefined
  const warm = load.warmUp(1).then(() => {
    grantsWhenWarm = service.grants
  })
  while (service.grants < 10) await turn()
  expect(grantsWhenWarm).toBeUndefined()
  const { grants } = service
  service.connect()
  await warm
  expect(grantsWhenWarm).toBeGreaterThan(grants)
  await load.stop()
})

test('a grant before the connection to the dead server closed does not count as recovery', async () => {
  const service = new FakeService()
  const load = new Load(service)
  load.start(1)
  load.watch(0)
  let isRecovered = false
  const recovered = load.recovered().then((recovery) => {
    isRecovered = true
    return recovery
  })
  while (service.grants < 10) await turn()
  expect(isRecovered).toBe(false)
  service.lose()
  const { lostAtMs, grantedAtMs } = await recovered
  expect(grantedAtMs).toBeGreaterThanOrEqual(lostAtMs)
  await load.stop()
})

test('without a watched server there is no recovery', async () => {
  await expect(new Load(new FakeService()).recovered()).rejects.toThrow(/no server is being watched/)
})
