import { createCipheriv } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { Random } from '../../../../src/base/index.ts'
import { contentOf, Pair, write } from './support.ts'

const ROUNDS = 12
/** Larger than a block, so that a file can be cut in the middle. */
const LARGE_BYTES = 3_000_000

/** A way to `port` that breaks after so many bytes from there. */
async function cutAfter(port: number, bytes: number): Promise<number> {
  const server = createServer((near) => {
    const far = connect(port, '127.0.0.1')
    let left = bytes
    far.on('data', (chunk: Buffer) => {
      near.write(chunk.subarray(0, left))
      left -= chunk.length
      if (left > 0) return
      far.destroy()
      near.destroySoon()
    })
    near.on('data', (chunk) => far.write(chunk))
    for (const end of [near, far]) end.on('error', () => undefined)
    near.on('close', () => far.destroy())
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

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
