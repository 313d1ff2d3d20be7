import { describe, expect, test } from 'vitest'
import { bootMs, LIMITS, type PeerId } from '../../src/base/index.ts'
import { ClockFaultDetector, type ClockSample } from '../../src/membership/index.ts'

const MINUTE_MS = 60_000

/** The time that has passed on each clock since the first reading. Wall clocks follow their boot clock unless given. */
interface Passed {
  readonly here: number
  readonly there: number
  readonly wallHere?: number
  readonly wallThere?: number
  readonly tookMs?: number
  readonly life?: number
}

const sampleOf = ({ here, there, wallHere, wallThere, tookMs = 2, life = 1 }: Passed): ClockSample => ({
  life,
  clockMs: 5_000_000 + there,
  wallMs: 1_700_000_000_000 + (wallThere ?? there),
  sentAt: bootMs(900_000 + here - tookMs),
  answeredAt: bootMs(900_000 + here),
  ownWallMs: 1_800_000_000_000 + (wallHere ?? here),
})

function checked(witnesses: readonly Passed[], isWitness = (_: PeerId) => true): ClockFaultDetector {
  const check = new ClockFaultDetector(0.01)
  const peers = witnesses.map((_, at) => `peer-${at}` as PeerId)
  for (const peer of peers) check.take(peer, sampleOf({ here: 0, there: 0 }), isWitness)
  for (const [at, passed] of witnesses.entries()) check.take(peers[at] as PeerId, sampleOf(passed), isWitness)
  return check
}

const faultWith = (...witnesses: readonly Passed[]) => checked(witnesses).faultAt(bootMs(2_000_000))

const AGREES = { here: MINUTE_MS, there: MINUTE_MS }
const SLOW = { here: 0.93 * MINUTE_MS, there: MINUTE_MS }
const FAST = { here: 1.07 * MINUTE_MS, there: MINUTE_MS }

describe('with one witness', () => {
  test.each<[string, Passed, string | undefined]>([
    [
      'both clocks are 1 % off, in opposite directions',
      { here: 0.99 * 3e5, there: 1.01 * 3e5 - 100 },
      undefined,
    ],
    ['this clock is 7 % slow', SLOW, 'behind'],
    ['this clock has omitted a night', { here: MINUTE_MS, there: 480 * MINUTE_MS }, 'behind'],
    ['the witness has omitted a night', { here: 480 * MINUTE_MS, there: MINUTE_MS }, undefined],
    ['this clock is fast, and its wall clock was corrected', { ...FAST, wallHere: MINUTE_MS }, 'ahead'],
    ['the witness is fast, and its wall clock was corrected', { ...SLOW, wallThere: SLOW.here }, undefined],
    ['the answer took nine seconds', { here: MINUTE_MS, there: MINUTE_MS - 8900, tookMs: 9000 }, undefined],
    ['the witness was restarted', { here: MINUTE_MS, there: 9e9, life: 2 }, undefined],
    ['only the wall clocks have jumped', { ...AGREES, wallHere: 9e9, wallThere: -9e9 }, undefined],
    ['the readings are a moment apart', { here: 10, there: 200 }, undefined],
  ])('%s', (_, passed, fault) => {
    expect(faultWith(passed)).toBe(fault)
  })
})

test('the majority of the witnesses decides, in whichever order they answer', () => {
  expect(faultWith(SLOW, AGREES)).toBeUndefined()
  expect(faultWith(SLOW, AGREES, AGREES)).toBeUndefined()
  expect(faultWith(AGREES, SLOW, SLOW)).toBe('behind')
  expect(faultWith(FAST, FAST)).toBe('ahead')
})

test('a peer that is no witness proves nothing', () => {
  expect(checked([SLOW], () => false).faultAt(bootMs(2_000_000))).toBeUndefined()
})

test('a finding outlasts the next readings, and ends after two days', () => {
  const check = checked([SLOW])
  const later = { here: SLOW.here + MINUTE_MS, there: SLOW.there + MINUTE_MS }
  check.take('peer-0' as PeerId, sampleOf(later), () => true)
  const foundAt = sampleOf(SLOW).answeredAt
  expect(check.faultAt(bootMs(foundAt + LIMITS.clockFaultKeptMs - 1))).toBe('behind')
  expect(check.faultAt(bootMs(foundAt + LIMITS.clockFaultKeptMs))).toBeUndefined()
})
