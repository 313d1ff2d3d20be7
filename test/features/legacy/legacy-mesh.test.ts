import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { CodedError, LIMITS, present, unixMs } from '../../../src/base/index.ts'
import type { LegacyMesh } from '../../../src/http/index.ts'
import { buildOrderFromRequest } from '../../../src/node/members/order-views.ts'
import { legacyMeshAt, message, outcome, record } from '../../node/support/legacy-mesh.ts'
import { TEST_CONFIG, VirtualMesh, type VirtualNode } from '../../node/support/virtual-mesh.ts'

const TTL_MS = TEST_CONFIG.leaseTtlMs
const NAMES = ['a', 'b', 'c'] as const

let mesh: VirtualMesh

beforeEach(async () => {
  mesh = await VirtualMesh.start(NAMES)
  await mesh.time.until('three voters', () => {
    const agreed = mesh.leader()?.node.core.status.committedConfiguration
    return agreed?.votersOutgoing.length === 0 && agreed.voters.length === 3
  })
  await mesh.time.until('everybody is alive to everybody', () =>
    mesh.nodes.every(({ node }) => node.membership.members().every(({ status }) => status === 'alive')),
  )
})

afterEach(() => {
  expect(mesh.failures).toEqual([])
})

/** The answer of the façade at `name`: a value, or the code of its refusal. */
async function ask<Value>(name: string, work: (at: LegacyMesh) => Promise<Value>): Promise<Value | string> {
  const result = await outcome(mesh, work(legacyMeshAt(mesh, name)))
  return result instanceof CodedError ? result.code : result
}

async function value<Value>(name: string, work: (at: LegacyMesh) => Promise<Value>): Promise<Value> {
  const result = await outcome(mesh, work(legacyMeshAt(mesh, name)))
  if (result instanceof CodedError) throw result
  return result
}

const leader = (): VirtualNode => {
  const found = mesh.leader()
  if (found === undefined) throw new RangeError('somebody leads')
  return found
}
const followers = (): string[] => NAMES.filter((name) => name !== leader().name)
const idsAt = async (name: string) => (await value(name, (at) => at.nodes())).map(({ id }) => id)
const recordAt = async (name: string, id: string) =>
  (await value(name, (at) => at.nodes())).find((node) => node.id === id)

describe('3 nodes: what a legacy client does at one node is there at every other with its answer', () => {
  it('nodes: machines first, then who joined, with the time at which the mesh heard of them', async () => {
    const joined = await value('b', (at) => at.join(record('n1', { provider: 'p' })))
    expect(joined).toEqual({ ...record('n1'), provider: 'p', last_seen_unix_ms: expect.any(Number) })
    expect(joined['last_seen_unix_ms']).toBeGreaterThan(1_700_000_000_000)
    for (const name of NAMES) expect(await idsAt(name)).toEqual(['a', 'b', 'c', 'n1'])
    expect(
      await value('c', (at) => at.heartbeat(record('n1', { pool_id: 'x', version: 'y' }))),
    ).toMatchObject({
      provider: 'p',
      pool_id: 'x',
      version: 'x',
    })
    expect(await ask('a', (at) => at.leave('n1'))).toBe(true)
    expect(await ask('b', (at) => at.leave('n1'))).toBe(false)
    expect(await idsAt('c')).toEqual(['a', 'b', 'c'])
  })

  it('a client that joins under the name of a machine is not listed beside it', async () => {
    expect(await value('b', (at) => at.join(record('a', { provider: 'p' })))).toMatchObject({ provider: 'p' })
    expect(await idsAt('c')).toEqual(['a', 'b', 'c'])
  })

  it('nodes: when the table is full, the one that was silent longest makes room, unless it holds a lease or has an order', async () => {
    const first = ['holder', 'barred', 'silent'] as const
    for (const id of first) await value('a', (at) => at.join(record(id)))
    await value('a', (at) => at.grant('k', 'holder'))
    await value('a', (at) => at.quarantine('barred', true))
    const others = Array.from({ length: LIMITS.legacyNodesMax - first.length }, (_, at) => `n${at}`)
    await Promise.all(others.map((id, at) => value(NAMES[at % 3] ?? '', (node) => node.join(record(id)))))
    await value('c', (at) => at.heartbeat(record('n0')))
    expect(await value('c', (at) => at.join(record('late')))).toMatchObject({ id: 'late' })
    const ids = await idsAt('a')
    expect(ids).toHaveLength(NAMES.length + LIMITS.legacyNodesMax)
    expect(ids).toEqual(expect.arrayContaining(['holder', 'barred', 'late', 'n0']))
    expect(ids).not.toContain('silent')
    await Promise.all(['x', 'y', 'z'].map((id) => value('b', (at) => at.heartbeat(record(id)))))
    expect(await idsAt('c')).toEqual(expect.arrayContaining(['x', 'y', 'z', 'late']))
  })

  it('nodes: a first join keeps the end of a maintenance that it does not claim', async () => {
    const sent = record('n1', { maintenance_until_unix_ms: 0 })
    expect(await value('b', (at) => at.join(sent))).toMatchObject({ maintenance_until_unix_ms: 0 })
    expect(await recordAt('c', 'n1')).toMatchObject({ maintenance_until_unix_ms: 0 })
    const over = record('n2', { maintenance: true, maintenance_until_unix_ms: 1 })
    expect(await value('b', (at) => at.join(over))).not.toHaveProperty('maintenance_until_unix_ms')
  })

  it('messages: delivered here, claimed there, renewed and acknowledged elsewhere', async () => {
    await value('a', (at) => at.join(record('n1')))
    await value('a', (at) => at.join(record('n2')))
    const sent = message({ payload: 'ä', taskKind: 'embed', traceparent: '00-1', dedupeKey: 'k' })
    expect(await ask('a', (at) => at.deliver(sent))).toBe(1)
    expect(await ask('b', (at) => at.deliver(sent))).toBe(1)
    const [listed] = await value('c', (at) => at.messages({ receiver: '2', limit: 64, beforeId: undefined }))
    expect(listed).toEqual({ ...sent, id: 1, createdUnixMs: expect.any(Number) })
    expect(await ask('b', (at) => at.queueStats())).toEqual({
      count: 1,
      byKind: { embed: 1 },
      byPriority: { 128: 1 },
    })
    const claimed = await value('b', (at) => at.claim('2', 'n1'))
    expect(claimed).toMatchObject({ id: 1, payload: 'ä', claim: { nodeId: 'n1' } })
    expect((claimed?.claim?.expiresUnixMs ?? 0) - mesh.time.wall()).toBeGreaterThan(TTL_MS - 500)
    expect(await ask('c', (at) => at.claim('2', 'n2'))).toBeUndefined()
    expect(await value('c', (at) => at.queueStats())).toMatchObject({ count: 0 })
    expect(await ask('a', (at) => at.renewClaim('2', 1, 'n2'))).toBe('mail.not_claimer')
    expect(await ask('a', (at) => at.renewClaim('2', 1, 'n1'))).toBeUndefined()
    expect(await ask('b', (at) => at.acknowledge('2', 1))).toBeUndefined()
    expect(await ask('c', (at) => at.renewClaim('2', 1, 'n1'))).toBe('mail.unknown')
    expect(await ask('c', (at) => at.messages({ receiver: '2', limit: 64, beforeId: undefined }))).toEqual([])
    expect(await ask('c', (at) => at.acknowledge('2', 2 ** 63))).toBe('mail.unknown')
  })

  it('a poll that finds nothing costs no entry in the log', async () => {
    await value('a', (at) => at.join(record('n1')))
    const before = leader().node.core.status.lastIndex
    for (const name of NAMES) expect(await ask(name, (at) => at.claim('2', 'n1'))).toBeUndefined()
    expect(await ask('b', (at) => at.claim('2', 'stranger'))).toBe('claimer.unknown')
    expect(leader().node.core.status.lastIndex).toBe(before)
  })

  it('leases: one holder per key over all nodes, free at the told moment', async () => {
    await value('a', (at) => at.join(record('n1')))
    await value('a', (at) => at.join(record('n2')))
    const lease = await value('b', (at) => at.grant('task:7', 'n1'))
    expect(lease).toMatchObject({ scopeKey: 'task:7', holderNodeId: 'n1' })
    expect(await ask('c', (at) => at.leases())).toEqual([lease])
    expect(await ask('c', (at) => at.grant('task:7', 'n2'))).toBe('lease.held')
    const id = String(lease.leaseId)
    expect(await ask('a', (at) => at.renew(id, 'n2'))).toBe('lease.not_holder')
    expect(await ask('a', (at) => at.renew('x', 'n1'))).toBe('lease.unknown')
    await mesh.time.run(lease.expiresUnixMs - mesh.time.wall())
    expect(await ask('b', (at) => at.leases())).toEqual([])
    const next = await value('c', (at) => at.grant('task:7', 'n2'))
    expect(next.leaseId).toBeGreaterThan(lease.leaseId)
    expect(await ask('b', (at) => at.renew(id, 'n1'))).toBe('lease.unknown')
    expect(await ask('b', (at) => at.release(String(next.leaseId), 'n2'))).toBeUndefined()
    expect(await ask('b', (at) => at.leases())).toEqual([])
  })

  it('the lease of a running task is in the list, and keeps clients out', async () => {
    await value('a', (at) => at.join(record('n1')))
    const submission = mesh
      .get('a')
      .node.submitter.submit(
        { argv: ['sleep', '500'], on: 'b', cwd: undefined, env: {}, timeoutMs: undefined },
        () => Promise.resolve(),
      )
    await mesh.time.until('it runs', () => submission.task.record.state === 'running')
    const key = `task:${submission.task.taskId}`
    expect(await ask('c', (at) => at.leases())).toMatchObject([{ scopeKey: key, holderNodeId: 'b' }])
    expect(await ask('c', (at) => at.grant(key, 'n1'))).toBe('lease.held')
    expect(await ask('c', (at) => at.grant(key, 'b'))).toBe('lease.held')
    await mesh.time.until('it has ended', () => submission.isEnded)
  })

  it('an admin takes a client’s lease back: the key is free at once', async () => {
    await value('a', (at) => at.join(record('n1')))
    await value('a', (at) => at.join(record('n2')))
    const id = String((await value('b', (at) => at.grant('k', 'n1'))).leaseId)
    await value('b', (at) => at.renew(id, 'n1'))
    expect(await ask('c', (at) => at.revoke(id))).toBeUndefined()
    expect(await ask('a', (at) => at.revoke(id))).toBe('lease.unknown')
    expect(await ask('a', (at) => at.grant('k', 'n2'))).toMatchObject({ holderNodeId: 'n2' })
  })

  it('something is used once in the whole mesh', async () => {
    const until = unixMs(mesh.time.wall() + 60_000)
    expect(await ask('a', (at) => at.isUsed('t'))).toBe(false)
    expect(await ask('a', (at) => at.useOnce('t', until))).toBe(true)
    expect(await ask('b', (at) => at.useOnce('t', until))).toBe(false)
    expect(await ask('c', (at) => at.isUsed('t'))).toBe(true)
  })

  it('what is too large for the mesh is refused before it travels', async () => {
    const payload = 'x'.repeat(1_100_000)
    expect(await ask('a', (at) => at.deliver(message({ payload })))).toBe('limit.exceeded')
    expect(await ask('a', (at) => at.deliver(message({ receiver: '1'.repeat(300) })))).toBe('limit.exceeded')
    expect(await ask('a', (at) => at.join(record('n', { provider: payload })))).toBe('limit.exceeded')
    expect(await ask('a', (at) => at.join(record('n'.repeat(300))))).toBe('limit.exceeded')
    const large = 'ä'.repeat(260_000)
    expect(await ask(followers()[0] ?? '', (at) => at.deliver(message({ payload: large })))).toBe(1)
    const [stored] = await value('b', (at) => at.messages({ receiver: '2', limit: 1, beforeId: undefined }))
    expect(stored?.payload).toBe(large)
  })
})

describe('3 nodes: orders about nodes that joined over HTTP', () => {
  it('a quarantine holds at every node when its request is answered, and ends as it began', async () => {
    await value('a', (at) => at.join(record('n1')))
    await value('a', (at) => at.deliver(message()))
    const { leaseId } = await value('a', (at) => at.grant('k', 'n1'))
    await value('b', (at) => at.quarantine('n1', true))
    for (const name of NAMES) {
      expect(await ask(name, (at) => at.claim('2', 'n1'))).toBeUndefined()
      expect(await ask(name, (at) => at.grant('other', 'n1'))).toBe('lease.holder_quarantined')
      expect(await ask(name, (at) => at.renew(String(leaseId), 'n1'))).toBe('lease.holder_quarantined')
      expect(await recordAt(name, 'n1')).toMatchObject({ quarantined: true })
    }
    expect(await ask('c', (at) => at.release(String(leaseId), 'n1'))).toBeUndefined()
    await value('c', (at) => at.quarantine('n1', false))
    expect(await recordAt('a', 'n1')).toMatchObject({ quarantined: false })
    expect(await ask('b', (at) => at.claim('2', 'n1'))).toMatchObject({ id: 1 })
    expect(await ask('b', (at) => at.quarantine('stranger', true))).toBe('member.unknown')
  })

  it('a maintenance ends by itself, and then the record says nothing of it', async () => {
    await value('a', (at) => at.join(record('n1')))
    await value('a', (at) => at.deliver(message()))
    await value('a', (at) => at.claim('2', 'n1'))
    const until = unixMs(mesh.time.wall() + 1000)
    await value('b', (at) => at.maintenance('n1', true, until))
    expect(await recordAt('c', 'n1')).toMatchObject({ maintenance: true, maintenance_until_unix_ms: until })
    expect(await ask('c', (at) => at.renewClaim('2', 1, 'n1'))).toBe('lease.holder_in_maintenance')
    await mesh.time.run(1000)
    expect(await recordAt('c', 'n1')).not.toHaveProperty('maintenance', expect.anything())
    expect(await ask('c', (at) => at.renewClaim('2', 1, 'n1'))).toBeUndefined()
  })

  it('a node that says of itself that it is in maintenance gets no work until an admin lifts that', async () => {
    await value('a', (at) => at.join(record('n1', { maintenance: true })))
    await value('a', (at) => at.deliver(message()))
    expect(await ask('b', (at) => at.grant('k', 'n1'))).toBe('lease.holder_in_maintenance')
    expect(await ask('b', (at) => at.claim('2', 'n1'))).toBeUndefined()
    await value('c', (at) => at.maintenance('n1', false, undefined))
    expect(await recordAt('b', 'n1')).toMatchObject({ maintenance: false })
    expect(await ask('b', (at) => at.grant('k', 'n1'))).toMatchObject({ scopeKey: 'k' })
  })

  it('who leaves and joins again is free, also when a node that was away still knows the order', async () => {
    await value('a', (at) => at.join(record('n1')))
    await value('a', (at) => at.quarantine('n1', true))
    const away = followers()[0] ?? ''
    const [here] = NAMES.filter((name) => name !== away)
    for (const name of NAMES) if (name !== away) mesh.link(away, name, false)
    await value(here ?? '', (at) => at.leave('n1'))
    await value(here ?? '', (at) => at.join(record('n1')))
    for (const name of NAMES) if (name !== away) mesh.link(away, name, true)
    await mesh.time.run(3000)
    for (const name of NAMES) {
      expect(mesh.get(name).node.orders.list()).toEqual([])
      expect(await ask(name, (at) => at.grant(`k-${name}`, 'n1'))).toMatchObject({ holderNodeId: 'n1' })
    }
  })

  /** As `populi admin quarantine n1` gives it. */
  const command = (at: string, on: boolean) => {
    const { orders, authority } = mesh.get(at).node
    const subject = present(authority.machine.peerOf('n1') ?? orders.findGoneClient('n1'), 'n1')
    const request = {
      node: 'n1',
      field: 'quarantine',
      on,
      reason: undefined,
      until: undefined,
      drainMs: undefined,
    } as const
    return outcome(mesh, orders.giveToAll(buildOrderFromRequest(subject, request, mesh.time.wall()), 1000))
  }
  const rejoin = async (at: string) => {
    await value(at, (legacy) => legacy.leave('n1'))
    await value(at, (legacy) => legacy.join(record('n1')))
    await mesh.time.run(500)
  }
  const listEscaped = () =>
    mesh.nodes.map(({ node }) => node.orders.escaped().map((one) => `${one.node} ${one.how}`))

  it('a quarantine that has ended with a leave is reported until the command answers it, also while the client is away', async () => {
    await value('a', (at) => at.join(record('n1')))
    await value('a', (at) => at.quarantine('n1', true))
    await value('a', (at) => at.leave('n1'))
    await mesh.time.run(500)
    expect(listEscaped()).toEqual(NAMES.map(() => ['n1 left']))

    await command('b', true)
    expect(listEscaped()).toEqual([[], [], []])
    await value('a', (at) => at.join(record('n1')))
    expect(await ask('c', (at) => at.grant('k', 'n1'))).toBe('lease.holder_quarantined')
  })

  it('the order of the command stays with the name, also for a node that was away, until any lift ends it for good', async () => {
    await value('a', (at) => at.join(record('n1')))
    await mesh.time.run(100)
    const [away = '', here = ''] = followers()
    for (const name of NAMES) if (name !== away) mesh.link(away, name, false)
    await command(here, true)
    await rejoin(here)
    for (const name of NAMES) if (name !== away) mesh.link(away, name, true)
    await mesh.time.run(3000)
    for (const name of NAMES) {
      expect(await ask(name, (at) => at.grant('k', 'n1'))).toBe('lease.holder_quarantined')
      expect(await recordAt(name, 'n1')).toMatchObject({ quarantined: true })
    }
    await value('a', (at) => at.quarantine('n1', true))
    await rejoin('a')
    expect(await ask('b', (at) => at.grant('k', 'n1'))).toBe('lease.holder_quarantined')

    await value('a', (at) => at.quarantine('n1', false))
    await rejoin('a')
    expect(await ask('b', (at) => at.grant('k', 'n1'))).toMatchObject({ holderNodeId: 'n1' })
    expect(mesh.nodes.map(({ node }) => node.orders.list().length)).toEqual([1, 1, 1])
    expect(listEscaped()).toEqual([[], [], []])
  })

  it('an order about a machine holds for whoever speaks in its name', async () => {
    await value('a', (at) => at.quarantine('b', true))
    expect(await ask('c', (at) => at.grant('k', 'b'))).toBe('lease.holder_quarantined')
    expect(await recordAt('c', 'b')).toMatchObject({ quarantined: true })
  })
})

describe('3 nodes: while nobody leads', () => {
  it('list, statistics and orders go on, everything else is told to come again', async () => {
    await value('a', (at) => at.join(record('n1')))
    await value('a', (at) => at.deliver(message()))
    // After one tick every node has heard of the commit.
    await mesh.time.run(100)
    const [alone = '', other = ''] = followers()
    mesh.kill(leader().name)
    mesh.kill(other)
    expect(await idsAt(alone)).toEqual(['a', 'b', 'c', 'n1'])
    expect(await ask(alone, (at) => at.queueStats())).toMatchObject({ count: 1 })
    expect(await ask(alone, (at) => at.quarantine('n1', true))).toBeUndefined()
    expect(await recordAt(alone, 'n1')).toMatchObject({ quarantined: true })
    expect(await ask(alone, (at) => at.grant('k', 'n1'))).toBe('authority.no_leader')
    expect(await ask(alone, (at) => at.leases())).toBe('authority.no_leader')
    expect(await ask(alone, (at) => at.deliver(message()))).toBe('authority.no_leader')
  })

  it('the leader is killed with a request under way: it is answered by the next one, and done once', async () => {
    const [one = '', other = ''] = followers()
    const delivered = Array.from({ length: 20 }, (_, at) =>
      outcome(mesh, legacyMeshAt(mesh, one).deliver(message({ payload: String(at) }))),
    )
    mesh.get(one).time.after(1, () => mesh.kill(leader().name))
    const ids = await Promise.all(delivered)
    expect(ids.toSorted((left, right) => Number(left) - Number(right))).toEqual(
      Array.from({ length: 20 }, (_, at) => at + 1),
    )
    const stored = await value(other, (at) => at.messages({ receiver: '2', limit: 64, beforeId: undefined }))
    expect(stored).toHaveLength(20)
  })

  it('after a change of leader a lease that is over is neither given away early nor called held', async () => {
    await value('a', (at) => at.join(record('n1')))
    await value('a', (at) => at.join(record('n2')))
    const lease = await value('a', (at) => at.grant('k', 'n1'))
    await mesh.time.run(TTL_MS - 500)
    const [one = ''] = followers()
    mesh.kill(leader().name)
    await mesh.time.until('another leads', () => mesh.leader() !== undefined)
    await mesh.time.run(Math.max(0, lease.expiresUnixMs - mesh.time.wall()))
    expect(await ask(one, (at) => at.grant('k', 'n2'))).toBe('operation.timeout')
    // The holder can still renew the lease, so it is listed, with an end in the future.
    const [listed] = await value(one, (at) => at.leases())
    expect(listed).toMatchObject({ leaseId: lease.leaseId, holderNodeId: 'n1' })
    expect(listed?.expiresUnixMs).toBeGreaterThan(mesh.time.wall())
    await mesh.time.run(TTL_MS)
    expect(await ask(one, (at) => at.leases())).toEqual([])
    expect(await ask(one, (at) => at.grant('k', 'n2'))).toMatchObject({ holderNodeId: 'n2' })
  })
})
