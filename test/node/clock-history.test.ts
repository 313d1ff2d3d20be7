import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { bootMs, DAY_MS, LIMITS, MINUTE_MS, silentLogger, unixMs } from '../../src/base/index.ts'
import { ClockHistory } from '../../src/node/data-dir/clock-history.ts'
import type { Scheduler } from '../../src/node/transport/ports.ts'

const HOUR_MS = 60 * MINUTE_MS
const YEAR_MS = 365 * DAY_MS

class Machine {
  trueMs = Date.UTC(2027, 0)
  errorMs = 0
  private upMs = 0
  private saved: Uint8Array | undefined
  private poll = (): void => undefined
  stop = (): void => undefined
  history = this.boot()

  get wall(): number {
    return this.trueMs + this.errorMs
  }

  /** Without `stop` before it, this is a power cut. */
  boot(): ClockHistory {
    this.upMs = 0
    this.history = new ClockHistory({
      clock: { now: () => bootMs(this.upMs), wall: () => unixMs(this.wall) },
      meta: {
        get: () => this.saved,
        put: async (_, value) => {
          this.saved = value
        },
      },
      logger: silentLogger,
    })
    const every: Scheduler['every'] = (_, poll) => {
      this.poll = poll
      return () => undefined
    }
    this.stop = this.history.start({ every } as Scheduler)
    return this.history
  }

  run(ms: number, stepMs: number = LIMITS.clockPollMs): void {
    for (let left = ms; left > 0; left -= stepMs) {
      this.trueMs += stepMs
      this.upMs += stepMs
      this.poll()
    }
  }
}

it.each([60 * DAY_MS, 20 * YEAR_MS, -8 * YEAR_MS])(
  'a clock that is %d ms off for three starts changes no age',
  (errorMs) => {
    const machine = new Machine()
    const before = machine.wall
    machine.run(DAY_MS)
    machine.errorMs = errorMs
    const during = machine.wall
    for (let start = 0; start < 3; start++) {
      machine.stop()
      machine.boot()
      machine.run(DAY_MS)
    }
    expect([before, during].map(machine.history.measureAge)).toEqual([4 * DAY_MS, 3 * DAY_MS])
    machine.errorMs = 0
    expect([before, during].map(machine.history.measureAge)).toEqual([4 * DAY_MS, 3 * DAY_MS])
  },
)

it('data ages on a machine that boots in 1970 each morning and loses its power each evening', () => {
  const machine = new Machine()
  const stamp = machine.wall
  for (let day = 0; day < 70; day++) {
    machine.run(12 * HOUR_MS)
    machine.trueMs += 12 * HOUR_MS
    machine.errorMs = -machine.trueMs
    machine.boot()
    machine.errorMs = 0
  }
  expect(machine.history.measureAge(stamp)).toBeGreaterThan(LIMITS.resultsKeptMs)
})

it('data of an older version ages from the first start of this one', () => {
  const machine = new Machine()
  machine.run(DAY_MS)
  expect(machine.history.measureAge(machine.wall - YEAR_MS)).toBe(DAY_MS)
})

it('a suspend counts, but not for the years that a wrong hardware clock reports', () => {
  const machine = new Machine()
  const stamp = machine.wall
  for (const ms of [8 * HOUR_MS, 50 * YEAR_MS]) machine.run(ms, ms)
  expect(machine.history.measureAge(stamp)).toBe(8 * HOUR_MS + LIMITS.countedSleepMsMax)
})

it('whatever the clock shows and whenever the power fails, nothing counts as older than it is', async () => {
  const step = fc.record({
    errorMs: fc.constantFrom(0, HOUR_MS, -HOUR_MS, DAY_MS, 60 * DAY_MS, -8 * YEAR_MS),
    isCut: fc.boolean(),
    minutes: fc.integer({ min: 1, max: 200 }),
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 20 }), (steps) => {
      const machine = new Machine()
      const made: { stamp: number; trueMs: number }[] = []
      for (const { errorMs, isCut, minutes } of steps) {
        machine.errorMs = errorMs
        if (isCut) machine.boot()
        for (const ms of [0, minutes * MINUTE_MS]) {
          machine.run(ms)
          made.push({ stamp: machine.wall, trueMs: machine.trueMs })
        }
        for (const { stamp, trueMs } of made)
          expect(machine.history.measureAge(stamp)).toBeLessThanOrEqual(machine.trueMs - trueMs)
      }
    }),
  )
})
