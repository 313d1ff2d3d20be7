import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  decodeClientRequest,
  encodeClientRequest,
  encodeProposal,
} from '../../src/authority/command-codec.ts'
import type { ClientCommand, Proposal } from '../../src/authority/commands.ts'
import { AuthorityStateMachine } from '../../src/authority/index.ts'
import { CodedError, encode, type LeaseId, logIndex, term, unixMs } from '../../src/base/index.ts'
import { LegacyReplica } from './legacy-support.ts'
import { A, codeOf, key, Replica } from './support.ts'

const MARK = '\ufeff'
const hex = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'hex'))

const UNREADABLE: readonly [string, Uint8Array][] = [
  ['an empty name', encode([A, null, 5, [18, 1, '']])],
  ['an unknown command', encode([A, null, 5, { type: 'teleport' }])],
  ['no bytes', new Uint8Array()],
  ['no CBOR', hex('ff00ff')],
  ['a field out of its bounds', encode([A, null, 5, [0, 'k'.repeat(3000), A, 5000]])],
  ['a list nested in itself 10,000 times', new Uint8Array(10_000).fill(0x81)],
]

function applyBytes(replica: Replica, data: Uint8Array) {
  replica.log.push({ term: 1, data })
  return replica.machine.apply(logIndex(replica.log.length), term(1), data)
}

function failure(work: () => unknown): CodedError | undefined {
  try {
    work()
    return undefined
  } catch (thrown) {
    if (thrown instanceof CodedError) return thrown
    throw thrown
  }
}

describe('a committed entry that cannot be read', () => {
  it.each(UNREADABLE)(
    '%s: it is skipped with a refusal, changes nothing, and the log continues',
    (_, data) => {
      const replica = Replica.withRoster()
      const before = replica.machine.snapshot()
      const { answer, events, error } = applyBytes(replica, data)
      expect([codeOf(answer), events, error?.code]).toEqual(['wire.malformed', [], 'wire.malformed'])
      expect(replica.machine.snapshot()).toEqual(before)
      replica.restart()
      expect(codeOf(replica.grant(A, A, '1'))).toBe('ok')
    },
  )
})

it('a replica with an unreadable record of its own does not start without it, and names the way back', () => {
  const records = new Map([['lease/7', encode([9, 'of another version'])]])
  const error = failure(() => new AuthorityStateMachine({ appliedIndex: logIndex(9), records }))
  expect([error?.code, error?.message]).toEqual(['store.corrupt', expect.stringContaining('lease record')])
  expect(error?.hint).toContain('populi store rejoin')
})

describe('the check of a command before it is proposed', () => {
  const text = fc.oneof(
    fc.string({ unit: 'binary', minLength: 1, maxLength: 20 }),
    fc.constantFrom(MARK, `${MARK}n1`, MARK + MARK, '\0', '\ufffe', '\u2028'),
  )
  const command: fc.Arbitrary<ClientCommand> = fc.oneof(
    text.map((claimer) => ({ type: 'exec.release', leaseId: 7 as LeaseId, claimer }) as const),
    text.map((name) => ({ type: 'exec.grant', scopeKey: key(name), claimer: name, ttlMs: 5000 }) as const),
    text.map((name) => ({ type: 'legacy.join', nodeId: name, record: { [name]: [name] } }) as const),
    text.map((name) => ({ type: 'mail.claim', receiver: name, claimer: name, ttlMs: 5000 }) as const),
  )

  it('any Unicode text is the same after request, log and restart', async () => {
    await fc.assert(
      fc.property(text, (name) => {
        const legacy = new LegacyReplica()
        const provider = [name, { [name]: name }]
        legacy.join(name, { provider })
        legacy.grant(name, name)
        legacy.deliver(name, { dedupeKey: name, taskKind: name })
        legacy.claim(name, name)
        const before = legacy.replica.machine.snapshot()
        legacy.replica.restart()
        expect(legacy.replica.machine.snapshot()).toEqual(before)
        expect(legacy.legacy.nodes.get(name)?.record['provider']).toEqual(provider)
        expect(legacy.replica.machine.leases()).toMatchObject([
          { scopeKey: key(name), client: { nodeId: name } },
        ])
        expect(legacy.legacy.mailbox.list(name, 9, 9)).toMatchObject([{ receiver: name, taskKind: name }])
      }),
      { numRuns: 60 },
    )
    await fc.assert(
      fc.property(command, (asked) => {
        expect(decodeClientRequest(encodeClientRequest({ command: asked })).command).toEqual(asked)
      }),
    )
  })

  it('half a character is refused, with the name of its field', () => {
    const half = 'a\ud800'
    const joined: ClientCommand = { type: 'legacy.join', nodeId: 'n1', record: { labels: ['gpu', half] } }
    const proposal: Proposal = { requester: A, atUnixMs: unixMs(5), command: joined }
    for (const work of [() => encodeProposal(proposal), () => encodeClientRequest({ command: joined })]) {
      const { code, message } = failure(work) ?? {}
      expect([code, message]).toEqual(['input.invalid', expect.stringContaining('record.labels.1')])
    }
    const released: ClientCommand = { type: 'exec.release', leaseId: 7 as LeaseId, claimer: half }
    expect(failure(() => encodeClientRequest({ command: released }))?.code).toBe('input.invalid')
  })

  it('a value that replicas would refuse is refused', () => {
    const command = { type: 'exec.release', leaseId: 7 as LeaseId, claimer: '' } as const
    expect(failure(() => encodeProposal({ requester: A, atUnixMs: unixMs(5), command }))?.code).toBe(
      'wire.malformed',
    )
  })
})
