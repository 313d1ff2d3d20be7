/** What expelling a machine means at every node (ADR 0047). */

import { afterEach, describe, expect, it } from 'vitest'
import { encode, type PeerId, toCodedError, unixMs } from '../../src/base/index.ts'
import { encodeOrderStatement, type OrderStatement } from '../../src/membership/index.ts'
import type { ExpulsionView } from '../../src/node/control/views/expulsion-view.ts'
import type { Submission } from '../../src/node/submitter/submission.ts'
import { done as doneIn, expel as expelIn, expellingAt } from './support/expelling.ts'
import { standInKeys } from './support/order-keys.ts'
import { raw } from './support/rpc-pair.ts'
import { entryOf, peerOf, VirtualMesh, type VirtualNode } from './support/virtual-mesh.ts'

let mesh: VirtualMesh

async function start(names: readonly string[], voters: number): Promise<void> {
  mesh = await VirtualMesh.start(names)
  await mesh.time.until(`${voters} voters`, () => votersNow().length === voters)
  await mesh.time.until('everybody is alive to everybody', () =>
    mesh.nodes.every(({ node }) => node.membership.members().every(({ status }) => status === 'alive')),
  )
}

function votersNow(): readonly PeerId[] {
  const configuration = mesh.leader()?.node.core.status.committedConfiguration
  return configuration?.votersOutgoing.length === 0 ? configuration.voters : []
}

const done = <Value>(work: Promise<Value>): Promise<Value> => doneIn(mesh, work)

const expel = (at: string, ...nodes: readonly string[]): Promise<ExpulsionView> => expelIn(mesh, at, ...nodes)

const submit = (at: string, on: string): Submission =>
  mesh.get(at).node.submitter.submit(
    {
      argv: ['forever'],
      on,
      cwd: undefined,
      env: {},
      timeoutMs: undefined,
      demand: { noWait: true },
    },
    () => Promise.resolve(),
  )

const isOutAt = (at: string, name: string): boolean =>
  mesh.get(at).node.orders.isOut(peerOf(name)) && !mesh.get(at).transport.isConnected(peerOf(name))

afterEach(() => {
  expect(mesh.overlaps()).toEqual([])
  expect(mesh.failures).toEqual([])
})

describe('4 machines, and the one with a vote is stolen', () => {
  it.each([
    ['follows', false],
    ['leads', true],
  ])('%s: all others refuse it at once, end its work, and replace its vote', async (_, leads) => {
    await start(['a', 'b', 'c', 'd'], 3)
    const isStolen = ({ peer, node }: VirtualNode): boolean =>
      votersNow().includes(peer) && node.authority.governs === leads
    const stolen = mesh.nodes.find(isStolen)?.name ?? ''
    const rest = ['a', 'b', 'c', 'd'].filter((name) => name !== stolen)
    const [desk = '', worker = '', other = ''] = rest
    const own = submit(stolen, worker)
    const there = submit(desk, stolen)
    await mesh.time.until('both run', () => [own, there].every(({ task }) => task.record.state === 'running'))
    await done(
      mesh.get(desk).node.client.execute(
        {
          type: 'invite.create',
          inviteId: 'open',
          derivedKey: new Uint8Array(1),
          expiresUnixMs: unixMs(9e15),
        },
        5000,
      ),
    )
    await done(
      mesh.get(stolen).node.orders.give({
        subject: peerOf(other),
        field: 'quarantine',
        on: true,
        reason: undefined,
      }),
    )
    await mesh.time.run(100)
    const began = mesh.time.now()
    const outcome = await expel(desk, stolen)
    expect(outcome).toMatchObject({
      expelled: [stolen],
      confirmed: [worker, other].sort(),
      silent: [],
      outdated: [],
      votes: 'enough',
      invites: 1,
      orders: [{ node: other, field: 'quarantine' }],
      isHeard: true,
    })
    expect(outcome.leasesEndInMs).toBeGreaterThan(0)
    expect(rest.every((name) => isOutAt(name, stolen))).toBe(true)
    await mesh.time.until('its task has ended', () => mesh.get(worker).node.worker.running === 0)
    expect(mesh.time.now() - began).toBeLessThan(2000)
    expect(mesh.get(desk).node.orders.adminState(peerOf(other)).isQuarantined).toBe(false)

    await mesh.time.until('it has no vote', () => {
      const voters = votersNow()
      return voters.length === 3 && !voters.includes(peerOf(stolen))
    })
    const { machine } = mesh.get(desk).node.authority
    await mesh.time.until('the invite is void', () => machine.invite('open')?.usedBy !== undefined)
    await mesh.time.until(
      'the task runs elsewhere',
      () => there.task.record.attempt?.nodeId !== stolen,
      30_000,
    )
    there.cancel()
    own.cancel()
    await mesh.time.run(5000)
    expect(mesh.get(stolen).transport.connectedPeers()).toEqual([])
  })

  it('a machine that was off hears of it at its first contact, even with the stolen one around', async () => {
    await start(['a', 'b', 'c', 'd'], 3)
    mesh.kill('c')
    expect(await expel('a', 'd')).toMatchObject({ confirmed: ['b'], silent: ['c'] })
    await mesh.boot('c')
    await mesh.time.until('it is connected', () => mesh.get('c').transport.isConnected(peerOf('b')))
    await mesh.time.run(100)
    expect(isOutAt('c', 'd')).toBe(true)
    // Also after a restart, before it meets anybody.
    mesh.kill('c')
    await mesh.boot('c')
    expect(isOutAt('c', 'd')).toBe(true)
  })

  it('an invite that was open stays void after a restart, even if no leader has used it up yet', async () => {
    await start(['a', 'b', 'c', 'd'], 3)
    const derivedKey = new Uint8Array(1)
    const invite = {
      type: 'invite.create',
      inviteId: 'open',
      derivedKey,
      expiresUnixMs: unixMs(9e15),
    } as const
    await done(mesh.get('a').node.client.execute(invite, 5000))
    await mesh.time.run(1000)
    for (const name of ['b', 'c']) mesh.kill(name)
    await expel('a', 'd')
    mesh.kill('a')
    await mesh.boot('a')
    const { expulsions, authority } = mesh.get('a').node
    expect(authority.machine.invite('open')?.usedBy).toBeUndefined()
    expect(expulsions.hasEnded('open')).toBe(true)
  })

  it('an invite ends at the machine that made it, even if the log brings it after the expulsion and two restarts', async () => {
    await start(['a', 'b', 'c', 'd'], 3)
    const restart = async () => {
      mesh.kill('a')
      await mesh.boot('a')
    }
    mesh.get('a').node.expulsions.inviting('early')
    await mesh.time.run(100)
    await restart()
    await expel('a', 'd')
    mesh.get('a').node.expulsions.inviting('late')
    await mesh.time.run(100)
    await restart()
    const { expulsions } = mesh.get('a').node
    expect(['early', 'late'].map((id) => expulsions.hasEnded(id))).toEqual([true, false])
  })

  it('the leader lets nobody join with an invite that has ended, whichever node admits the machine', async () => {
    await start(['a', 'b', 'c', 'd'], 3)
    const derivedKey = new Uint8Array(1)
    const invite = {
      type: 'invite.create',
      inviteId: 'open',
      derivedKey,
      expiresUnixMs: unixMs(9e15),
    } as const
    const { client } = mesh.get('a').node
    await done(client.execute(invite, 5000))
    await mesh.time.run(1000)
    const stolen = mesh.nodes.find(({ name, node }) => name !== 'a' && !node.authority.governs)?.name ?? ''
    void mesh.get('a').node.orders.give({
      subject: peerOf(stolen),
      field: 'expel',
      on: true,
      reason: undefined,
    })
    // The leader has heard of it, and has not used the invite up yet.
    await mesh.time.until('the leader knows', () => mesh.leader()?.node.expulsions.hasEnded('open') === true)
    const admit = { type: 'roster.admit', inviteId: 'open', entry: entryOf('ghost') } as const
    expect(await done(client.execute(admit, 5000)).catch(toCodedError)).toMatchObject({
      code: 'enrol.invite_used',
    })
    expect(mesh.get('a').registry.isKnown(peerOf('ghost'))).toBe(false)
  })

  it('a machine that only the stolen one has told of is known to nobody else, and is dropped', async () => {
    await start(['a', 'b', 'c', 'd'], 3)
    const tell = mesh
      .get('d')
      .node.rpc.request(
        peerOf('b'),
        raw('roster.tell'),
        encode({ entries: [entryOf('ghost')], more: false }),
        1000,
      )
    await done(tell)
    await mesh.time.run(1000)
    const knowing = () =>
      ['a', 'b', 'c'].filter((name) => mesh.get(name).registry.isAdmitted(peerOf('ghost')))
    expect(knowing()).toEqual(['b'])
    await expel('a', 'd')
    expect(knowing()).toEqual([])
    expect(mesh.get('b').registry.isAdmitted(peerOf('c'))).toBe(true)
  })
})

describe('a machine that only the stolen one has told of', () => {
  it.each([
    ['itself', 'new'],
    ['through a machine that it has told of', 'newer'],
  ])(
    'stays when it expels the stolen one %s, until a better known machine does that too',
    async (_, issuer) => {
      await start(['a', 'b', 'c', 'd'], 3)
      const { registry } = mesh.get('b')
      registry.add([entryOf('new'), entryOf('ghost')], peerOf('d'))
      registry.add([entryOf('newer')], peerOf('new'))
      const statement = encodeOrderStatement({
        version: 1,
        scopeId: 'scope',
        issuer: peerOf(issuer),
        subject: peerOf('d'),
        wallMs: mesh.time.wall(),
        counter: 0,
        field: 'expel',
        on: true,
      } as OrderStatement)
      const orders = [{ statement, signature: standInKeys(peerOf(issuer)).sign(statement) }]
      await done(
        mesh
          .get('c')
          .node.rpc.request(peerOf('b'), raw('orders.tell'), encode({ orders, fresh: true }), 1000),
      )
      const admitted = () =>
        ['d', 'new', 'newer', 'ghost'].filter((name) => registry.isAdmitted(peerOf(name)))
      expect(admitted()).toEqual(['new', 'newer'])
      await expel('a', 'd')
      expect(admitted()).toEqual([])
    },
  )

  it('takes its own orders along when it is dropped', async () => {
    await start(['a', 'b', 'c', 'd'], 3)
    const { rpc } = mesh.get('d').node
    const entries = { entries: [entryOf('ghost')], more: false }
    await done(rpc.request(peerOf('b'), raw('roster.tell'), encode(entries), 1000))
    const order = { version: 1, scopeId: 'scope', issuer: peerOf('ghost'), subject: peerOf('a') } as const
    const time = { wallMs: mesh.time.wall(), counter: 0 }
    const orders = ['expel', 'retire'].map((field) => {
      const statement = encodeOrderStatement({ ...order, ...time, field, on: true } as OrderStatement)
      return { statement, signature: standInKeys(peerOf('ghost')).sign(statement) }
    })
    await done(rpc.request(peerOf('b'), raw('orders.tell'), encode({ orders, fresh: true }), 1000))
    await mesh.time.until('b believes it', () => isOutAt('b', 'a'))
    await expel('b', 'd')
    await mesh.time.until('a is back', () => mesh.get('b').transport.isConnected(peerOf('a')))
    expect(mesh.get('b').node.orders.adminState(peerOf('a')).isRetired).toBe(false)
    mesh.kill('b')
    await mesh.boot('b')
    expect(mesh.get('b').node.orders.adminState(peerOf('a')).isRetired).toBe(false)
  })
})

describe('two machines that expel each other', () => {
  it('are both out, the command names a third one, and there the same command decides', async () => {
    await start(['a', 'b', 'c', 'd'], 3)
    // The thief is faster, and only c hears it.
    for (const name of ['a', 'b']) mesh.link('d', name, false)
    mesh.link('c', 'a', false)
    mesh.link('c', 'b', false)
    await expel('d', 'a')
    await mesh.time.run(10_000)
    expect(await expel('a', 'd')).toMatchObject({ confirmed: ['b'], isHeard: true })
    expect(isOutAt('c', 'a')).toBe(true)
    for (const name of ['a', 'b']) mesh.link('c', name, true)
    await mesh.time.until('all know both', () =>
      ['b', 'c'].every((at) => isOutAt(at, 'a') && isOutAt(at, 'd')),
    )
    const { confirmed, isHeard, repeatOn = '' } = await expel('a', 'd')
    expect([confirmed, isHeard]).toEqual([[], false])
    expect(['b', 'c']).toContain(repeatOn)
    await expel(repeatOn, 'd')
    await mesh.time.until('a is back', () => ['b', 'c'].every((at) => !isOutAt(at, 'a') && isOutAt(at, 'd')))
    await mesh.time.until('a is connected', () => mesh.get('a').transport.connectedPeers().length === 2)
    expect(isOutAt('a', 'd')).toBe(true)
  })
})

describe('a machine that leaves', () => {
  it('gives up the only vote first, and hears that the others know it', async () => {
    await start(['a', 'b'], 1)
    expect(votersNow()).toEqual([peerOf('a')])
    expect(await expel('a', 'a')).toMatchObject({ confirmed: ['b'], silent: [], votes: 'enough' })
    await mesh.time.run(1000)
    expect(mesh.get('b').transport.connectedPeers()).toEqual([])
    expect(mesh.get('b').node.authority.governs).toBe(true)
  })

  it('stays while the others have no majority without it, unless it is forced', async () => {
    await start(['a', 'b'], 1)
    mesh.link('a', 'b', false)
    expect(await expel('a', 'a').catch(toCodedError)).toMatchObject({ code: 'leave.vote_needed' })
    expect(mesh.get('a').node.orders.adminState(peerOf('a')).isRetired).toBe(false)
    const forced = expellingAt(mesh, 'a').expel({ nodes: ['a'], force: true })
    expect(await done(forced)).toMatchObject({ expelled: ['a'], votes: 'stopped' })
  })

  it('is still believed about the machines that it has told of, until another one expels it', async () => {
    await start(['a', 'b', 'c', 'd'], 3)
    const { registry } = mesh.get('b')
    registry.add([entryOf('late')], peerOf('d'))
    await expel('d', 'd')
    expect([registry.isAdmitted(peerOf('d')), registry.isAdmitted(peerOf('late'))]).toEqual([false, true])
    await expel('a', 'd')
    expect(registry.isAdmitted(peerOf('late'))).toBe(false)
  })

  it('must not bring back a machine that only it has expelled', async () => {
    await start(['a', 'b', 'c'], 3)
    await expel('a', 'c')
    const refusal = await expel('a', 'a').catch(toCodedError)
    expect(refusal).toMatchObject({ code: 'order.sole_expulsion' })
    await expel('b', 'c')
    expect(await expel('a', 'a')).toMatchObject({ expelled: ['a'], confirmed: ['b'] })
    expect(isOutAt('b', 'c')).toBe(true)
  })
})
