import { createHash } from 'node:crypto'
import { once } from 'node:events'
import type { Duplex } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { afterEach, expect, it } from 'vitest'
import { KiB, LIMITS, MiB, present } from '../../src/base/index.ts'
import { byteStreamProtocol } from '../../src/net/protocols.ts'
import { dial, SCOPE, seeds, startNode, startPair, startRaw, stopAll, type TestNode } from './support.ts'

afterEach(stopAll)

/** Both ends of a new stream from `a` to `b`. */
async function connected(a: TestNode, b: TestNode): Promise<readonly [Duplex, Duplex]> {
  const arrived = Promise.withResolvers<Duplex>()
  b.network.streams.onStream((from, stream) => {
    expect(from).toBe(a.peer)
    arrived.resolve(stream)
  })
  return [await a.network.streams.open(b.peer, AbortSignal.timeout(120_000)), await arrived.promise]
}

/** A plain iteration would also destroy the other direction at its end. */
const leftOpen = (stream: Duplex) => stream.iterator({ destroyOnReturn: false })

const sum = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex')

it('2 nodes: bytes arrive unchanged in both directions, far beyond the window', async () => {
  const { a, b } = await startPair()
  const [here, there] = await connected(a, b)
  const sent = Buffer.alloc(9 * MiB + 1, 'the quick brown fox ')
  there.pipe(there)
  here.end(sent)
  expect(sum(await buffer(here))).toBe(sum(sent))
})

it('2 nodes: many writes that wait together arrive in order, whatever their sizes', async () => {
  const { a, b } = await startPair()
  const [here, there] = await connected(a, b)
  const chunks = Array.from({ length: 200 }, (_, at) => Buffer.alloc((at * at * 7) % 100_000, `${at} `))
  there.pipe(there)
  for (const chunk of chunks) here.write(chunk)
  here.end()
  expect(sum(await buffer(here))).toBe(sum(Buffer.concat(chunks)))
})

it('2 nodes: one side ends its direction, and the other can still answer', async () => {
  const { a, b } = await startPair()
  const [here, there] = await connected(a, b)
  here.end('question')
  expect(await text(leftOpen(there))).toBe('question')
  there.end('answer')
  expect(await text(here)).toBe('answer')
})

it('2 nodes: a reset at one side is a failure at the other', async () => {
  const { a, b } = await startPair()
  const [here, there] = await connected(a, b)
  const failed = once(there, 'error')
  here.write('half a sent')
  here.destroy()
  expect(String(await failed)).toContain('reset')
})

it('2 nodes: the end of the connection resets its streams', async () => {
  const { a, b } = await startPair()
  const [here, there] = await connected(a, b)
  const failures = Promise.all([once(here, 'error'), once(there, 'error')])
  a.network.hangUp(b.peer)
  await failures
})

it('2 nodes: a reader that stops holds the writer back at the smallest window, and others go on', async () => {
  const { a, b } = await startPair()
  const [here, there] = await connected(a, b)
  let written = 0
  const chunk = Buffer.alloc(16 * KiB)
  const write = (): void => {
    here.write(chunk, (failure) => {
      if (failure) return
      written += chunk.length
      write()
    })
  }
  write()
  await expect.poll(() => written).toBe(LIMITS.streamWindowBytesMin)
  const [other, otherEnd] = await connected(a, b)
  otherEnd.pipe(otherEnd)
  other.end(Buffer.alloc(3 * MiB))
  expect((await buffer(other)).length).toBe(3 * MiB)
  expect(written).toBe(LIMITS.streamWindowBytesMin)
  there.resume()
  await expect.poll(() => written).toBeGreaterThan(MiB)
  const failed = once(here, 'error')
  there.destroy()
  await failed
})

it('2 nodes: a reader that takes a whole full window at once gets the next one', async () => {
  const { a, b } = await startPair()
  const [here, there] = await connected(a, b)
  here.end(Buffer.alloc(MiB))
  await expect.poll(() => there.readableLength).toBe(LIMITS.streamWindowBytesMin)
  expect((await buffer(leftOpen(there))).length).toBe(MiB)
  there.end()
  await buffer(here)
})

it('2 nodes: as many streams as fit into the memory for them are open at a time', async () => {
  const { a, b } = await startPair()
  b.network.streams.onStream((_, stream) => stream.resume().on('error', () => undefined))
  const open = (): Promise<Duplex> => a.network.streams.open(b.peer, AbortSignal.timeout(120_000))
  const streams = await Promise.all(Array.from({ length: LIMITS.byteStreamsMax }, open))
  await expect(open()).rejects.toMatchObject({ code: 'limit.exceeded' })
  const [first] = streams
  present(first, 'a stream').destroy()
  const another = await open()
  for (const stream of [...streams, another]) stream.on('error', () => undefined)
})

it('a node resets the stream of a peer that is not a member of the mesh', async () => {
  const [ours, strange] = seeds(2)
  const node = await startNode({ seed: present(ours, 'a seed'), roster: new Set() })
  node.network.streams.onStream(() => expect.unreachable('a stranger has a stream'))
  const host = await startRaw(present(strange, 'a seed'))
  const refused = dial(host, node).then((connection) => connection.newStream(byteStreamProtocol(SCOPE)))
  await expect(refused).rejects.toThrow()
})
