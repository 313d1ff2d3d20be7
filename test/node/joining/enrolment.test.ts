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
  PROTOCOL_FEATURES,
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
import { TestClock } from '../identity/fixtures.ts'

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
  /** Machines of version 0.1 belong to the mesh. */
  hasOld: boolean

  constructor(hasOld = false) {
    this.hasOld = hasOld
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
    if (command.type === 'invite.create' && command.admits !== undefined) this.enableOwnKeys()
    const answer = this.apply(command, requester)
    if (!answer.ok) throw new CodedError(answer.code as 'enrol.invite_used', answer.details)
    return { answer }
  }

  enableOwnKeys(): void {
    if (this.hasOld) throw new CodedError('authority.feature_off', { feature: 'own_keys', nodes: 'nas' })
    if (this.machine.features().length > 0) return
    this.apply({ type: 'feature.enable', feature: 'own_keys' })
    for (const { registry } of this.hosts) registry.endRootKey()
  }

  /** What `populi join` does, and then the start of the new node. */
  async join(
    host: Host,
    text: string,
    name: string,
    features = Object.keys(PROTOCOL_FEATURES),
  ): Promise<Host> {
    const invite = parseInvite(text)
    const key = SigningKey.generate()
    const request = createEnrolRequest(invite, key, { nodeId: nodeId(name), addresses: [] })
    const answer = await host.enrolment.enrol({ ...request, features }, '127.0.0.1')
    const context = { url: 'http://desk', nowUnixMs: this.clock.wallMs }
    const enrolled = verifyEnrolAnswer(invite, request, answer, context)
    const { peerId, scopeId } = request
    const identity = { ...enrolled, scopeId, peerId, key, nodeId: request.nodeId, rootKey: undefined }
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
    if (machine.features().length > 0) registry.endRootKey()
    const enrolment = new EnrolmentService({
      identity,
      heldRootKey: () => (this.hosts[0]?.identity === identity ? this.rootKey : undefined),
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

test('a stolen root key is worth nothing when the mesh has own keys, whoever brings what it has signed', async () => {
  const mesh = new Mesh(true)
  const nas = await mesh.join(mesh.desk, (await mesh.desk.enrolment.invite({ ttlMs })).invite, 'nas')
  const [early, late] = [forgedBy(mesh.rootKey, mesh.clock.wallMs), forgedBy(mesh.rootKey, mesh.clock.wallMs)]
  mesh.desk.registry.add([early], nas.identity.peerId)
  expect(mesh.desk.registry.isAdmitted(early.peer)).toBe(true)
  mesh.hasOld = false
  mesh.enableOwnKeys()
  mesh.desk.registry.add([late], nas.identity.peerId)
  expect([early, late].map(({ peer }) => mesh.desk.registry.isKnown(peer))).toEqual([false, false])
  expect(() => mesh.desk.registry.checkAdmission(late)).toThrow('the former root key has signed it')
  expect(rolesAt(mesh.desk)).toEqual([
    ['desk', 'admin'],
    ['nas', 'admin'],
  ])
})

test('while a machine of version 0.1 belongs to the mesh, the root key admits, and a role is refused with its name', async () => {
  const mesh = new Mesh(true)
  const { invite } = await mesh.desk.enrolment.invite({ ttlMs })
  expect(invite).toMatch(/^populi1\./)
  const nas = await mesh.join(mesh.desk, invite, 'nas', [])
  expect(nas.registry.roleOf(nas.identity.peerId)).toBe('admin')
  for (const wish of [{ role: 'worker' as const }, { role: 'admin' as const }, { forMs: DAY }])
    await expect(mesh.desk.enrolment.invite({ ttlMs, ...wish })).rejects.toMatchObject({
      code: 'authority.feature_off',
      message: expect.stringContaining('nas'),
    })
  await expect(nas.enrolment.invite({ ttlMs })).rejects.toMatchObject({ code: 'enrol.no_root_key' })
})

test('an invite from before the switch admits a machine of today, and tells one of version 0.1 to update', async () => {
  const mesh = new Mesh(true)
  const { invite } = await mesh.desk.enrolment.invite({ ttlMs })
  mesh.hasOld = false
  mesh.enableOwnKeys()
  await expect(mesh.join(mesh.desk, invite, 'old', [])).rejects.toMatchObject({
    code: 'enrol.outdated',
    message: expect.stringContaining('own_keys'),
  })
  const nas = await mesh.join(mesh.desk, invite, 'nas')
  expect(nas.identity.credential.issuer).toBe(mesh.desk.identity.peerId)
})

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
