import { describe, expect, test } from 'vitest'
import { CodedError, nodeId } from '../../src/base/index.ts'
import type { GossipMessage } from '../../src/membership/index.ts'
import { heartbeatIntervalMs } from '../../src/membership/options.ts'
import { ATTIC, at, DESK, Driven, LAN, record, rosterOf, SELF, suspect } from './support.ts'

const INTERVAL_MS = LAN.heartbeatIntervalMsMin

type Beat = GossipMessage & { type: 'heartbeat' }
const beats = (node: Driven): Beat[] =>
  node.published().flatMap((message) => (message.type === 'heartbeat' ? [message] : []))

/** A node after its introduction, with a published record. */
function introduced(): Driven {
  const node = new Driven()
  node.step({ type: 'record', record: record('self') })
  node.run(20 * INTERVAL_MS)
  node.taken()
  return node
}

describe('own heartbeats', () => {
  test('the first call sends a heartbeat at once, and without news one follows every eight intervals, with a rising sequence', () => {
    const node = introduced()
    node.run(3 * 8 * INTERVAL_MS)
    const sequences = beats(node).map(({ sequence }) => sequence)
    expect(sequences).toHaveLength(3)
    expect(sequences[2]).toBe((sequences[0] ?? 0) + 2)
    expect(beats(new Driven())).toMatchObject([{ sequence: 1, incarnation: at(1) }])
  })

  test.each([
    [1, 5000],
    [10, 5000],
    [100, 50_000],
    [1000, 500_000],
  ])('with %i members the interval is %i ms', (members, intervalMs) => {
    expect(heartbeatIntervalMs(LAN, members)).toBe(intervalMs)
  })

  test('a changed record is published at once, as its change', () => {
    const node = introduced()
    node.step({ type: 'record', record: record('self', { running_tasks: 1, version: '2' }) })
    const [beat] = beats(node)
    expect(beat).toMatchObject({ recordVersion: 2, change: { from: 1, unset: [] } })
    expect(beat?.change?.set).toEqual({ running_tasks: 1, version: '2', record_version: 2 })
    expect(node.member(SELF).record).toMatchObject({ running_tasks: 1 })
  })

  test('counters wait for the regular heartbeat, and an urgent change takes them along', () => {
    const node = introduced()
    const counted = (free: number, more = {}) => record('self', { gpu_free_mib: [free], ...more })
    node.step({ type: 'record', record: counted(1024) })
    node.run(1000)
    node.taken()
    node.step({ type: 'record', record: counted(512), canWait: true })
    expect(beats(node)).toEqual([])
    node.run(INTERVAL_MS)
    expect(beats(node).map(({ change }) => change?.set)).toMatchObject([{ gpu_free_mib: [512] }])
    node.step({ type: 'record', record: counted(256), canWait: true })
    expect(beats(node)).toEqual([])
    node.step({ type: 'record', record: counted(256, { running_tasks: 1 }) })
    expect(beats(node).map(({ change }) => change?.set)).toMatchObject([
      { gpu_free_mib: [256], running_tasks: 1 },
    ])
  })

  test('a change is sent once; later heartbeats contain only the version', () => {
    const node = introduced()
    node.step({ type: 'record', record: record('self', { running_tasks: 1 }) })
    node.taken()
    node.run(3 * INTERVAL_MS)
    for (const beat of beats(node)) {
      expect(beat.recordVersion).toBe(2)
      expect(beat).not.toHaveProperty('change')
      expect(beat).not.toHaveProperty('record')
    }
  })

  test('however often the record changes, heartbeats come at most four times as often, and the last state is published', () => {
    const node = introduced()
    for (let change = 0; change < 1000; change += 1) {
      node.step({ type: 'record', record: record('self', { running_tasks: change }) })
      node.run(100)
    }
    const published = beats(node)
    expect(published.length).toBeLessThanOrEqual(4 * (100_000 / INTERVAL_MS) + 4)
    node.run(INTERVAL_MS)
    const changes = [...published, ...beats(node)].flatMap(({ change }) => change ?? [])
    expect(changes.at(-1)?.set).toMatchObject({ running_tasks: 999 })
  })

  test('a node that joins a mesh introduces itself with its whole record three times', () => {
    const node = introduced()
    node.step({ type: 'connection_opened', peer: ATTIC })
    node.run(INTERVAL_MS)
    expect(beats(node).filter((beat) => beat.record !== undefined)).toHaveLength(3)
  })

  test('an own record above the limit is refused, and the old one stays', () => {
    const node = introduced()
    const large = record('self', { probe_failures: ['x'.repeat(7000)] })
    expect(() => node.step({ type: 'record', record: large })).toThrow(CodedError)
    expect(node.member(SELF).record).toMatchObject({ version: '0.1.0' })
  })

  test('a heartbeat that was planned is not postponed when the mesh grows', () => {
    const node = introduced()
    node.step({ type: 'record', record: record('self', { running_tasks: 1 }) })
    node.taken()
    const roster = new Map(rosterOf(30)).set(ATTIC, nodeId('attic'))
    node.step({ type: 'roster', roster })
    node.run(INTERVAL_MS)
    expect(beats(node)).toHaveLength(1)
  })
})

describe('refutation', () => {
  test('each accusation of the present incarnation is refuted once and at once, with the next incarnation', () => {
    const node = introduced()
    node.hear(ATTIC, suspect(SELF, at(1)))
    node.hear(DESK, suspect(SELF, at(1)))
    expect(beats(node)).toMatchObject([{ incarnation: at(1, 1) }])
    expect(node.core.localHealth).toBe(1)
    node.hear(ATTIC, suspect(SELF, at(1)))
    expect(beats(node)).toEqual([])
  })

  test('the heartbeat of a second refutation waits only for the pause between two messages, not for the limit on changes', () => {
    const node = introduced()
    for (let round = 0; round < 6; round += 1) {
      node.hear(ATTIC, suspect(SELF, node.member(SELF).incarnation))
      node.run(LAN.accusationBatchMs)
    }
    expect(beats(node).map(({ incarnation }) => incarnation)).toEqual(
      [1, 2, 3, 4, 5, 6].map((refutations) => at(1, refutations)),
    )
  })

  test('a node that is known under an incarnation that it never had takes a later life first, and signs its record again', () => {
    const node = introduced()
    node.hear(ATTIC, suspect(SELF, at(3, 7)))
    node.run(LAN.accusationBatchMs)
    const [first, ...others] = node.taken()
    expect(first).toEqual({ type: 'life', life: 4 })
    expect(others).toMatchObject([
      {
        type: 'publish',
        message: { incarnation: at(4), sequence: 1, record: { life: 4, version: 1 } },
      },
    ])
  })
})
