import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  decodeProposal,
  encodeClientRequest,
  encodeProposal,
  parseProposalWithSchema,
  parseRequestWithSchema,
} from '../../src/authority/command-codec.ts'
import type { AuthorityCommand, ClientCommand, Proposal } from '../../src/authority/commands.ts'
import { tryFastParseProposal, tryFastParseRequest } from '../../src/authority/hot-commands.ts'
import { decodeClientRequest } from '../../src/authority/index.ts'
import { CodedError, encode, type LeaseId, LIMITS, unixMs } from '../../src/base/index.ts'
import { A, B, entryOf, key } from './support.ts'

const id = 7 as LeaseId
const request = { session: 3, sequence: 9, answeredBelow: 4 }
const CLIENT_COMMANDS: readonly ClientCommand[] = [
  { type: 'session.open' },
  { type: 'lease.grant', scopeKey: key('1'), holder: B, ttlMs: 5000 },
  { type: 'lease.renew', leaseId: id },
  { type: 'lease.renew', leaseId: id, ttlMs: 120_000 },
  { type: 'lease.release', leaseId: id },
  { type: 'lease.revoke', leaseId: id, force: false },
  { type: 'lease.revoke', leaseId: id, force: true, reason: 'the machine is sold' },
  {
    type: 'invite.create',
    inviteId: 'i',
    derivedKey: new Uint8Array([1]),
    expiresUnixMs: unixMs(5),
  },
  { type: 'roster.admit', inviteId: 'i', entry: entryOf(B, 'b') },
  {
    type: 'legacy.join',
    nodeId: '',
    record: { id: '', capabilities: { npu: true }, tags: ['a', null, 1.5] },
  },
  { type: 'legacy.beat', nodeId: 'n1', record: {} },
  { type: 'legacy.leave', nodeId: 'n1' },
  { type: 'legacy.degrade', nodeId: 'n1' },
  { type: 'mail.deliver', receiver: '2', priority: 0, content: new Uint8Array([1]), rowsMax: 3 },
  {
    type: 'mail.deliver',
    receiver: '2',
    priority: 255,
    dedupeKey: '1\u001f2\u001fk',
    privacyClass: '',
    taskKind: 'embed',
    senderNodeId: 'n1',
    origin: { source: 'hub', id: 7, createdUnixMs: unixMs(3) },
    content: new Uint8Array(0),
    rowsMax: 50_000,
  },
  { type: 'mail.claim', receiver: '2', claimer: 'n1', ttlMs: 1000 },
  { type: 'mail.renew', receiver: '2', messageId: 7, claimer: 'n1', ttlMs: 1000 },
  { type: 'mail.acknowledge', receiver: '2', messageId: 7 },
  { type: 'exec.grant', scopeKey: key('1'), claimer: 'n1', ttlMs: 120_000 },
  { type: 'exec.renew', leaseId: id, claimer: 'n1' },
  { type: 'exec.release', leaseId: id, claimer: 'n1' },
  { type: 'once.use', key: 'jti', untilUnixMs: unixMs(9) },
]
const COMMANDS: readonly AuthorityCommand[] = [
  ...CLIENT_COMMANDS,
  { type: 'lease.expire', term: 2, leases: [{ leaseId: id, renewals: 0 }] },
  { type: 'roster.found', entry: entryOf(A, 'a') },
]

function codeOf(work: () => unknown): string {
  try {
    work()
    return 'ok'
  } catch (thrown) {
    return thrown instanceof CodedError ? thrown.code : String(thrown)
  }
}

/** Values of every kind at the limits of the fields, and values from well-formed commands. */
const edge = fc.oneof(
  fc.constantFrom<unknown>(
    ...[-1, -0, 0, 1, 2, 3, 1000, 999, 3_600_000, 3_600_001, 2 ** 53, 2 ** 53 - 1, 0.5, 1e300],
    ...[
      '',
      'x',
      'é',
      '\ud83d\ude00'.repeat(32),
      'x'.repeat(128),
      'x'.repeat(129),
      'é'.repeat(64),
      'é'.repeat(65),
    ],
    ...['k'.repeat(2048), 'k'.repeat(2049), '€'.repeat(682), '€'.repeat(683)],
    ...[null, true, [], {}, new Uint8Array(2), 1n, 2n ** 60n],
  ),
  fc.integer(),
  fc.string(),
)
const list = (length: number, ...likely: fc.Arbitrary<unknown>[]) =>
  fc.oneof(
    { weight: 8, arbitrary: fc.tuple(...likely.map((one) => fc.oneof({ weight: 6, arbitrary: one }, edge))) },
    fc.array(edge, { maxLength: length + 1 }),
    edge,
  )
const text = fc.constantFrom('peer-a', 'task:1')
const number = fc.integer({ min: 1, max: 10_000 })
const anyRequest = list(3, number, number, number)
const anyCommand = fc.oneof(
  list(4, fc.constantFrom(0, 1, 16), text, text, fc.integer({ min: 1000, max: 10_000 })),
  list(3, fc.constantFrom(0, 1, 2), number, fc.integer({ min: 1000, max: 10_000 })),
  list(3, fc.constantFrom(0, 1, 16, 17, 18), number, text),
  list(2, fc.constantFrom(0, 1, 2, 3, 17), number),
)

describe('commands as bytes', () => {
  it('every command is the same after encoding and decoding, with and without a request id', () => {
    for (const command of COMMANDS) {
      for (const proposal of [
        { requester: A, atUnixMs: unixMs(5), command },
        { requester: A, request, atUnixMs: unixMs(5), command },
      ] satisfies Proposal[]) {
        expect(decodeProposal(encodeProposal(proposal))).toEqual(proposal)
      }
    }
    for (const command of CLIENT_COMMANDS) {
      expect(decodeClientRequest(encodeClientRequest({ request, command }))).toEqual({ request, command })
      expect(decodeClientRequest(encodeClientRequest({ command })).command).toEqual(command)
    }
  })

  it('a command that only the leader may propose is refused as a request', () => {
    for (const command of COMMANDS.filter(({ type }) => type === 'lease.expire' || type === 'roster.found')) {
      const data = encode([null, command])
      expect(codeOf(() => decodeClientRequest(data))).toBe('wire.malformed')
    }
  })

  it('the readers by hand accept only values that the schema accepts, and give the same result', async () => {
    let accepted = 0
    await fc.assert(
      fc.property(list(4, text, anyRequest, fc.nat(), anyCommand), (value) => {
        const read = tryFastParseProposal(value)
        if (read === undefined) return
        accepted += 1
        expect(parseProposalWithSchema(value)).toEqual(read)
      }),
      { numRuns: 20_000 },
    )
    await fc.assert(
      fc.property(list(2, anyRequest, anyCommand), (value) => {
        const read = tryFastParseRequest(value)
        if (read !== undefined) expect(parseRequestWithSchema(value)).toEqual(read)
      }),
      { numRuns: 20_000 },
    )
    expect(accepted).toBeGreaterThan(1000)
  })

  it('the readers by hand accept the form that nodes write for every lease', () => {
    const hot = ['lease.grant', 'lease.renew', 'lease.release', 'exec.grant', 'exec.renew', 'exec.release']
    for (const command of CLIENT_COMMANDS) {
      const [given, packed] = [
        tryFastParseRequest([[3, 9, 4], packedOf(command)]),
        tryFastParseProposal([A, [3, 9, 4], 5, packedOf(command)]),
      ]
      const isHot = hot.includes(command.type)
      expect({ type: command.type, given }).toEqual({
        type: command.type,
        given: isHot ? { request, command } : undefined,
      })
      expect(packed?.command).toEqual(isHot ? command : undefined)
    }
  })

  it('limits are in bytes of UTF-8, not in characters', () => {
    const grant = (scopeKey: string) =>
      codeOf(() =>
        decodeClientRequest(
          encode([
            [1, 1, 1],
            [0, scopeKey, 'peer-a', 5000],
          ]),
        ),
      )
    expect(grant('k'.repeat(LIMITS.scopeKeyBytesMax))).toBe('ok')
    expect(grant('k'.repeat(LIMITS.scopeKeyBytesMax + 1))).toBe('wire.malformed')
    expect(grant('€'.repeat(682))).toBe('ok')
    expect(grant('€'.repeat(683))).toBe('wire.malformed')
    expect(grant('\ud83d\ude00'.repeat(512))).toBe('ok')
    expect(grant('\ud83d\ude00'.repeat(513))).toBe('wire.malformed')
  })
})

/** The command in the array that nodes write. */
function packedOf(command: ClientCommand): unknown {
  switch (command.type) {
    case 'lease.grant':
      return [0, command.scopeKey, command.holder, command.ttlMs]
    case 'lease.renew':
      return command.ttlMs === undefined ? [1, command.leaseId] : [1, command.leaseId, command.ttlMs]
    case 'lease.release':
      return [2, command.leaseId]
    case 'exec.grant':
      return [16, command.scopeKey, command.claimer, command.ttlMs]
    case 'exec.renew':
      return [17, command.leaseId, command.claimer]
    case 'exec.release':
      return [18, command.leaseId, command.claimer]
    default:
      return command
  }
}
