import { expect, test } from 'vitest'
import { bootMs, LIMITS, MiB } from '../../../src/base/index.ts'
import { SendWindow } from '../../../src/node/worker/send-window.ts'

/**
 * Sends for a minute over a line with this round trip and speed to a reader with a speed of its own, and keeps the window full.
 * @returns the sizes of the window at the end, and what was delivered in a second.
 */
function send({
  roundTripMs,
  lineBytesPerMs,
  readerBytesPerMs = lineBytesPerMs,
  lossEvery = Number.POSITIVE_INFINITY,
}: Readonly<Record<string, number>>) {
  let now = 0
  const window = new SendWindow({ now: () => bootMs(now) })
  const speed = Math.min(lineBytesPerMs ?? 0, readerBytesPerMs ?? 0)
  const underWay: { readonly total: number; readonly at: number }[] = []
  let [sent, acknowledged, lineFreeAt] = [0, 0, 0]
  for (; now < 60_000; now += 1) {
    for (let next = underWay[0]; next !== undefined && next.at <= now; next = underWay[0]) {
      acknowledged = next.total
      window.received(acknowledged)
      underWay.shift()
    }
    while (sent - acknowledged + 32_768 <= window.bytes) {
      sent += 32_768
      lineFreeAt = Math.max(lineFreeAt, now) + 32_768 / speed
      // A piece that is lost repeatedly holds back the acknowledgements of all later ones.
      const trips = (sent / 32_768) % lossEvery === 0 ? 4 : 1
      underWay.push({ total: sent, at: lineFreeAt + trips * (roundTripMs ?? 0) })
      window.sent(sent)
    }
  }
  return { window: window.bytes, perSecond: acknowledged / 60 }
}

test('a long line with a fast reader gets a larger window, and is used almost fully', () => {
  const far = send({ roundTripMs: 150, lineBytesPerMs: 20_000 })
  expect(far.window).toBeGreaterThan(3 * MiB)
  expect(far.window).toBeLessThanOrEqual(LIMITS.outputWindowBytesMax)
  expect(far.perSecond).toBeGreaterThan(18_000_000)
})

test('a fast reader nearby gets room for several full pieces', () => {
  const near = send({ roundTripMs: 1, lineBytesPerMs: 100_000 })
  expect(near.window).toBeGreaterThan(4 * LIMITS.execPieceBytesMax)
})

test('a slow reader gets no more than the least, however long the line is', () => {
  const slow = send({ roundTripMs: 150, lineBytesPerMs: 20_000, readerBytesPerMs: 300 })
  expect(slow.window).toBe(LIMITS.outputWindowBytesMin)
})

test('a long line that loses packets is used almost fully, too', () => {
  const lossy = send({ roundTripMs: 80, lineBytesPerMs: 20_000, lossEvery: 200 })
  expect(lossy.perSecond).toBeGreaterThan(18_000_000)
})
