import { duplexPair } from 'node:stream'
import { expect, it } from 'vitest'
import { collectGarbage, encode, MiB } from '../../../../src/base/index.ts'
import type { RequestCancellation } from '../../../../src/features/models/http/index.ts'
import { ModelRequestStream } from '../../../../src/features/models/node/call-stream.ts'
import { PeerModelRequestHandler } from '../../../../src/features/models/node/peer-request-handler.ts'

it('a stream that is kept for the next request does not keep the last body in memory', async () => {
  const context = {
    scheduler: { every: () => () => undefined },
    transport: {},
    adminState: () => ({}),
    config: { remote: { remoteExecute: true } },
  }
  let received: WeakRef<Buffer> | undefined
  const ask = async (
    _from: unknown,
    { body }: { body: Buffer },
    _sink: unknown,
    cancel: RequestCancellation,
  ) => {
    received = new WeakRef(body)
    // The client of a server also holds the body in this function.
    cancel.during(() => body.length)
  }
  const [near, far] = duplexPair()
  new PeerModelRequestHandler(context as never, { ask } as never).serve('laptop' as never, far)
  const calls = new ModelRequestStream(near)
  const ended = new Promise((resolve) => {
    calls.onFrame = resolve
  })
  void calls.send('call', encode({ server: 'a', name: 'a', path: '/inference', bytes: 3 * MiB }))
  await calls.upload(Buffer.alloc(3 * MiB))
  expect(await ended).toBe('end')
  await expect
    .poll(() => {
      collectGarbage({ type: 'major', execution: 'sync' })
      return received?.deref()?.length
    })
    .toBeUndefined()
  expect(far.destroyed).toBe(false)
})
