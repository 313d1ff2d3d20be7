import { describe, expect, it } from 'vitest'
import { PeerHealthTracker } from '../../src/authority/index.ts'
import { bootMs } from '../../src/base/index.ts'
import { A, B } from './support.ts'

const LAST = 1000
const up = (behind: number | undefined, lastIndex = LAST) => ({
  peer: A,
  isConnected: true,
  matchIndex: behind === undefined ? undefined : lastIndex - behind,
  lastIndex,
  isFar: false,
})
const down = { ...up(0), isConnected: false }

describe('since when a peer is in its present state', () => {
  it('near or far, whether it is caught up or not', () => {
    const health = new PeerHealthTracker()
    const far = { ...up(undefined), isFar: true }
    for (const at of [10, 20]) health.observe([far], bootMs(at))
    expect(health.of(A)?.farSince).toBe(10)
    health.observe([up(0)], bootMs(30))
    expect(health.of(A)?.farSince).toBeUndefined()
    health.observe([far], bootMs(40))
    expect(health.of(A)?.farSince).toBe(40)
  })

  it('counts from the first observation, and from each change after it', () => {
    const health = new PeerHealthTracker()
    health.observe([up(0)], bootMs(10))
    health.observe([up(0)], bootMs(20))
    expect(health.of(A)).toMatchObject({ isConnected: true, connectionSince: 10, caughtUpSince: 10 })
    health.observe([down], bootMs(30))
    health.observe([down], bootMs(40))
    expect(health.of(A)).toMatchObject({ isConnected: false, connectionSince: 30, caughtUpSince: undefined })
    health.observe([up(0)], bootMs(50))
    expect(health.of(A)).toMatchObject({ isConnected: true, connectionSince: 50, caughtUpSince: 50 })
  })

  it('a peer without the log, or far behind, is not caught up, and the time starts again when it is', () => {
    const health = new PeerHealthTracker()
    health.observe([up(undefined)], bootMs(10))
    expect(health.of(A)?.caughtUpSince).toBeUndefined()
    health.observe([up(257)], bootMs(20))
    expect(health.of(A)?.caughtUpSince).toBeUndefined()
    health.observe([up(0)], bootMs(30))
    expect(health.of(A)).toMatchObject({ connectionSince: 10, caughtUpSince: 30 })
    health.observe([up(256)], bootMs(40))
    expect(health.of(A)?.caughtUpSince).toBe(30)
    health.observe([up(257)], bootMs(50))
    expect(health.of(A)?.caughtUpSince).toBeUndefined()
    health.observe([up(0)], bootMs(60))
    expect(health.of(A)?.caughtUpSince).toBe(60)
  })

  it('a peer that stands still close behind the end has not caught up before it reaches the former end', () => {
    const health = new PeerHealthTracker()
    health.observe([up(100, 1000)], bootMs(10))
    health.observe([up(100, 1000)], bootMs(5000))
    expect(health.of(A)?.caughtUpSince).toBeUndefined()
    // The peer follows at a distance: at 1100 its log has reached 1000.
    health.observe([up(100, 1100)], bootMs(6000))
    expect(health.of(A)?.caughtUpSince).toBe(6000)
  })

  it('a peer that is no longer listed is forgotten', () => {
    const health = new PeerHealthTracker()
    health.observe([up(0), { ...up(0), peer: B }], bootMs(10))
    health.observe([{ ...up(0), peer: B }], bootMs(20))
    expect(health.of(A)).toBeUndefined()
    expect(health.of(B)?.connectionSince).toBe(10)
  })
})
