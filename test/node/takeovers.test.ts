/** A mesh goes on after it has lost the majority of its voters for ever (ADR 0050). */
import { afterEach, describe, expect, it } from 'vitest'
import { type LeaseId, type PeerId, type ScopeKey, toCodedError } from '../../src/base/index.ts'
import type { Submission } from '../../src/node/submitter/submission.ts'
import type { RaftMessage } from '../../src/raft/index.ts'
import { done, expel, expellingAt } from './support/expelling.ts'
import { peerOf, TEST_CONFIG, VirtualMesh, type VirtualNode } from './support/virtual-mesh.ts'

let mesh: VirtualMesh

const SPAN_MS = TEST_CONFIG.leaseTtlMs * (1 + TEST_CONFIG.driftRatio)

function votersAt({ node }: VirtualNode): readonly PeerId[] {
  const { voters, votersOutgoing } = node.core.status.committedConfiguration
  return votersOutgoing.length === 0 ? voters : []
}

async function start(names: readonly string[], voters: number): Promise<void> {
  mesh = await VirtualMesh.start(names)
  await mesh.time.until(`${voters} voters`, () => {
    const leader = mesh.leader()
    return leader !== undefined && votersAt(leader).length === voters
  })
  await mesh.time.until('everybody is alive to everybody', () =>
    mesh.nodes.every(({ node }) => node.membership.members().every(({ status }) => status === 'alive')),
  )
  await mesh.time.run(1000)
}

/** @returns the lease id, which is the fencing token. */
async function grant(at: string, key: string, holder = at): Promise<number> {
  const { leaseTtlMs: ttlMs } = TEST_CONFIG
  const command = { type: 'lease.grant', scopeKey: key as ScopeKey, holder: peerOf(holder), ttlMs } as const
  const { answer } = await done(mesh, mesh.get(at).node.client.execute(command, 3000))
  return answer.id
}

const submit = (at: string, on: string | undefined, argv: readonly string[], attached = false): Submission =>
  mesh
    .get(at)
    .node.submitter.submit(
      { argv: [...argv], on, cwd: undefined, env: {}, timeoutMs: undefined, attached },
      () => Promise.resolve(),
    )

const isRunning = ({ task }: Submission): boolean => task.record.state === 'running'

/** All running nodes follow one leader and have the same state. */
const agree = (): boolean => {
  const up = mesh.nodes.filter((entry) => entry.up)
  const states = up.map(({ node }) => `${node.core.leader} ${node.authority.machine.appliedIndex}`)
  return mesh.leader() !== undefined && new Set(states).size === 1
}

afterEach(() => {
  expect(mesh.overlaps()).toEqual([])
  expect(mesh.failures).toEqual([])
})

describe('2 machines, and the one with the only vote is lost', () => {
  it('the other takes over: new tasks start at once, and tokens are higher than ever', async () => {
    await start(['desk', 'attic'], 1)
    const before = await grant('attic', 'task:1')
    const old = submit('attic', 'desk', ['forever'])
    await mesh.time.until('it runs', () => isRunning(old))
    mesh.kill('desk')
    await mesh.time.run(500)
    const plan = await done(mesh, expellingAt(mesh, 'attic').plan({ nodes: ['desk'] }))
    expect(plan.takeover).toMatchObject({
      by: 'attic',
      isHere: true,
      silent: [],
      voters: ['desk'],
      lostVoters: ['desk'],
    })
    const began = mesh.time.now()
    expect(await expel(mesh, 'attic', 'desk')).toMatchObject({
      votes: 'enough',
      takeover: { by: 'attic' },
    })
    expect(mesh.time.now() - began).toBeLessThan(1000)
    const { node, events } = mesh.get('attic')
    expect(events.map(({ type }) => type)).toContain('authority:taken_over')
    expect(votersAt(mesh.get('attic'))).toEqual([peerOf('attic')])

    const fresh = submit('attic', 'attic', ['forever'])
    await mesh.time.until('a new task runs', () => isRunning(fresh), 1000)
    const token = fresh.task.record.attempt?.leaseId ?? 0
    expect(token).toBeGreaterThan(before)
    expect(String(token).length).toBeLessThanOrEqual(15)
    // The old leader may have granted these keys a moment before it was lost.
    expect(await grant('attic', 'task:2').catch(toCodedError)).toMatchObject({ code: 'lease.held' })
    await mesh.time.until('the wait is over', () => node.authority.machine.takeoverWait === undefined)
    expect(mesh.time.now() - began).toBeLessThan(SPAN_MS + 1000)
    expect(await grant('attic', 'task:2')).toBeGreaterThan(token)
    await mesh.time.until('the lost task runs again', () => isRunning(old), 30_000)
    expect(old.task.record.attempt?.nodeId).toBe('attic')
    for (const submission of [old, fresh]) submission.cancel()
    await mesh.time.run(3000)
  })

  it('a key that its holder releases during the wait is not granted yet', async () => {
    await start(['desk', 'attic'], 1)
    const leaseId = (await grant('attic', 'backup')) as LeaseId
    mesh.kill('desk')
    await mesh.time.run(500)
    await expel(mesh, 'attic', 'desk')
    const { client } = mesh.get('attic').node
    // The old leader may have had this release, too, and granted the key to somebody else.
    const released = client.execute({ type: 'lease.release', leaseId }, 3000)
    expect(await grant('attic', 'backup').catch(toCodedError)).toMatchObject({ code: 'lease.held' })
    await done(mesh, released)
    expect(await grant('attic', 'backup').catch(toCodedError)).toMatchObject({ code: 'lease.held' })
  })

  it('nothing waits when the lost machine was gone for longer than any lease', async () => {
    await start(['desk', 'attic'], 1)
    mesh.kill('desk')
    await mesh.time.run(SPAN_MS + 5000)
    expect(await expel(mesh, 'attic', 'desk')).toMatchObject({ takeover: { waitMs: 0 } })
    expect(mesh.get('attic').node.authority.machine.takeoverWait).toBeUndefined()
    expect(await grant('attic', 'task:1')).toBeGreaterThan(0)
  })

  it('a crash at any moment of the takeover leaves the old state or the new one', async () => {
    const outcomes = new Set<boolean>()
    for (let afterMs = 0; afterMs <= 100; afterMs += 10) {
      await start(['desk', 'attic'], 1)
      const before = await grant('attic', 'task:1')
      mesh.kill('desk')
      await mesh.time.run(500)
      const { disk } = mesh.get('attic')
      disk.beforeWrite = () => new Promise((resolve) => mesh.time.after(15, resolve))
      void expellingAt(mesh, 'attic')
        .expel({ nodes: ['desk'] })
        .catch(() => undefined)
      await mesh.time.run(afterMs)
      mesh.kill('attic')
      disk.beforeWrite = undefined
      await mesh.boot('attic')
      const { node } = mesh.get('attic')
      const isNew = votersAt(mesh.get('attic')).includes(peerOf('attic'))
      outcomes.add(isNew)
      expect(node.authority.machine.takeoverWait !== undefined).toBe(isNew)
      await expel(mesh, 'attic', 'desk')
      await mesh.time.until('it leads', () => node.authority.governs)
      // After the restart, nobody could say that this entry was committed.
      expect(node.authority.machine.leases().some(({ leaseId }) => leaseId === before)).toBe(true)
      await mesh.time.until(
        'the wait is over',
        () => node.authority.machine.takeoverWait === undefined,
        20_000,
      )
      expect(await grant('attic', 'task:2')).toBeGreaterThan(before)
    }
    expect([...outcomes].sort()).toEqual([false, true])
  })
})

describe('5 machines with 5 voters, of which 3 are lost', () => {
  it('the one with the newest copy takes over, and the rest vote again', async () => {
    await start(['a', 'b', 'c', 'd', 'e'], 5)
    const leader = mesh.leader()?.name ?? ''
    const [behind = '', newest = '', ...lost] = ['a', 'b', 'c', 'd', 'e'].filter((name) => name !== leader)
    for (const name of [leader, newest, ...lost]) mesh.silence(name, behind)
    const before = await grant(leader, 'task:1')
    await mesh.time.run(100)
    for (const name of [leader, ...lost]) mesh.kill(name)
    mesh.restore(newest, behind)
    await mesh.time.run(2000)
    const { takeover, votes } = await expel(mesh, behind, leader, ...lost)
    expect([takeover?.by, votes]).toEqual([newest, 'enough'])
    await mesh.time.until('both agree', agree, 20_000)
    const { machine } = mesh.get(behind).node.authority
    expect(machine.leases().some(({ leaseId }) => leaseId === before)).toBe(true)
  })

  it('one that is merely off is no reason to take over, and is named', async () => {
    await start(['a', 'b', 'c', 'd', 'e'], 5)
    for (const name of ['b', 'c', 'd']) mesh.kill(name)
    await mesh.time.run(20_000)
    expect(await expel(mesh, 'a', 'b', 'c')).toMatchObject({
      votes: 'stopped',
      missingVoters: ['d'],
      takeover: undefined,
    })
    await mesh.boot('d')
    await mesh.time.until('there is a leader', () => mesh.leader() !== undefined, 20_000)
    await mesh.time.until(
      'the others vote',
      () => votersAt(mesh.leader() as VirtualNode).length === 3,
      20_000,
    )
  })
})

describe('a machine that was away during the takeover', () => {
  it('follows when it comes back, and its newer entries are gone', async () => {
    await start(['a', 'b', 'c'], 3)
    for (const name of ['a', 'b']) mesh.silence(name, 'c')
    await mesh.time.run(5000)
    const { takeover } = await expel(mesh, 'c', 'a', 'b')
    expect(takeover).toMatchObject({ by: 'c', lostVoters: ['a', 'b'] })
    await mesh.time.until('c leads', () => mesh.get('c').node.authority.governs)
    for (const name of ['a', 'b']) mesh.restore(name, 'c')
    await mesh.time.run(10_000)
    // The expelled ones go on by themselves, and c does not hear them.
    expect(mesh.get('c').node.authority.governs).toBe(true)
    expect(['a', 'b'].some((name) => mesh.get(name).node.authority.governs)).toBe(true)
    expect(votersAt(mesh.get('c'))).toEqual([peerOf('c')])
  })

  it('a thief takes over: the others keep their leader, or get one back with the same command', async () => {
    await start(['a', 'b', 'c', 'd', 'e'], 5)
    mesh.kill('e')
    for (const name of ['a', 'b', 'c']) mesh.link(name, 'd', false)
    await expel(mesh, 'a', 'd')
    await expel(mesh, 'd', 'a', 'b', 'c')
    await mesh.time.run(5000)
    const hasLeader = () => ['a', 'b', 'c'].some((name) => mesh.get(name).node.authority.governs)
    expect([hasLeader(), mesh.get('d').node.authority.governs]).toEqual([true, true])
    // A machine that had followed the thief tells them of his term.
    const updates = {
      type: 'heartbeat-response',
      from: peerOf('e'),
      term: mesh.get('d').node.core.status.term,
      round: 0,
    }
    for (const name of ['a', 'b', 'c'])
      mesh.get(name).node.core.step({ ...updates, to: peerOf(name) } as RaftMessage)
    await mesh.time.run(10_000)
    expect(hasLeader()).toBe(false)
    expect(await expel(mesh, 'a', 'd')).toMatchObject({ votes: 'enough' })
    await mesh.time.until('there is a leader', hasLeader)
  })

  it.each([
    ['far apart', 30_000],
    ['almost at once', 1],
  ])(
    'two takeovers on two sides, %s: the later one wins, and no leader outbids the other',
    async (_, apartMs) => {
      await start(['desk', 'b', 'c', 'd', 'e'], 5)
      for (const name of ['c', 'd', 'e']) mesh.kill(name)
      mesh.kill('desk')
      mesh.link('b', 'c', false)
      mesh.link('b', 'e', false)
      await mesh.boot('c')
      await mesh.time.run(2000)
      const lost = ['desk', 'd', 'e']
      const first = expellingAt(mesh, 'b').expel({ nodes: lost })
      await mesh.time.run(apartMs)
      const second = expellingAt(mesh, 'c').expel({ nodes: lost })
      await done(mesh, Promise.all([first, second]))
      const [one, other] = ['b', 'c'].map((name) => mesh.get(name).node)
      expect([one?.authority.governs, other?.authority.governs]).toEqual([true, true])
      await mesh.time.run(SPAN_MS + 2000)
      const token = await grant('c', 'task:7')
      mesh.link('b', 'c', true)
      await mesh.time.until('they agree', agree, 30_000)
      expect(mesh.leader()?.name).toBe('c')
      expect(one?.authority.machine.leases().some(({ leaseId }) => leaseId === token)).toBe(true)
      const { term } = mesh.get('c').node.core.status
      await mesh.time.run(10_000)
      expect(mesh.get('c').node.core.status.term).toBe(term)
    },
  )
})
