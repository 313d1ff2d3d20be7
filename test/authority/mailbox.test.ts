import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { Inbox } from '../../src/authority/inbox.ts'
import { decodeSnapshot } from '../../src/authority/index.ts'
import { CodedError, encode, LIMITS, unixMs } from '../../src/base/index.ts'
import { LegacyReplica, untilIn } from './legacy-support.ts'
import { codeOf, idOf } from './support.ts'

function mesh(): LegacyReplica {
  const all = new LegacyReplica()
  all.join('n1')
  all.join('n2')
  return all
}

/** The ids of the receiver's messages, the newest first. */
const listed = ({ legacy }: LegacyReplica, receiver: string, beforeId = Number.POSITIVE_INFINITY, max = 64) =>
  legacy.mailbox.list(receiver, beforeId, max).map(({ id }) => id)

describe('messages', () => {
  it('ids begin at 1 and rise by one over all receivers, even after a restart and when all messages are gone', () => {
    const all = mesh()
    expect(['1', '2', '1'].map((receiver) => idOf(all.deliver(receiver)))).toEqual([1, 2, 3])
    all.replica.restart()
    expect(idOf(all.deliver('1', { rowsMax: 1 }))).toBe(4)
    all.acknowledge('1', 4)
    expect(idOf(all.deliver('1', { rowsMax: 1 }))).toBe(5)
  })

  it('a second message with the same key is the first one until that is acknowledged', () => {
    const all = mesh()
    const first = idOf(all.deliver('1', { dedupeKey: 'k' }))
    expect(idOf(all.deliver('1', { dedupeKey: 'k', priority: 1, content: new Uint8Array(9) }))).toBe(first)
    expect(all.legacy.mailbox.open(first)).toMatchObject({ priority: 128, content: new Uint8Array([1]) })
    all.replica.restart()
    expect(idOf(all.deliver('1', { dedupeKey: 'k' }))).toBe(first)
    all.acknowledge('1', first)
    expect(idOf(all.deliver('1', { dedupeKey: 'k' }))).toBe(first + 1)
    expect(idOf(all.deliver('1'))).toBe(first + 2)
  })

  it('are listed newest first, up to a limit, before an id, without acknowledged ones', () => {
    const all = mesh()
    for (let at = 0; at < 6; at++) all.deliver(at === 2 ? '2' : '1', { priority: at % 2 === 0 ? 1 : 200 })
    expect(listed(all, '1')).toEqual([6, 5, 4, 2, 1])
    expect(listed(all, '1', 5, 2)).toEqual([4, 2])
    all.acknowledge('1', 4)
    expect(listed(all, '1', 5, 2)).toEqual([2, 1])
    expect(listed(all, '1', 1)).toEqual([])
    expect(listed(all, 'nobody')).toEqual([])
  })

  it('an acknowledgement may be repeated, but names the right receiver', () => {
    const all = mesh()
    const id = idOf(all.deliver('1'))
    expect(codeOf(all.acknowledge('2', id))).toBe('mail.unknown')
    expect(codeOf(all.acknowledge('1', id + 1))).toBe('mail.unknown')
    expect(codeOf(all.acknowledge('1', id))).toBe('ok')
    expect(codeOf(all.acknowledge('1', id))).toBe('ok')
    all.replica.restart()
    expect(codeOf(all.acknowledge('1', id))).toBe('ok')
    expect(codeOf(all.acknowledge('2', id))).toBe('mail.unknown')
  })

  it('beyond the number of rows the oldest is removed with its key; acknowledged ones count', () => {
    const all = mesh()
    all.deliver('1', { dedupeKey: 'k' })
    all.acknowledge('1', idOf(all.deliver('1')))
    all.deliver('1')
    expect(idOf(all.deliver('1', { rowsMax: 3 }))).toBe(4)
    expect(listed(all, '1')).toEqual([4, 3])
    expect(codeOf(all.acknowledge('1', 1))).toBe('mail.unknown')
    expect(idOf(all.deliver('1', { dedupeKey: 'k', rowsMax: 3 }))).toBe(5)
    expect(
      all.replica.applied.flatMap(({ events }) => events).filter(({ type }) => type === 'mail-dropped'),
    ).toEqual([{ type: 'mail-dropped', count: 1 }])
  })

  it('messages that are not acknowledged are limited in bytes: further ones are refused, and none is lost', () => {
    const all = mesh()
    const content = new Uint8Array(LIMITS.mailMessageBytesMax)
    const fitting = Math.floor(LIMITS.mailboxBytesMax / (content.length + 512))
    for (let at = 0; at < fitting; at++) expect(codeOf(all.deliver('1', { content }))).toBe('ok')
    expect(codeOf(all.deliver('1', { content }))).toBe('mail.full')
    expect(listed(all, '1')).toHaveLength(fitting)
    all.acknowledge('1', 1)
    expect(codeOf(all.deliver('1', { content }))).toBe('ok')
    expect(all.replica.machine.snapshot().length).toBeLessThan(LIMITS.snapshotBytesMax)
  })
})

describe('messages of a former hub', () => {
  const from = (id: number, source = 'hub') => ({ origin: { source, id, createdUnixMs: unixMs(id) } })

  it('are taken over once, with their original time, even if they were acknowledged here in the meantime', () => {
    const all = mesh()
    expect(idOf(all.deliver('1', from(5)))).toBe(1)
    expect(idOf(all.deliver('1', from(9)))).toBe(2)
    all.acknowledge('1', 1)
    all.replica.restart()
    for (const id of [5, 9]) expect(idOf(all.deliver('1', from(id)))).toBe(0)
    expect(idOf(all.deliver('1', from(5, 'another')))).toBe(3)
    expect(all.legacy.mailbox.open(2)?.createdUnixMs).toBe(9)
  })

  it('one for which there is no room does not count as taken over', () => {
    const all = mesh()
    const content = new Uint8Array(LIMITS.mailMessageBytesMax)
    while (codeOf(all.deliver('1', { content })) === 'ok');
    expect(codeOf(all.deliver('1', { content, ...from(5) }))).toBe('mail.full')
    all.acknowledge('1', 1)
    expect(idOf(all.deliver('1', { content, ...from(5) }))).toBeGreaterThan(0)
  })

  it('only a limited number of hubs is remembered', () => {
    const all = mesh()
    for (let at = 0; at < LIMITS.mailSourcesMax; at++) all.deliver('1', from(1, `hub${at}`))
    expect(codeOf(all.deliver('1', from(1, 'one more')))).toBe('limit.exceeded')
    expect(idOf(all.deliver('1', from(2, 'hub0')))).toBeGreaterThan(0)
  })
})

describe('claims of messages', () => {
  it('the highest priority comes first, and in it the oldest message', () => {
    const all = mesh()
    for (const priority of [5, 200, 5, 200]) all.deliver('1', { priority })
    const claimed = [1, 2, 3, 4, 5].map(() => {
      const id = idOf(all.claim('1', 'n1'))
      all.acknowledge('1', id)
      return id
    })
    expect(claimed).toEqual([2, 4, 1, 3, 0])
  })

  it('a message is claimed by one agent at a time; the same one gets it again, with a new span', () => {
    const all = mesh()
    all.deliver('1')
    const first = all.claim('1', 'n1', 5000)
    expect(untilIn(first)).toBe(all.replica.wallMs + 5000)
    expect(idOf(all.claim('1', 'n2'))).toBe(0)
    all.pass(3000)
    expect(untilIn(all.claim('1', 'n1', 5000))).toBe(all.replica.wallMs + 5000)
    all.pass(4999)
    expect(idOf(all.claim('1', 'n2'))).toBe(0)
    all.pass(1)
    expect(idOf(all.claim('1', 'n2'))).toBe(1)
    expect(codeOf(all.renewClaim('1', 1, 'n1'))).toBe('mail.not_claimer')
  })

  it('only the claimer can renew the claim, and only in time', () => {
    const all = mesh()
    all.deliver('1')
    expect(codeOf(all.renewClaim('1', 1, 'n1'))).toBe('mail.not_claimer')
    all.claim('1', 'n1', 5000)
    all.pass(4000)
    expect(untilIn(all.renewClaim('1', 1, 'n1', 5000))).toBe(all.replica.wallMs + 5000)
    all.pass(4000)
    expect(idOf(all.claim('1', 'n2'))).toBe(0)
    all.pass(1000)
    expect(codeOf(all.renewClaim('1', 1, 'n1'))).toBe('mail.not_claimer')
    expect(codeOf(all.renewClaim('2', 1, 'n1'))).toBe('mail.unknown')
    all.acknowledge('1', 1)
    expect(codeOf(all.renewClaim('1', 1, 'n1'))).toBe('mail.unknown')
  })

  it('a node that has not joined cannot claim; a machine of the mesh can', () => {
    const all = mesh()
    all.deliver('1')
    expect(codeOf(all.claim('1', 'stranger'))).toBe('claimer.unknown')
    expect(codeOf(all.renewClaim('1', 1, 'stranger'))).toBe('claimer.unknown')
    expect(idOf(all.claim('1', 'a'))).toBe(1)
  })

  it('any agent may read and acknowledge a message that another one has claimed', () => {
    const all = mesh()
    all.deliver('1')
    all.claim('1', 'n1')
    expect(listed(all, '1')).toEqual([1])
    expect(codeOf(all.acknowledge('1', 1))).toBe('ok')
  })

  it('waiting messages are neither claimed nor acknowledged, and a claim that has ended does not count', () => {
    const all = mesh()
    for (let at = 0; at < 3; at++) all.deliver('1')
    all.claim('1', 'n1', 5000)
    all.acknowledge('1', 2)
    const waiting = (now: number) => [...all.legacy.mailbox.waiting(unixMs(now))].map(({ id }) => id)
    expect(waiting(all.replica.wallMs)).toEqual([3])
    expect(waiting(all.replica.wallMs + 5000)).toEqual([1, 3])
  })

  it('a leader whose clock is behind or far ahead shifts claims once, and none lasts for ever', () => {
    const all = mesh()
    all.pass(1e12)
    all.deliver('1')
    all.claim('1', 'n1', 5000)
    all.pass(-3_600_000)
    expect(idOf(all.claim('1', 'n2'))).toBe(0)
    all.pass(5000)
    expect(idOf(all.claim('1', 'n2', 5000))).toBe(1)
    all.pass(50 * 365 * 24 * 3_600_000)
    expect(idOf(all.claim('1', 'n1', 5000))).toBe(1)
    all.pass(-50 * 365 * 24 * 3_600_000)
    expect(idOf(all.claim('1', 'n2'))).toBe(0)
    all.pass(5000)
    expect(idOf(all.claim('1', 'n2'))).toBe(1)
  })
})

describe('an inbox', () => {
  it('returns ids by priority and age, or the newest first, after any additions and removals', async () => {
    const steps = fc.array(
      fc.record({ priority: fc.constantFrom(0, 7, 128, 255), drop: fc.nat({ max: 40 }) }),
      {
        maxLength: 60,
      },
    )
    await fc.assert(
      fc.property(steps, fc.nat({ max: 60 }), fc.integer({ min: 1, max: 10 }), (list, before, max) => {
        const inbox = new Inbox()
        let model: { id: number; priority: number }[] = []
        for (const [id, { priority, drop }] of list.entries()) {
          inbox.add(id, priority)
          model.push({ id, priority })
          const gone = model.find((one) => one.id === drop)
          inbox.remove(drop, gone?.priority ?? 0)
          model = model.filter((one) => one !== gone)
        }
        const inOrder = [...model].sort((left, right) => right.priority - left.priority || left.id - right.id)
        expect([...inbox.inOrder()]).toEqual(inOrder.map(({ id }) => id))
        const newest = model.map(({ id }) => id).filter((id) => id < before)
        expect(inbox.newest(before, max)).toEqual(newest.reverse().slice(0, max))
        expect(inbox.isEmpty).toBe(model.length === 0)
      }),
    )
  })
})

describe('a stored mailbox', () => {
  const refused = (spoil: (records: Map<string, Uint8Array>) => void): string => {
    const all = mesh()
    for (let at = 0; at < 3; at++) all.deliver('1')
    all.claim('1', 'n1')
    const records = new Map(decodeSnapshot(all.replica.machine.snapshot()))
    spoil(records)
    const sorted = [...records].sort(([left], [right]) => (left < right ? -1 : 1))
    try {
      decodeSnapshot(encode([1, sorted]))
      return 'ok'
    } catch (thrown) {
      return thrown instanceof CodedError ? thrown.code : String(thrown)
    }
  }

  it('is refused when its rows contradict each other', () => {
    expect(refused(() => undefined)).toBe('ok')
    expect(refused((records) => records.delete('mail/2'))).toBe('wire.malformed')
    expect(refused((records) => records.delete('mail/1'))).toBe('wire.malformed')
    expect(refused((records) => records.delete('mailbox/marks'))).toBe('wire.malformed')
    expect(refused((records) => records.set('claim/9', records.get('claim/1') ?? new Uint8Array()))).toBe(
      'wire.malformed',
    )
  })
})
