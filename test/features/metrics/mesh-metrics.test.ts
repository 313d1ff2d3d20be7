import { describe, expect, it } from 'vitest'
import { encode } from '../../../src/base/codec.ts'
import { CodedError, LIMITS, nodeId, type PeerId } from '../../../src/base/index.ts'
import { MeshMetrics } from '../../../src/features/metrics/node/mesh-metrics.ts'
import type { MeshStats } from '../../../src/features/metrics/node/mesh-series.ts'
import type { MemberView } from '../../../src/membership/index.ts'
import { EventCounts } from '../../../src/node/events/event-counts.ts'
import type { TaskHistoryEntry, TaskRecord } from '../../../src/task/index.ts'
import { parseStrictly } from './strict-parser.ts'

type Handler = (input: never, from: PeerId) => unknown

const member = (name: string, more: Partial<MemberView> = {}): MemberView =>
  ({ peer: name as PeerId, nodeId: nodeId(name), self: false, status: 'alive', ...more }) as MemberView

const stats = (more: Partial<MeshStats> = {}): MeshStats => ({
  members: { alive: 2, suspect: 0, dead: 1, left: 0 },
  isLeader: true,
  leases: 3,
  counts: new EventCounts(),
  tasks: [],
  running: 1,
  refusedResults: 0,
  traffic: { rpc: { messagesSent: 7, messagesReceived: 5, bytesSent: 700, bytesReceived: 500 } },
  ...more,
})

/** Nodes that reach each other without a network. */
class Mesh {
  private readonly handlers = new Map<string, Handler>()

  node(name: string, members: readonly MemberView[], more: Partial<MeshStats> = {}, isAdmin = true) {
    const refusal = new CodedError('role.not_allowed', { node: name, role: 'worker', needed: 'admin' })
    return new MeshMetrics({
      problems: async () => [],
      featureFamilies: () => [],
      self: { peerId: name as PeerId, nodeId: nodeId(name) },
      version: '0.3.0',
      config: { dcgm: true, hostLabel: 'Hostname' },
      rpc: {
        handle: (_, handler) => void this.handlers.set(name, handler),
        request: async (peer, { output }, input) => {
          const handler = this.handlers.get(peer)
          if (handler === undefined) throw new CodedError('net.peer_unreachable', { peer })
          return output.decode(encode(await handler(input as never, name as PeerId)), 'answer')
        },
      },
      rights: { role: isAdmin ? 'admin' : 'worker', refusalHere: () => (isAdmin ? undefined : refusal) },
      members: () => members,
      adminState: (peer) => ({ isRetired: peer === 'retired' }) as never,
      stats: () => stats(more),
      gpus: {
        facts: { gpus: [], sample: undefined, others: [] },
        tasksOn: () => [],
        lastXids: { of: () => 0 } as never,
      },
    })
  }
}

describe('the metrics of a node', () => {
  const desk = member('desk', { self: true })

  it('have its name on every series, and a value for each state', async () => {
    const text = await new Mesh().node('desk', [desk]).read(undefined)
    const { series, value } = parseStrictly(text)
    expect(new Set(series.map(({ labels }) => labels['node']))).toEqual(new Set(['desk']))
    expect(value('populi_members', { status: 'dead' })).toBe(1)
    expect(value('populi_tasks', { state: 'queued' })).toBe(0)
    expect(value('populi_leases')).toBe(3)
    expect(value('populi_net_bytes_total', { protocol: 'rpc', direction: 'received' })).toBe(500)
  })

  it('have no leases where the replicated state is missing', async () => {
    const { series } = parseStrictly(
      await new Mesh().node('desk', [desk], { leases: undefined }).read(undefined),
    )
    expect(
      series.filter(({ name }) => name === 'populi_leases' || name === 'populi_lease_events_total'),
    ).toEqual([])
  })

  it('come from the node that is named, and fail when it is away or unknown', async () => {
    const mesh = new Mesh()
    const all = [desk, member('attic'), member('nas')]
    const from = mesh.node('desk', all)
    mesh.node('attic', all, { running: 4 })
    expect(parseStrictly(await from.read('Attic')).value('populi_running', { node: 'attic' })).toBe(4)
    await expect(from.read('nas')).rejects.toMatchObject({ code: 'net.peer_unreachable' })
    await expect(from.read('atic')).rejects.toThrow('atic')
  })

  it('are looked for at all machines that belong to the mesh, also at those that are away', () => {
    const all = [
      ...[desk, member('attic'), member('nas', { status: 'dead' }), member('gone', { status: 'left' })],
      ...[member('retired'), member('new', { status: 'unseen' })],
    ]
    expect(new Mesh().node('desk', all).targets()).toEqual(['desk', 'attic', 'nas'])
    expect(new Mesh().node('desk', all, {}, false).targets()).toEqual(['desk'])
  })
})

describe('counted tasks', () => {
  const at = (state: string, atUnixMs: number) => ({ state, atUnixMs })
  const record = (more: object = {}): TaskRecord =>
    ({
      createdUnixMs: 1000,
      endedUnixMs: 9000,
      finalResults: 1,
      demand: {},
      runs: [at('start', 3000), at('start', 5000), at('cancel_requested', 8500), at('cancelled', 9000)],
      ...more,
    }) as never
  const ended = (reason?: string): TaskHistoryEntry => ({ state: 'cancelled', reason }) as never

  it('have their times: until the first start, of the last run, and from the cancel to the end', () => {
    const counts = new EventCounts()
    counts.taskChanged(record(), { state: 'running' } as never)
    expect(counts.endedTasks).toEqual([])
    counts.taskChanged(record(), ended())
    const times = counts.taskTimes.get('agent')
    expect([times?.wait.sum, times?.run.sum, times?.cancel.sum]).toEqual([2, 4, 0.5])
  })

  it('lose their machine, and not their number, when there are too many kinds', () => {
    const counts = new EventCounts()
    const tasks = LIMITS.endedTaskKindsMax + 5
    for (let at = 0; at < tasks; at++)
      counts.taskChanged(record({ attempt: { nodeId: `n${at}` } }), ended('timed_out'))
    expect(counts.endedTasks).toHaveLength(LIMITS.endedTaskKindsMax + 1)
    expect(counts.endedTasks.at(-1)).toEqual({ result: 'cancelled', reason: 'timed_out', on: '', count: 5 })
  })
})
