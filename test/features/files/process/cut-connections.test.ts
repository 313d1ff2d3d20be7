import { createCipheriv } from 'node:crypto'
import { expect, test } from 'vitest'
import { Random } from '../../../../src/base/index.ts'
import { cutAfter } from './cut-after.ts'
import { contentOf, Pair, write } from './support.ts'

const ROUNDS = 12
/** Larger than a block, so that a file can be cut in the middle. */
const LARGE_BYTES = 3_000_000

test('a transfer that is cut at any byte, twice, and then continued gives the same files', async () => {
  const random = new Random(20)
  const stream = createCipheriv('aes-128-ctr', Buffer.alloc(16, 1), Buffer.alloc(16))
  for (let round = 0; round < ROUNDS; round++) {
    const pair = new Pair()
    write(pair.folder, {
      'a/large': stream.update(Buffer.alloc(LARGE_BYTES)),
      b: stream.update(Buffer.alloc(5000)),
      c: '',
    })
    const from = await pair.offer()
    const broken = { code: expect.stringMatching(/^net\.files_/) }
    const first = await cutAfter(from.port, random.integer(1, LARGE_BYTES))
    await expect(pair.fill({ ...from, port: first })).rejects.toMatchObject(broken)
    // Less travels now, so this one may arrive before its end.
    const second = await cutAfter(from.port, random.integer(1, LARGE_BYTES))
    await pair
      .fill({ ...from, port: second })
      .catch((thrown: unknown) => expect(thrown).toMatchObject(broken))
    const { folder } = await pair.fill(from)
    expect(contentOf(folder)).toEqual(contentOf(pair.folder))
    await pair.source.stopServing(from.id)
  }
})
