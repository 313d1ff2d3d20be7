/** Invites and enrolment between machines with real keys. The replicated state is real, too; only its way is short. */
import { expect, test } from 'vitest'
import type { AuthorityCommand } from '../../../src/authority/commands.ts'
import { AuthorityStateMachine, encodeProposal, type RosterEntry } from '../../../src/authority/index.ts'
import {
  CodedError,
  LIMITS,
  logIndex,
  nodeId,
  type PeerId,
  PROTOCOL_NUMBER,
  silentLogger,
  term,
  unixMs,
} from '../../../src/base/index.ts'
import { verifyEnrolAnswer } from '../../../src/node/identity/enrol-answer.ts'
import { createEnrolRequest } from '../../../src/node/identity/enrol-request.ts'
import { type Identity, issueCredential, parseInvite, SigningKey } from '../../../src/node/identity/index.ts'
import { scopeIdOfRootKey } from '../../../src/node/identity/scope.ts'
import { peerIdOfPublicKey } from '../../../src/node/identity/signing-key.ts'
import { EnrolmentService } from '../../../src/node/joining/enrolment.ts'
import { MemberRegistry } from '../../../src/node/members/member-registry.ts'
import { verifyRosterEntry } from '../../../src/node/open-node.ts'
import { TestClock, withWrongSecret } from '../identity/fixtures.ts'

const MINUTE = 60_000
const DAY = 24 * 60 * MINUTE

interface Host {
  readonly identity: Identity
  readonly registry: MemberRegistry
  readonly enrolment: EnrolmentService
}

class Mesh {
  readonly clock = new TestClock()
  readonly machine = new AuthorityStateMachine({ appliedIndex: logIndex(0), records: new Map() })
  readonly rootKey = SigningKey.generate()
  readonly hosts: Host[] = []

  constructor() {
    const { rootKey, clock } = this
    const key = SigningKey.generate()
    const peerId = peerIdOfPublicKey(key.publicKey)
    const fields = { peerId, nodeId: nodeId('desk'), roles: ['mesh' as const], nowUnixMs: clock.wallMs }
    const signed = issueCredential(rootKey, fields)
    const entry: RosterEntry = { peer: peerId, nodeId: fields.nodeId, ...signed, addresses: [] }
    const scopeId = scopeIdOfRootKey(rootKey.publicKey)
    const identity = { scopeId, peerId, key, nodeId: fields.nodeId, rootPublicKey: rootKey.publicKey }
    this.addHost(identity as Identity, [entry])
    this.apply({ type: 'roster.found', entry })
  }

  get desk(): Host {
    return this.hosts[0] as Host
  }

  /** As the leader does it. */
  async execute(command: AuthorityCommand, requester: PeerId) {
    if (command.type === 'roster.admit') this.desk.registry.checkAdmission(command.entry)
    const answer = this.apply(command, requester)
    if (!answer.ok) throw new CodedError(answer.code as 'enrol.invite_used', answer.details)
    return { answer }
  }

  /** What `populi join` does, and then the start of the new node. */
  async join(host: Host, text: string, name: string, version = PROTOCOL_NUMBER): Promise<Host> {
    const invite = parseInvite(text)
    const key = SigningKey.generate()
    const request = createEnrolRequest(invite, key, { nodeId: nodeId(name), addresses: [] }, version)
    const answer = await host.enrolment.enrol(request, '127.0.0.1')
    const context = { url: 'http://desk', nowUnixMs: this.clock.wallMs }
    const enrolled = verifyEnrolAnswer(invite, request, answer, context)
    const { peerId, scopeId } = request
    const identity = { ...enrolled, scopeId, peerId, key, nodeId: request.nodeId }
    return this.addHost(identity, this.machine.roster())
  }

  private apply(command: AuthorityCommand, requester = this.desk.identity.peerId) {
    const { machine, clock } = this
    const data = encodeProposal({ requester, atUnixMs: clock.wall(), command })
    const { answer, events } = machine.apply(logIndex(machine.appliedIndex + 1), term(1), data)
    for (const event of events)
      if (event.type === 'peer-admitted') for (const { registry } of this.hosts) registry.add([event.entry])
    return answer
  }

  private addHost(identity: Identity, roster: readonly RosterEntry[]): Host {
    const { machine, clock } = this
    const registry = new MemberRegistry({
      verify: (entry) => verifyRosterEntry(identity, entry),
      save: () => Promise.resolve(),
      logger: silentLogger,
    })
    registry.add(roster)
    const enrolment = new EnrolmentService({
      identity,
      version: '0.8.0',
      authority: { execute: (command: AuthorityCommand) => this.execute(command, identity.peerId) },
      driver: { machine },
      registry,
      members: () => [],
      isRetired: () => false,
      isOut: () => false,
      expulsions: { hasEnded: () => false, inviting: () => undefined },
      addresses: { addressesOf: () => [] },
      ownAddresses: () => [],
      urls: () => ['http://127.0.0.1:9847'],
      clock,
      authorityNow: () => clock.wall(),
      logger: silentLogger,
    } as unknown as ConstructorParameters<typeof EnrolmentService>[0])
    const host = { identity, registry, enrolment }
    this.hosts.push(host)
    return host
  }
}

const ttlMs = 15 * MINUTE
const rolesAt = ({ registry }: Host) =>
  registry.list().map(({ nodeId: name, peer }) => [name, registry.roleOf(peer)])

test('a machine that never had a vote or the root key admits another one, and every machine accepts it', async () => {
  const mesh = new Mesh()
  const nas = await mesh.join(mesh.desk, (await mesh.desk.enrolment.invite({ ttlMs })).invite, 'nas')
  const { invite } = await nas.enrolment.invite({ ttlMs })
  expect(invite).toMatch(/^populi2\./)
  const box = await mesh.join(nas, invite, 'box')
  const all = ['desk', 'nas', 'box'].map((name) => [name, 'admin'])
  expect([mesh.desk, nas, box].map(rolesAt)).toEqual([all, all, all])
  expect(
    verifyRosterEntry(box.identity, mesh.machine.rosterEntry(box.identity.peerId) as RosterEntry),
  ).toMatchObject({ issuer: nas.identity.peerId, endUnixMs: undefined })
})

test('the invite decides about role and duration, and the machine is out everywhere when its time is over', async () => {
  const mesh = new Mesh()
  const { invite } = await mesh.desk.enrolment.invite({ ttlMs, role: 'worker', forMs: 7 * DAY })
  mesh.clock.wallMs += 10 * MINUTE
  const box = await mesh.join(mesh.desk, invite, 'box')
  const { peerId } = box.identity
  const { registry } = mesh.desk
  expect([registry.roleOf(peerId), registry.endOf(peerId)]).toEqual(['worker', mesh.clock.wallMs + 7 * DAY])
  const gone: PeerId[] = []
  registry.onGone((peers) => gone.push(...peers))
  for (const ms of [7 * DAY - 1, 1]) {
    expect([registry.isAdmitted(peerId), gone]).toEqual([true, []])
    mesh.clock.wallMs += ms
    registry.endTimes(mesh.clock.wall(), mesh.desk.identity.peerId)
  }
  expect([registry.isAdmitted(peerId), registry.hasEnded(peerId), gone]).toEqual([false, true, [peerId]])
})

test('what a worker signs counts nowhere', async () => {
  const mesh = new Mesh()
  const { invite } = await mesh.desk.enrolment.invite({ ttlMs, role: 'worker' })
  const box = await mesh.join(mesh.desk, invite, 'box')
  const entry = forgedBy(box.identity, mesh.clock.wallMs)
  expect(() => mesh.desk.registry.checkAdmission(entry)).toThrow('a machine that is no admin has signed it')
  mesh.desk.registry.add([entry], box.identity.peerId)
  expect(mesh.desk.registry.isKnown(entry.peer)).toBe(false)
})

test('the leader admits no machine that the root key has signed, but a node that lags learns of one from an admin', async () => {
  const mesh = new Mesh()
  const nas = await mesh.join(mesh.desk, (await mesh.desk.enrolment.invite({ ttlMs })).invite, 'nas')
  const entry = forgedBy(mesh.rootKey, mesh.clock.wallMs)
  const { registry } = mesh.desk
  expect(() => registry.checkAdmission(entry)).toThrow('the root key has signed it')
  registry.add([entry], nas.identity.peerId)
  expect([registry.isAdmitted(entry.peer), registry.isConfirmed(entry.peer)]).toEqual([true, false])
  registry.expel(new Set([nas.identity.peerId]))
  expect(registry.isKnown(entry.peer)).toBe(false)
})

test.for([
  [PROTOCOL_NUMBER - 1, 'enrol.outdated'],
  [PROTOCOL_NUMBER + 1, 'enrol.mesh_outdated'],
] as const)(
  'a machine of protocol %i gets %s if it knows the secret, and the invite stays valid',
  async ([version, code]) => {
    const mesh = new Mesh()
    const { invite } = await mesh.desk.enrolment.invite({ ttlMs })
    await expect(mesh.join(mesh.desk, withWrongSecret(invite), 'nas', version)).rejects.toMatchObject({
      code: 'enrol.wrong_proof',
    })
    await expect(mesh.join(mesh.desk, invite, 'nas', version)).rejects.toMatchObject({ code })
    const nas = await mesh.join(mesh.desk, invite, 'nas')
    expect(nas.identity.credential.issuer).toBe(mesh.desk.identity.peerId)
  },
)

test('only the machine that made an invite answers it, so a worker cannot make one for an admin to answer', async () => {
  const mesh = new Mesh()
  const nas = await mesh.join(mesh.desk, (await mesh.desk.enrolment.invite({ ttlMs })).invite, 'nas')
  const { invite } = await mesh.desk.enrolment.invite({ ttlMs })
  await expect(mesh.join(nas, invite, 'box')).rejects.toMatchObject({ code: 'enrol.invite_unknown' })
})

/** The entry of a machine that the mesh has never admitted. */
function forgedBy(by: SigningKey | Identity, nowUnixMs: number): RosterEntry {
  const peer = peerIdOfPublicKey(SigningKey.generate().publicKey)
  const name = nodeId(`ghost-${peer.slice(-6).toLowerCase()}`)
  const yesterday = unixMs(nowUnixMs - LIMITS.credentialClockSkewMs)
  const signed = issueCredential(by, { peerId: peer, nodeId: name, roles: ['admin'], nowUnixMs: yesterday })
  return { peer, nodeId: name, ...signed, addresses: [] }
}
