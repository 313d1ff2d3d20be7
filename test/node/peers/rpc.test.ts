import { describe, expect, it, vi } from 'vitest'
import { CodedError, encode, LIMITS, type PeerId, silentLogger } from '../../../src/base/index.ts'
import { Rpc } from '../../../src/node/peers/rpc.ts'
import { A, B, pair, raw } from '../support/rpc-pair.ts'

/** These tests need no method of the program. */

const BODY = new Uint8Array([1, 2, 3])

const never = (): Promise<Uint8Array> => new Promise(() => undefined)

describe('requests between two nodes', () => {
  it('get the answer of the method, which is told who asks', async () => {
    const { asking, serving } = pair()
    serving.handle(raw('echo'), async (body, from) => encode([from, body]))
    expect(await asking.request(B, raw('echo'), BODY, 1000)).toEqual(encode([A, BODY]))
  })

  it('of a restarted node do not get the late answers to its previous process', async () => {
    const { left, scheduler, serving } = pair()
    const startedAt = (unixMs: number) => new Rpc(left, scheduler, silentLogger, undefined, unixMs)
    const slow = Promise.withResolvers<void>()
    serving.handle(raw('echo'), (body) => slow.promise.then(() => body))
    void startedAt(1_800_000_000_000).request(B, raw('echo'), encode('old'), 1000)
    const answer = startedAt(1_800_000_002_000).request(B, raw('echo'), encode('new'), 1000)
    slow.resolve()
    expect(await answer).toEqual(encode('new'))
  })

  it('to this node itself go through the same handler', async () => {
    const { asking } = pair()
    asking.handle(raw('self'), async (_, from) => encode(from))
    expect(await asking.request(A, raw('self'), BODY, 1000)).toEqual(encode(A))
  })

  it('fail with the other side’s error, hint included', async () => {
    const { asking, serving } = pair()
    serving.handle(raw('fail'), () => Promise.reject(new CodedError('lease.unknown', { leaseId: 7 })))
    await expect(asking.request(B, raw('fail'), BODY, 1000)).rejects.toMatchObject({
      code: 'lease.unknown',
      message: 'lease 7 does not exist or has ended',
    })
  })

  it('for an unknown method are refused, and the next one is served', async () => {
    const { asking, serving } = pair()
    await expect(asking.request(B, raw('dance'), BODY, 1000)).rejects.toMatchObject({
      code: 'wire.unknown_type',
    })
    serving.handle(raw('echo'), async (body) => body)
    expect(await asking.request(B, raw('echo'), BODY, 1000)).toEqual(BODY)
  })

  it('that are idempotent go on over the next connection, and fail at once without one', async () => {
    const { left, asking, serving } = pair()
    const read = { ...raw('read'), isIdempotent: true } as const
    serving.handle(read, vi.fn(never).mockImplementationOnce(never).mockResolvedValueOnce(BODY))
    const moved = asking.request(B, read, BODY, 1000)
    left.disconnect(B)
    expect(await moved).toEqual(BODY)
    const lost = asking.request(B, read, BODY, 1000)
    left.answer = 'disconnected'
    left.disconnect(B)
    await expect(lost).rejects.toMatchObject({ code: 'net.disconnected' })
  })

  it('fail at once when the connection closes, and at their deadline when nothing comes', async () => {
    const { left, asking, serving, scheduler } = pair()
    serving.handle(raw('hang'), never)
    const lost = asking.request(B, raw('hang'), BODY, 1000)
    left.disconnect(B)
    await expect(lost).rejects.toMatchObject({ code: 'net.disconnected' })
    const late = asking.request(B, raw('hang'), BODY, 1000)
    scheduler.due[0]?.()
    await expect(late).rejects.toMatchObject({ code: 'operation.timeout' })
    expect(scheduler.due).toHaveLength(1)
  })

  it('fail at once when they cannot be sent', async () => {
    const { left, asking } = pair()
    left.answer = 'disconnected'
    await expect(asking.request(B, raw('x'), BODY, 1000)).rejects.toMatchObject({
      code: 'net.peer_unreachable',
    })
    left.answer = 'full'
    await expect(asking.request(B, raw('x'), BODY, 1000)).rejects.toMatchObject({ code: 'net.queue_full' })
  })

  it('are answered only by whom they were sent to', async () => {
    const { left, asking, serving } = pair()
    serving.handle(raw('hang'), never)
    const settled = vi.fn()
    asking.request(B, raw('hang'), BODY, 1000).then(settled, settled)
    left.receive('peer-c' as PeerId, encode({ kind: 'response', id: 1, body: BODY }))
    await Promise.resolve()
    expect(settled).not.toHaveBeenCalled()
    left.receive(B, encode({ kind: 'response', id: 1, body: BODY }))
    await expect.poll(() => settled).toHaveBeenCalledWith(BODY)
  })

  it('beyond what one peer may have served at a time are refused', async () => {
    const { asking, serving } = pair()
    serving.handle(raw('hang'), never)
    for (let count = 0; count < LIMITS.rpcServingPerPeerMax; count++)
      void asking.request(B, raw('hang'), BODY, 1000)
    await expect(asking.request(B, raw('hang'), BODY, 1000)).rejects.toMatchObject({
      code: 'net.queue_full',
    })
  })

  it('garbage is refused by code, for the transport to count', () => {
    const { right } = pair()
    const line = right as unknown as { handler: (from: PeerId, message: Uint8Array) => void }
    for (const bytes of [new Uint8Array([0xff]), encode({ kind: 'dance' }), encode('text')]) {
      expect(() => line.handler(A, bytes)).toThrow(CodedError)
    }
  })

  it('an answer that is too large for the wire becomes an error', async () => {
    const { right, asking, serving } = pair()
    const send = right.send.bind(right)
    right.send = (peer, protocol, message) => {
      if (message.length > 1000)
        throw new CodedError('net.frame_too_large', { got: message.length, max: 1000 })
      return send(peer, protocol, message)
    }
    serving.handle(raw('big'), async () => new Uint8Array(5000))
    await expect(asking.request(B, raw('big'), BODY, 1000)).rejects.toMatchObject({
      code: 'net.frame_too_large',
    })
  })
})

it('an error names the machine and not its peer id', async () => {
  const { left, asking, serving } = pair()
  asking.nameOf = () => 'attic'
  serving.handle(raw('hang'), never)
  const lost = asking.request(B, raw('hang'), BODY, 1000)
  left.disconnect(B)
  await expect(lost).rejects.toThrow('attic')
})
