/** Each sample is a method, a request and its answer in hex, in today's protocol. A released line changes only with the protocol number. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { declarations } from '../node/support/declarations.ts'

const SAMPLES = readFileSync(new URL('../testdata/pins/peer-requests.txt', import.meta.url), 'utf8')
  .split('\n')
  .filter(Boolean)
  .map((line) => line.split(' '))

/** The readers of these turn rows into objects or drop a field, so their result is not what was written. */
const READ_ONLY = ['absence.verdict', 'orders.compare', 'orders.fetch']

test('every request has a sample', async () => {
  const { requests } = await declarations()
  expect(requests.map(({ name }) => name).sort()).toEqual(SAMPLES.map(([name]) => name))
})

test.each(SAMPLES)('%s reads and writes the pinned bytes', async (name, ...sample) => {
  const request = (await declarations()).requests.find((one) => one.name === name) ?? expect.fail()
  for (const [at, body] of [request.input, request.output].entries()) {
    const bytes = Buffer.from(sample[at] ?? '', 'hex')
    const written = Buffer.from(body.encode(body.decode(bytes, request.name) as never))
    // The order of keys in JSON has no meaning.
    const comparable = (one: Buffer): unknown =>
      one[0] === 0x7b ? JSON.parse(one.toString()) : one.toString('hex')
    if (!READ_ONLY.includes(request.name)) expect(comparable(written)).toEqual(comparable(bytes))
  }
})
