import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { KiB, LIMITS } from '../../../src/base/index.ts'
import { TaskInput } from '../../../src/node/submitter/task-input.ts'
import { AttemptInput } from '../../../src/node/worker/attempt-input.ts'

const { inputPieceBytesMax: PIECE, inputWindowBytesMax: WINDOW, inputPeekBytesMax: PEEK } = LIMITS
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** Input of these sizes on its way to a worker whose command has read nothing. */
async function sending(sizes: readonly number[]) {
  const chunks = sizes.map((size, at) => Buffer.alloc(size, `chunk ${at} `))
  const state = { taken: 0, given: [] as Uint8Array[], isEnded: false }
  const input = new TaskInput(false)
  const worker = new AttemptInput((bytes) => input.read(bytes))
  worker.opened({
    give: (bytes) =>
      bytes === undefined ? Object.assign(state, { isEnded: true }) : state.given.push(bytes),
    type: () => undefined,
    resize: () => undefined,
  })
  const connect = (): void => input.begin((piece) => worker.take(piece))
  connect()
  async function* source(): AsyncGenerator<Uint8Array> {
    for (const chunk of chunks) {
      state.taken += chunk.length
      yield chunk
    }
  }
  void input.take(source())
  await turn()
  return { chunks, state, input, worker, connect }
}

const lengths = (pieces: readonly Uint8Array[]): number[] => pieces.map(({ length }) => length)
const sum = (pieces: readonly Uint8Array[]): number => pieces.reduce((all, { length }) => all + length, 0)

test('small input is sent at once, although the command has not read what came before', async () => {
  const { state } = await sending([1, 2, 3])
  expect([lengths(state.given), state.isEnded]).toEqual([[1, 2, 3], true])
})

test('behind a full piece, input is gathered, and its source waits until the command reads', async () => {
  const { state, worker } = await sending([PIECE, ...new Array(100).fill(64 * KiB)])
  expect([lengths(state.given), state.taken]).toEqual([[PIECE, PIECE], 3 * PIECE])
  worker.read(PIECE)
  await turn()
  expect([lengths(state.given), state.taken]).toEqual([[PIECE, PIECE, PIECE], 4 * PIECE])
})

test('all input arrives in order and then its end, however the command reads and the connection breaks', async () => {
  const sizes = fc.array(fc.oneof(fc.nat(100), fc.nat(2 * WINDOW), fc.constant(PIECE)), { maxLength: 6 })
  const reads = fc.array(fc.tuple(fc.integer({ min: 64 * KiB, max: WINDOW }), fc.boolean()), { minLength: 1 })
  const property = fc.property(sizes, reads, async (sent, steps) => {
    const { chunks, state, worker, connect } = await sending(sent)
    while (worker.readBytes < sum(state.given))
      for (const [bytes, reconnects] of steps) {
        if (reconnects) connect()
        worker.read(Math.min(worker.readBytes + bytes, sum(state.given)))
        await turn()
      }
    expect(Buffer.concat(state.given).equals(Buffer.concat(chunks))).toBe(true)
    expect(state.isEnded).toBe(true)
  })
  await fc.assert(property, { numRuns: 50 })
})

test('the sender hears of reads until its last peek is read', async () => {
  const { input, worker } = await sending([PEEK - 1, PEEK, PEEK])
  worker.read(2 * PEEK - 2)
  expect(input.isPeekedAt).toBe(true)
  worker.read(3 * PEEK - 1)
  expect(input.isPeekedAt).toBe(false)
})
