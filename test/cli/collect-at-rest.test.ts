import { describe, expect, it } from 'vitest'
import { createIdleGcPoller } from '../../src/cli/collect-at-rest.ts'

const MIB = 1024 ** 2

function world() {
  const state = { busy: 0, rss: 180 * MIB, collections: 0 }
  const poll = createIdleGcPoller({
    busyPart: () => state.busy,
    rssBytes: () => state.rss,
    collect: () => {
      state.collections += 1
      state.rss = 120 * MIB
    },
  })
  return { state, poll }
}

describe('memory at rest', () => {
  it('is given back at the first look without work, and not while there is some', () => {
    const { state, poll } = world()
    state.busy = 0.5
    poll()
    expect(state.collections).toBe(0)
    state.busy = 0.02
    poll()
    expect(state.collections).toBe(1)
  })

  it('is let be until there is more again', () => {
    const { state, poll } = world()
    const sample9 = (): void => {
      for (let count = 0; count < 9; count += 1) poll()
    }
    poll()
    state.rss += 4 * MIB
    sample9()
    expect(state.collections).toBe(1)
    state.rss += 4 * MIB
    sample9()
    expect(state.collections).toBe(2)
  })

  it('is not collected all the time, however soon there is more', () => {
    const { state, poll } = world()
    for (let count = 0; count < 90; count += 1) {
      state.rss += 20 * MIB
      poll()
    }
    expect(state.collections).toBe(10)
  })

  it('that does not get smaller is not collected again and again', () => {
    const state = { rss: 200 * MIB, collections: 0 }
    const collect = (): void => {
      state.collections += 1
    }
    const poll = createIdleGcPoller({ busyPart: () => 0, rssBytes: () => state.rss, collect })
    for (let count = 0; count < 10; count += 1) poll()
    expect(state.collections).toBe(1)
  })
})
