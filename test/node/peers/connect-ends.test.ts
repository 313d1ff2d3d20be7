import { Duplex } from 'node:stream'
import { expect, test } from 'vitest'
import { KiB, LIMITS } from '../../../src/base/index.ts'
import { spliceConnections } from '../../../src/node/peers/connect-ends.ts'

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** Two joined connections. `writes` has the size of each write to the second one, which ends only while it is not stalled. */
function joined() {
  const state = { writes: [] as number[], isStalled: false, finish: (): void => undefined }
  const from = new Duplex({ read: () => undefined, write: (_chunk, _encoding, done) => done() })
  const to = new Duplex({
    read: () => undefined,
    writev: (chunks, done) => {
      state.writes.push(chunks.reduce((sum, { chunk }) => sum + chunk.length, 0))
      if (state.isStalled) state.finish = done
      else done()
    },
  })
  spliceConnections(from, to)
  const arrive = async (count: number, bytes: number): Promise<void> => {
    for (let at = 0; at < count; at += 1) from.push(Buffer.alloc(bytes))
    await turn()
    await turn()
  }
  return { state, from, to, arrive }
}

test('what arrives in one turn leaves in one write, followed by the end', async () => {
  const { state, from, to, arrive } = joined()
  await arrive(3, 10)
  expect(state.writes).toEqual([30])
  from.push(null)
  await turn()
  expect(to.writableFinished).toBe(true)
})

test.each([
  ['at its start', 0, 64 * KiB],
  ['later', 100, LIMITS.forwardWriteBytesMax],
])('a connection that stalls %s holds one batch, and then goes on', async (_, before, held) => {
  const { state, to, arrive } = joined()
  await arrive(before, 64 * KiB)
  state.isStalled = true
  await arrive(50, 64 * KiB)
  expect(to.writableLength).toBe(held)
  state.isStalled = false
  state.finish()
  await expect.poll(() => state.writes.reduce((sum, bytes) => sum + bytes)).toBe((before + 50) * 64 * KiB)
})
