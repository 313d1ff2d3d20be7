import { expect, it, vi } from 'vitest'
import { CodedError, silentLogger } from '../../../../src/base/index.ts'
import { parseModelRequest, RequestCancellation } from '../../../../src/features/models/http/index.ts'
import { Router } from '../../../../src/features/models/node/router.ts'

it.each([
  [1, 'answered'],
  [2, 'models.machine_lost'],
])(
  'the connection to the only server is lost %i times before the first byte: %s',
  async (losses, outcome) => {
    const nothing = () => undefined
    const ask = vi.fn(async () => {
      if (ask.mock.calls.length <= losses) throw new CodedError('models.machine_lost', { node: 'desk' })
    })
    const candidate = { key: 'desk', node: { self: true }, offer: { name: 'big' } }
    const catalogue = {
      peers: { update: nothing },
      scan: nothing,
      began: nothing,
      ended: nothing,
      rank: () => [{ candidate, objections: [] }],
    }
    const scheduler = { now: () => 0, after: (_: number, then: () => void) => setImmediate(then) }
    const router = new Router(
      { scheduler, logger: silentLogger, nodes: () => [] } as never,
      { own: { ask }, catalogue, waitMs: () => 1000 } as never,
    )
    const question = await parseModelRequest('/v1/completions', Buffer.from('{"model":"big"}'))
    const answered = router
      .answer(question, { from: nothing, finish: () => true } as never, new RequestCancellation())
      .then(
        () => 'answered',
        ({ code, message }) => code ?? message,
      )
    expect([await answered, ask.mock.calls.length]).toEqual([outcome, 2])
  },
)
