import type { Stream } from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { expect, onTestFinished, test, vi } from 'vitest'
import { KiB, MiB } from '../../src/base/index.ts'
import { createYamuxMuxer } from '../../src/net/muxer.ts'

const TYPE_WINDOW_UPDATE = 1

/** The package's own muxer sends `count` frames to ours. @returns the number of window updates that ours has sent. */
async function updatesFor(count: number, frameBytes: number): Promise<number> {
  const [outbound, inbound] = multiaddrConnectionPair()
  const sent = vi.spyOn(inbound, 'send')
  const sender = yamux()().createStreamMuxer(outbound)
  const receiver = createYamuxMuxer().createStreamMuxer(inbound)
  onTestFinished(() => {
    for (const one of [sender, receiver]) one.abort(new Error('the test has ended'))
  })
  const arrived = Promise.withResolvers<void>()
  let left = count * frameBytes
  receiver.addEventListener('stream', ({ detail }: CustomEvent<Stream>) =>
    detail.addEventListener('message', ({ data }) => {
      left -= data.byteLength
      if (left === 0) arrived.resolve()
    }),
  )
  const stream = await sender.createStream()
  for (let frame = 0; frame < count; frame += 1) stream.send(new Uint8Array(frameBytes))
  await arrived.promise
  return sent.mock.calls.filter(([data]) => data.subarray()[1] === TYPE_WINDOW_UPDATE).length
}

test('small frames that use less than half of the window get no update', async () => {
  expect(await updatesFor(100, KiB)).toBe(0)
})

test('a sender never runs dry, and the window grows, so that few updates are needed', async () => {
  expect(await updatesFor(128, MiB / 16)).toBeLessThan(8)
})
