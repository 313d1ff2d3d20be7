import { describe, expect, it } from 'vitest'
import type { ClientRequest } from '../../../src/authority/index.ts'
import { CodedError, decodeUnchecked, LIMITS } from '../../../src/base/index.ts'
import { AuthorityRequestBatcher } from '../../../src/node/authority/authority-forwarding.ts'
import { type AuthorityReply, PROPOSE_COMMANDS_RPC } from '../../../src/node/authority/authority-protocol.ts'
import { SystemScheduler } from '../../../src/node/transport/ports.ts'
import { A, B, pair } from '../support/rpc-pair.ts'
import { VirtualTime } from '../support/virtual-time.ts'

/** A request that the leader of this test recognises by its session, with this many bytes in it. */
const request = (tag: number, bytes = 1): ClientRequest => ({
  request: { session: tag, sequence: 1, answeredBelow: 1 },
  command: { type: 'mail.deliver', receiver: '1', priority: 1, content: new Uint8Array(bytes), rowsMax: 1 },
})

function tagOf(bytes: Uint8Array): number {
  const [[session]] = decodeUnchecked(bytes, 'a request') as [[number]]
  return session
}
const answer = (id: number): AuthorityReply => ({ type: 'answer', answer: { ok: true, id } })

/** A leader that answers each request by its first byte, and the batches that it received. */
function leader(answerOf: (tag: number) => AuthorityReply = answer) {
  const { asking, serving, left } = pair()
  const batches: number[][] = []
  serving.handle(PROPOSE_COMMANDS_RPC, (batch) => {
    const tags = batch.map(tagOf)
    batches.push(tags)
    return tags.map(answerOf)
  })
  return {
    forwarding: new AuthorityRequestBatcher(asking, new SystemScheduler(), A),
    batches,
    left,
    asking,
    serving,
  }
}

describe('batched forwarding', () => {
  it('requests of one turn travel in one message, and each gets its own answer', async () => {
    const { forwarding, batches } = leader()
    const replies = await Promise.all([1, 2, 3].map((tag) => forwarding.ask(B, request(tag), 1000)))
    expect(batches).toEqual([[1, 2, 3]])
    expect(replies).toEqual([answer(1), answer(2), answer(3)])
  })

  it('a request of a later turn waits for nobody', async () => {
    const { forwarding, batches } = leader()
    await forwarding.ask(B, request(1), 1000)
    await forwarding.ask(B, request(2), 1000)
    expect(batches).toEqual([[1], [2]])
  })

  it('requests that come with separate messages, but before anything else happens, travel together', async () => {
    const { forwarding, batches } = leader()
    const first = forwarding.ask(B, request(1), 1000)
    await Promise.resolve()
    await Promise.all([first, forwarding.ask(B, request(2), 1000)])
    expect(batches).toEqual([[1, 2]])
  })

  it('one that is refused spoils no other', async () => {
    const refusal: AuthorityReply = { type: 'error', code: 'authority.overloaded', message: 'm', hint: 'h' }
    const { forwarding } = leader((tag) => (tag === 2 ? refusal : answer(tag)))
    const settled = await Promise.allSettled([1, 2, 3].map((tag) => forwarding.ask(B, request(tag), 1000)))
    expect(settled.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled'])
    expect(settled[1]).toMatchObject({ reason: { code: 'authority.overloaded' } })
  })

  it('more than one message may hold is split, in order', async () => {
    const { forwarding, batches } = leader()
    const count = LIMITS.forwardBatchMax + 3
    const replies = await Promise.all(
      Array.from({ length: count }, (_, at) => forwarding.ask(B, request(1 + (at % 250)), 1000)),
    )
    expect(batches.map((tags) => tags.length)).toEqual([LIMITS.forwardBatchMax, 3])
    expect(replies).toHaveLength(count)
  })

  it('large requests are split by their bytes; one beyond the limit goes alone', async () => {
    const { forwarding, batches } = leader()
    const max = LIMITS.forwardBatchBytesMax
    const half = max / 2 - 200
    const sizes = [half, half, 400, max + 1, 1]
    await Promise.all(sizes.map((bytes, at) => forwarding.ask(B, request(at + 1, bytes), 1000)))
    expect(batches).toEqual([[1, 2], [3], [4], [5]])
  })

  it('when the message is lost, all that was in it fails', async () => {
    const { forwarding, left } = leader()
    left.answer = 'disconnected'
    const settled = await Promise.allSettled([1, 2].map((tag) => forwarding.ask(B, request(tag), 1000)))
    for (const one of settled) expect(one).toMatchObject({ reason: { code: 'net.peer_unreachable' } })
  })

  it('in a crowd a batch gathers until it is as large as the one on its way, or that one is answered', async () => {
    const { asking, serving } = pair()
    const batches: { readonly count: number; readonly answer: () => void }[] = []
    serving.handle(PROPOSE_COMMANDS_RPC, async ({ length: count }) => {
      await new Promise<void>((resolve) => batches.push({ count, answer: resolve }))
      return Array.from({ length: count }, () => answer(1))
    })
    const time = new VirtualTime()
    const forwarding = new AuthorityRequestBatcher(asking, time, A)
    const ask = async (count: number): Promise<void> => {
      for (let at = 1; at <= count; at += 1) void forwarding.ask(B, request(at), 1000)
      await time.run(0)
    }
    await ask(20)
    await ask(19)
    expect(batches.map(({ count }) => count)).toEqual([20])
    await ask(1)
    expect(batches.map(({ count }) => count)).toEqual([20, 20])
    await ask(3)
    batches[0]?.answer()
    batches[1]?.answer()
    const counts = async (): Promise<number[]> => {
      await time.run(0)
      return batches.map(({ count }) => count)
    }
    await expect.poll(counts).toEqual([20, 20, 3])
    await ask(20)
    await ask(2)
    await time.run(7)
    expect(batches).toHaveLength(4)
    await time.run(1)
    expect(batches.map(({ count }) => count)).toEqual([20, 20, 3, 20, 2])
  })

  it('a leader asks itself without a message, and others with one', async () => {
    const { asking, batches } = leader()
    const here = async ({ request: id }: ClientRequest): Promise<AuthorityReply> =>
      id?.session === 2
        ? { type: 'error', code: 'authority.overloaded', message: 'm', hint: 'h' }
        : answer(100 + (id?.session ?? 0))
    const forwarding = new AuthorityRequestBatcher(asking, new SystemScheduler(), A, here)
    const settled = await Promise.allSettled([1, 2].map((tag) => forwarding.ask(A, request(tag), 1000)))
    expect(settled).toMatchObject([{ value: answer(101) }, { reason: { code: 'authority.overloaded' } }])
    expect(batches).toEqual([])
    expect(await forwarding.ask(B, request(3), 1000)).toEqual(answer(3))
    expect(batches).toEqual([[3]])
  })

  it('at the leader itself a crowd waits until what is before it was committed, and goes before that is answered, half of it at most', async () => {
    const { asking } = pair()
    const time = new VirtualTime()
    const answers: (() => void)[] = []
    const here = (): Promise<AuthorityReply> =>
      new Promise((resolve) => answers.push(() => resolve(answer(1))))
    const forwarding = new AuthorityRequestBatcher(asking, time, A, here)
    const ask = async (count: number): Promise<void> => {
      for (let at = 1; at <= count; at += 1) void forwarding.ask(A, request(at), 1000)
      await time.run(0)
    }
    await ask(20)
    await ask(30)
    expect(answers).toHaveLength(20)
    forwarding.committed()
    expect(answers).toHaveLength(45)
    forwarding.committed()
    expect(answers).toHaveLength(50)
    await ask(10)
    expect(answers).toHaveLength(50)
    await time.run(8)
    expect(answers).toHaveLength(60)
  })

  it('a leader that answers too few is told from one that refuses', async () => {
    const { asking, serving } = pair()
    serving.handle(PROPOSE_COMMANDS_RPC, () => [answer(1)])
    const forwarding = new AuthorityRequestBatcher(asking, new SystemScheduler(), A)
    const settled = await Promise.allSettled([1, 2].map((tag) => forwarding.ask(B, request(tag), 1000)))
    expect(settled[0]).toMatchObject({ value: answer(1) })
    expect(settled[1]).toMatchObject({ reason: expect.any(CodedError) })
    expect(settled[1]).toMatchObject({ reason: { code: 'wire.malformed' } })
  })
})
