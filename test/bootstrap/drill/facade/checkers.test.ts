/** Each checker finds the violation that it is meant for, in a history that is otherwise correct. */
import { describe, expect, test } from 'vitest'
import { checkLeases } from '../../../../bootstrap/drill/facade/check-leases.ts'
import { checkMembers } from '../../../../bootstrap/drill/facade/check-members.ts'
import { checkRows } from '../../../../bootstrap/drill/facade/check-rows.ts'
import { checkStatuses } from '../../../../bootstrap/drill/facade/check-statuses.ts'
import type { Remains, Told, Wish } from '../../../../bootstrap/drill/facade/history.ts'

const TTL_MS = 100

/** A wish that was made at `sinceMs` and answered five milliseconds later. */
const told = (sinceMs: number, wish: Wish, more: Partial<Told> = {}): Told =>
  ({ ...wish, client: 'c', sinceMs, untilMs: sinceMs + 5, tries: 1, status: 200, ...more }) as Told

const delivered = (sinceMs: number, text: string, id: number, more?: Partial<Told>): Told =>
  told(sinceMs, { what: 'deliver', text, id }, more)
const claimed = (sinceMs: number, node: string, text: string, id: number): Told =>
  told(sinceMs, { what: 'claim', node, row: { id, text, expiresMs: sinceMs + TTL_MS } })
const acknowledged = (sinceMs: number, id: number, more?: Partial<Told>): Told =>
  told(sinceMs, { what: 'acknowledge', node: 'a', id }, more)
const granted = (sinceMs: number, node: string, id: number, key = 'k'): Told =>
  told(sinceMs, { what: 'grant', key, node, lease: { id, expiresMs: sinceMs + TTL_MS } })
const released = (sinceMs: number, node: string, lease: number, more?: Partial<Told>): Told =>
  told(sinceMs, { what: 'release', node, lease }, more)

const left = (...rows: readonly (readonly [number, string])[]): readonly Remains[] => [
  { node: 'n', rows: rows.map(([id, text]) => ({ id, text })), members: [] },
]

const rows = (history: readonly Told[], ...remains: readonly (readonly [number, string])[]) =>
  checkRows(history, left(...remains), TTL_MS)

describe('messages', () => {
  test('one that is left, one that is done, and one that a second node gets in time are correct', () => {
    const history = [
      delivered(0, 'x', 1),
      delivered(10, 'y', 2),
      claimed(20, 'a', 'y', 2),
      claimed(120, 'b', 'y', 2),
      acknowledged(130, 2),
    ]
    expect(rows(history, [1, 'x'])).toEqual([])
  })

  test.each<[string, readonly Told[], readonly (readonly [number, string])[]]>([
    ['lost', [delivered(0, 'x', 1)], []],
    ['still there', [delivered(0, 'x', 1), acknowledged(10, 1)], [[1, 'x']]],
    [
      'stored as',
      [delivered(0, 'x', 1)],
      [
        [1, 'x'],
        [2, 'x'],
      ],
    ],
    ['1 is x and y', [delivered(0, 'x', 1), delivered(0, 'y', 1)], [[1, 'x']]],
    [
      'got the id 1 after 2',
      [delivered(0, 'x', 2), delivered(10, 'y', 1)],
      [
        [2, 'x'],
        [1, 'y'],
      ],
    ],
    ['while a had it', [claimed(0, 'a', 'x', 1), claimed(50, 'b', 'x', 1)], [[1, 'x']]],
    ['while a had it', [claimed(0, 'a', 'x', 1), claimed(50, 'b', 'x', 1), acknowledged(55, 1)], []],
    [
      'after it was acknowledged',
      [claimed(0, 'a', 'x', 1), acknowledged(10, 1), claimed(150, 'b', 'x', 1)],
      [],
    ],
  ])('%s', (violation, history, remains) => {
    expect(rows(history, ...remains)).toEqual([expect.stringContaining(violation)])
  })

  test('a renewed claim is its owner’s for longer', () => {
    const renewed = told(80, { what: 'renew claim', node: 'a', id: 1 })
    const history = [claimed(0, 'a', 'x', 1), renewed, claimed(120, 'b', 'x', 1)]
    expect(rows(history, [1, 'x'])).toEqual([expect.stringContaining('while a had it')])
  })

  test('a repeated delivery creates a second message only after the first one was acknowledged', () => {
    const again = delivered(0, 'x', 2, { tries: 2, untilMs: 50 })
    expect(rows([again, claimed(10, 'a', 'x', 1)], [1, 'x'], [2, 'x'])).toHaveLength(1)
    expect(rows([again, claimed(10, 'a', 'x', 1), acknowledged(20, 1)], [2, 'x'])).toEqual([])
  })

  test('an acknowledgement without an answer may have taken effect', () => {
    const lost = acknowledged(10, 1, { status: 0 })
    expect(rows([delivered(0, 'x', 1), lost])).toEqual([])
    expect(rows([delivered(0, 'x', 1), lost], [1, 'x'])).toEqual([])
  })
})

describe('leases', () => {
  const refused = (sinceMs: number, node: string): Told =>
    told(sinceMs, { what: 'grant', key: 'k', node }, { status: 409 })

  test('one that expired, one that was released, and one that was refused meanwhile are correct', () => {
    const history = [granted(0, 'a', 3), refused(20, 'b'), granted(100, 'b', 4), released(110, 'b', 4)]
    expect(checkLeases([...history, granted(120, 'a', 9), refused(130, 'b')], TTL_MS)).toEqual([])
  })

  test.each<[string, readonly Told[]]>([
    ['while a had it', [granted(0, 'a', 3), granted(50, 'b', 4)]],
    ['after 4 had been granted', [granted(0, 'a', 4), granted(110, 'b', 3)]],
    ['no other node had it', [refused(0, 'b')]],
    ['no other node had it', [granted(0, 'a', 3), released(10, 'a', 3), refused(20, 'b')]],
  ])('%s: %#', (violation, history) => {
    expect(checkLeases(history, TTL_MS)).toEqual([expect.stringContaining(violation)])
  })
})

describe('answers', () => {
  const renewal = (sinceMs: number, status: number): Told =>
    told(sinceMs, { what: 'renew', node: 'a', lease: 3 }, { status })

  test('the loss of a lease may be reported only after its end', () => {
    expect(checkStatuses([granted(0, 'a', 3), renewal(99, 404)], TTL_MS)).toEqual([])
    expect(checkStatuses([granted(0, 'a', 3), renewal(60, 200), renewal(120, 404)], TTL_MS)).toHaveLength(1)
    for (const status of [403, 404, 409, 500])
      expect(checkStatuses([granted(0, 'a', 3), renewal(50, status)], TTL_MS)).toHaveLength(1)
  })

  test('a claimed message is gone only if somebody has begun to acknowledge it, as its former claimer may', () => {
    const history = (status: number, ack: Told) => [
      claimed(0, 'a', 'x', 1),
      claimed(110, 'b', 'x', 1),
      told(130, { what: 'renew claim', node: 'b', id: 1 }, { status }),
      ack,
    ]
    const late = acknowledged(10, 1, { tries: 3, untilMs: 140 })
    expect(checkStatuses(history(404, late), TTL_MS)).toEqual([])
    expect(checkStatuses(history(409, late), TTL_MS)).toHaveLength(1)
    expect(checkStatuses(history(404, acknowledged(10, 2)), TTL_MS)).toHaveLength(1)
    expect(checkStatuses(history(404, acknowledged(140, 1)), TTL_MS)).toHaveLength(1)
  })

  test('a second attempt may find that the first one has succeeded', () => {
    const gone = { status: 404, tries: 2 }
    expect(checkStatuses([granted(0, 'a', 3), released(10, 'a', 3, gone)], TTL_MS)).toEqual([])
    expect(checkStatuses([granted(0, 'a', 3), released(10, 'a', 3, { status: 404 })], TTL_MS)).toHaveLength(1)
  })

  test.each<Wish>([
    { what: 'deliver', text: 'x' },
    { what: 'acknowledge', node: 'a', id: 1 },
    { what: 'join', node: 'a' },
  ])('a wish without an obstacle is granted: %j', (wish) => {
    for (const status of [0, 400, 403, 404, 409, 500, 503])
      expect(checkStatuses([told(0, wish, { status })], TTL_MS)).toHaveLength(1)
  })
})

test('a node that has joined is listed until it leaves', () => {
  const history = [told(0, { what: 'join', node: 'a' }), told(0, { what: 'join', node: 'b' })]
  const gone = [...history, told(10, { what: 'leave', node: 'b' })]
  const listing = (...members: readonly string[]) => [{ node: 'n', rows: [], members }]
  expect(checkMembers(history, listing('a', 'b', 'native'))).toEqual([])
  expect(checkMembers(gone, listing('a'))).toEqual([])
  expect(checkMembers(history, listing('a'))).toHaveLength(1)
  expect(checkMembers(gone, listing('a', 'b'))).toHaveLength(1)
})
