import { describe, expect, it } from 'vitest'
import { buildLegacyPeerId, parseLegacyJoinIndex } from '../../src/authority/legacy-peer.ts'
import { LIMITS, logIndex, parsePeerId } from '../../src/base/index.ts'
import { LegacyReplica } from './legacy-support.ts'
import { A, codeOf, idOf } from './support.ts'

const HOUR_MS = 3_600_000

describe('nodes that joined over HTTP', () => {
  const mesh = (...names: string[]): LegacyReplica => {
    const replica = new LegacyReplica()
    for (const name of names) replica.join(name)
    return replica
  }
  const namesIn = ({ legacy }: LegacyReplica) => [...legacy.nodes.values()].map(({ nodeId }) => nodeId)
  const recordOf = ({ legacy }: LegacyReplica, name: string) => legacy.nodes.get(name)?.record

  it('are listed in the order in which they joined, whichever sends a heartbeat, also after a restart', () => {
    const all = mesh('z', 'a', 'm')
    all.join('z')
    all.beat('a')
    expect(namesIn(all)).toEqual(['z', 'a', 'm'])
    all.replica.restart()
    expect(namesIn(all)).toEqual(['z', 'a', 'm'])
  })

  it('a join replaces the record; fields that it leaves out are gone', () => {
    const all = mesh()
    all.join('n', { version: '1', provider: 'p', capabilities: { npu: true } })
    all.join('n', { version: '2' })
    expect(recordOf(all, 'n')).toEqual({ id: 'n', version: '2' })
  })

  it('a node cannot set when it was seen, or that it is quarantined', () => {
    const all = mesh()
    all.join('n', { quarantined: true, last_seen_unix_ms: 5 })
    all.beat('n', { quarantined: true, last_seen_unix_ms: 5 })
    expect(recordOf(all, 'n')).toEqual({ id: 'n' })
    expect(all.legacy.nodes.get('n')?.seenUnixMs).toBe(all.replica.wallMs)
  })

  it('maintenance is taken only from the first record of a node', () => {
    const all = mesh()
    all.beat('n', { maintenance: true, maintenance_until_unix_ms: 9 })
    all.join('n', { maintenance: false })
    all.beat('n', { maintenance: false })
    expect(recordOf(all, 'n')).toEqual({ id: 'n', maintenance: true, maintenance_until_unix_ms: 9 })
  })

  it('a heartbeat changes a few fields, removes none, and joins an unknown node', () => {
    const all = mesh()
    all.join('n', { version: '1', visibility: 'public', provider: 'p', capabilities: {} })
    all.beat('n', {
      version: '2',
      visibility: null,
      pool_id: 'x',
      capabilities: { npu: true },
      cpu_usage_pct: 3,
    })
    expect(recordOf(all, 'n')).toEqual({
      id: 'n',
      version: '1',
      visibility: 'public',
      provider: 'p',
      capabilities: {},
      pool_id: 'x',
    })
    all.beat('new', { version: '3' })
    expect(recordOf(all, 'new')).toEqual({ id: 'new', version: '3' })
  })

  it('join and heartbeat return the index of the entry from which on a replica has the record', () => {
    const all = mesh()
    expect(idOf(all.join('n'))).toBe(all.replica.log.length)
    expect(idOf(all.beat('n'))).toBe(all.replica.log.length)
  })

  it('leaving works once; a node that joins again is another subject of orders, and the last in the list', () => {
    const all = mesh('n', 'm')
    const before = all.replica.machine.peerOf('n')
    expect(codeOf(all.leave('n'))).toBe('ok')
    expect(codeOf(all.leave('n'))).toBe('member.unknown')
    expect(codeOf(all.leave('a'))).toBe('member.unknown')
    all.join('n')
    expect(namesIn(all)).toEqual(['m', 'n'])
    expect(all.replica.machine.peerOf('n')).not.toBe(before)
  })

  it('for leases and orders, a node with the name of a machine of the mesh is that machine', () => {
    const all = mesh('a')
    expect(all.replica.machine.peerOf('a')).toBe(A)
    expect(namesIn(all)).toEqual(['a'])
  })

  it('a wrong signature degrades a node until it joins again', () => {
    const all = mesh('n')
    all.replica.apply(A, { type: 'legacy.degrade', nodeId: 'n' })
    expect(recordOf(all, 'n')).toEqual({ id: 'n', trust_tier: 'degraded' })
    all.join('n')
    expect(recordOf(all, 'n')).toEqual({ id: 'n' })
    expect(codeOf(all.replica.apply(A, { type: 'legacy.degrade', nodeId: 'stranger' }).answer)).toBe('ok')
  })

  it('when all places are taken, only a node that was silent for long makes room', () => {
    const all = mesh()
    for (let at = 0; at < LIMITS.legacyNodesMax; at++) {
      all.join(`n${at}`)
      all.pass(1)
    }
    expect(codeOf(all.join('one-more'))).toBe('limit.exceeded')
    expect(codeOf(all.join('n5'))).toBe('ok')
    all.beat('n0')
    all.pass(HOUR_MS - 1)
    const { events, answer } = all.replica.apply(A, { type: 'legacy.join', nodeId: 'one-more', record: {} })
    expect(codeOf(answer)).toBe('ok')
    expect(events).toMatchObject([
      { type: 'legacy-left', how: 'forgotten', node: { nodeId: 'n1' } },
      { type: 'legacy-joined', node: { nodeId: 'one-more' } },
    ])
    expect(all.legacy.nodes.get('n0')).toBeDefined()
  })
})

describe('the peer id of a legacy node', () => {
  it('is valid for all readers of peer ids, and shows the entry that it is made from', () => {
    for (const index of [1, 10, 907, 1_000_000, Number.MAX_SAFE_INTEGER]) {
      const peer = buildLegacyPeerId(logIndex(index))
      expect(parsePeerId(peer)).toBe(peer)
      expect(parseLegacyJoinIndex(peer)).toBe(index)
    }
  })

  it('is never mistaken for that of a machine', () => {
    expect(
      parseLegacyJoinIndex(parsePeerId('12D3KooWPjceQrSwdWXPyLLeABRXmuqt69Rg3sBYbU1Nft9HyQ6X')),
    ).toBeUndefined()
    expect(parseLegacyJoinIndex(A)).toBeUndefined()
  })
})
