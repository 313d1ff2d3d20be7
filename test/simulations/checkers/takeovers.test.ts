/** Histories with a takeover, in which several logs live at the same time. */
import { describe, expect, test } from 'vitest'
import { logIndex, type PeerId } from '../../../src/base/index.ts'
import {
  ada,
  base,
  bob,
  cyd,
  entry,
  hard,
  key,
  lease,
  type Told,
  TTL_MS,
  threeVoters,
  voters,
} from './told.ts'

const AT = 1_000_000

interface Takeover {
  readonly at?: number
  readonly expelled?: readonly PeerId[]
  readonly silent?: readonly PeerId[]
  readonly waitMs?: number
}

/** Cyd begins a new log. */
function cydTakesOver(told: Told, { at = AT, expelled = [], silent = [], waitMs = 0 }: Takeover = {}): Told {
  const leases = [{ leaseId: lease(2), key: key(), holder: ada, ttlMs: TTL_MS, isRevoked: false }]
  const snapshot = { node: cyd, hardState: hard(at, undefined, at), base: base(at, at, voters([cyd])) }
  return told
    .tell(
      { type: 'took-over', node: cyd, index: logIndex(at), expelled, leases },
      { type: 'snapshot-installing', ...snapshot },
      { type: 'snapshot-installed', ...snapshot },
    )
    .elects(cyd, at + 1, [cyd])
    .tell({ type: 'takeover-waived', node: cyd, silent, waitMs })
    .writes(cyd, [entry(at + 1, at + 1)])
    .commits(cyd, at + 1)
    .applies(cyd, entry(at + 1, at + 1))
}

const adaLeads = (): Told =>
  threeVoters()
    .elects(ada, 2, [ada, bob])
    .writes(ada, [entry(2, 2)])
    .writes(bob, [entry(2, 2)])
    .commits(ada, 2)
    .applies(ada, entry(2, 2))

test('3 voters: the old log and the new one go on side by side', () => {
  const told = cydTakesOver(adaLeads())
    .writes(ada, [entry(3, 2)])
    .writes(bob, [entry(3, 2)])
    .commits(ada, 3)
    .applies(ada, entry(3, 2))
    .writes(cyd, [entry(AT + 2, AT + 1)])
    .commits(cyd, AT + 2)
    .applies(cyd, entry(AT + 2, AT + 1))
  expect(told.judged()).toEqual([])
})

describe('each log is judged by itself', () => {
  test('3 voters: an entry of the old log that only its leader has is not committed', () => {
    const told = cydTakesOver(adaLeads())
      .writes(ada, [entry(3, 2)])
      .commits(ada, 3)
    expect(told.judged()).toEqual([
      'acknowledged-durable: treats entry 3 as committed; it is durable on ada only',
    ])
  })

  test('3 voters: an entry of the new log is applied before it is committed', () => {
    const told = cydTakesOver(adaLeads()).writes(cyd, [entry(AT + 2, AT + 1)])
    expect(told.applies(cyd, entry(AT + 2, AT + 1)).judged()).toEqual([
      `state-machine-safety: applies entry ${AT + 2}, which is not committed`,
    ])
  })
})

describe('the later log wins', () => {
  test('3 voters: a node goes back to the old log', () => {
    const snapshot = { node: cyd, hardState: hard(AT + 1), base: base(2, 2, voters([ada, bob, cyd])) }
    const told = cydTakesOver(adaLeads()).tell(
      { type: 'snapshot-installing', ...snapshot },
      { type: 'snapshot-installed', ...snapshot },
    )
    expect(told.judged()).toContain(`state-machine-safety: goes back from ${AT + 1} to a snapshot at 2`)
  })

  test('3 voters: a node with the old log leads in a term of the new one', () => {
    const told = cydTakesOver(adaLeads()).elects(ada, AT + 2, [ada, bob])
    expect(told.judged()).toEqual([
      `leader-completeness: leads term ${AT + 2} without entry ${AT + 1} of term ${AT + 1}, which is committed (it has none)`,
    ])
  })
})

describe('tokens and owners', () => {
  test('a leader that does not wait for leases that it lacks is found', () => {
    expect(cydTakesOver(adaLeads(), { waitMs: TTL_MS }).judged()).toEqual([
      `takeover-wait: leads after its takeover without waiting for ${TTL_MS} ms`,
    ])
  })

  test('a takeover that begins below a token is found', () => {
    const told = adaLeads().granted(9, bob, key('other'))
    expect(cydTakesOver(told, { at: 8 }).judged()).toContain(
      'fencing: takes over at 8, after token 9 was granted',
    )
  })

  test.each([
    ['could be reached', {}, ['single-owner: x1 for k still runs when lease 2 has expired']],
    ['could not be reached', { silent: [ada] }, []],
    ['was expelled', { expelled: [ada] }, []],
  ])('the lease of a machine that %s ends while it executes', (_, takeover, found) => {
    const told = cydTakesOver(adaLeads().grants(2, ada).runs(ada, 'x1', 2), takeover).after(2 * TTL_MS)
    const ended = { index: logIndex(AT + 2), key: key(), leaseId: lease(2), how: 'expired' } as const
    expect(told.tell({ type: 'lease-ended', node: cyd, ...ended }).judged()).toEqual(found)
  })
})

test.each([
  [
    'before',
    [
      'no-early-expiry: lease 2 expired 500.000 ms (clock of ada) after it was granted or renewed; its span is 990.000 ms',
    ],
  ],
  ['after', []],
])(
  '3 voters: a grant that the old log applies %s a takeover, and an early expiry in the new log',
  (when, found) => {
    const told = adaLeads().at(0)
    if (when === 'after') cydTakesOver(told, { expelled: [bob] })
    told.at(600).granted(2, ada)
    if (when === 'before') cydTakesOver(told, { expelled: [bob] })
    told.at(1100).tell({
      type: 'lease-ended',
      node: cyd,
      index: logIndex(AT + 2),
      key: key(),
      leaseId: lease(2),
      how: 'expired',
    })
    expect(
      told.judged({ historiesComplete: false }).filter((one) => one.startsWith('no-early-expiry')),
    ).toEqual(found)
  },
)

describe('a renewal that is answered without an entry of its own', () => {
  const SENT_MS = 900
  const tooEarly = (passedMs: number, since: string) =>
    `no-early-expiry: lease 2 expired ${passedMs}.000 ms (clock of ada) after ${since}; its span is 990.000 ms`

  /** A takeover applies the uncommitted entries of its copy, and its leader answers their repetitions from the session table. */
  function adaRenews(order: readonly ('takeover' | 'answer' | 'expiry')[], index: number, expiryMs: number) {
    const told = adaLeads().at(0).granted(2, ada).at(SENT_MS)
    const op = told.asks(ada, { kind: 'renew', key: key(), leaseId: lease(2) })
    const ended = { index: logIndex(index), key: key(), leaseId: lease(2), how: 'expired' } as const
    for (const step of order) {
      if (step === 'takeover') cydTakesOver(told, { expelled: [bob] })
      else if (step === 'answer') told.answers(ada, op, { ok: true })
      else told.at(expiryMs).tell({ type: 'lease-ended', node: index > AT ? cyd : bob, ...ended })
    }
    return told.judged({ historiesComplete: false })
  }

  test.each([
    ['after', ['takeover', 'answer', 'expiry']],
    ['before', ['takeover', 'expiry', 'answer']],
  ] as const)(
    '3 voters: an answer after a takeover does not bind the old log, in which the lease expires %s it',
    (_, order) => {
      expect(adaRenews(order, 3, 1100)).toEqual([])
    },
  )

  test('3 voters: the old log is still bound by its grant, and by an answer before the takeover', () => {
    expect(adaRenews(['takeover', 'answer', 'expiry'], 3, 980)).toEqual([
      tooEarly(980, 'it was granted or renewed'),
    ])
    expect(adaRenews(['answer', 'takeover', 'expiry'], 3, 1100)).toEqual([
      tooEarly(200, 'it was granted or renewed'),
    ])
  })

  test.each([
    [['answer', 'takeover', 'expiry'], 'it was granted or renewed'],
    [['takeover', 'answer', 'expiry'], 'it was granted or renewed'],
    [['takeover', 'expiry', 'answer'], 'its holder sent a request that succeeded'],
  ] as const)('3 voters: the new log is bound by every answer, in the order %j', (order, since) => {
    expect(adaRenews(order, AT + 2, 1100)).toEqual([tooEarly(200, since)])
    expect(adaRenews(order, AT + 2, SENT_MS + TTL_MS)).toEqual([])
  })
})
