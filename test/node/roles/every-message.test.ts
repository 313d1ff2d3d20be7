/**
 * Every row of the table, tried over the wire by a machine of each role. Its program was changed, so it does not refuse anything itself. What is allowed
 * reaches the handler of the other node, and the rest is refused.
 */

import { describe, expect, it } from 'vitest'
import { clientCommandSchema } from '../../../src/authority/commands.ts'
import { type ClientCommand, encodeClientRequest } from '../../../src/authority/index.ts'
import type { TaskId } from '../../../src/base/index.ts'
import {
  CodedError,
  encode,
  type LeaseId,
  type PeerId,
  ROLES,
  type Role,
  type ScopeKey,
  silentLogger,
  type UnixMs,
} from '../../../src/base/index.ts'
import { encodeOrderStatement, type OrderStatement } from '../../../src/membership/index.ts'
import { PROTOCOLS } from '../../../src/net/protocols.ts'
import { PROPOSE_COMMANDS_RPC } from '../../../src/node/authority/authority-protocol.ts'
import { Rpc } from '../../../src/node/peers/rpc.ts'
import { RoleChecker } from '../../../src/node/roles/role-checker.ts'
import { ROLE_TABLE } from '../../../src/node/roles/role-table.ts'
import { createRoleCheckedTransport } from '../../../src/node/transport/guarded-transport.ts'
import { TaskMessageChannel } from '../../../src/node/transport/task-link.ts'
import { encodeTaskMessage, type TaskMessage } from '../../../src/task/index.ts'
import { TASK_MESSAGE_TYPES } from '../../../src/task/messages.ts'
import { allRoles, declarations } from '../support/declarations.ts'
import { standInKeys } from '../support/order-keys.ts'
import { raw } from '../support/rpc-pair.ts'
import { entryOf, peerOf, VirtualMesh } from '../support/virtual-mesh.ts'
import { VirtualNetwork, VirtualTransport } from '../support/virtual-network.ts'
import { Incarnation, VirtualTime } from '../support/virtual-time.ts'

const NOTHING = new Uint8Array()
const [DESK, GUEST, ATTIC] = ['desk', 'guest', 'attic'].map(peerOf) as [PeerId, PeerId, PeerId]

/** The rows of a kind that this role may use. */
const allowed = (kind: keyof typeof ROLE_TABLE, role: Role): readonly string[] =>
  Object.entries(ROLE_TABLE[kind]).flatMap(([name, roles]) => (roles.includes(role) ? [name] : []))

/** A real node, and in place of another one a program that sends what the test wants. */
async function deskAndGuest(role: Role) {
  const mesh = await VirtualMesh.start(['desk', 'guest', 'attic'], {}, {}, {}, { guest: role })
  await mesh.time.until('desk leads', () => mesh.get('desk').node.authority.governs)
  mesh.kill('guest')
  mesh.kill('attic')
  const life = new Incarnation(mesh.time)
  const transport = new VirtualTransport(GUEST, life, mesh.net)
  const rpc = new Rpc(transport, life, silentLogger)
  transport.setNeighbours([DESK])
  mesh.net.attach(transport)
  await mesh.time.until('they are connected', () => transport.isConnected(DESK))
  const ask = async (method: string, body: Uint8Array): Promise<Uint8Array | CodedError> => {
    let outcome: Uint8Array | CodedError | undefined
    rpc.request(DESK, raw(method), body, 5000).then(
      (answer) => {
        outcome = answer
      },
      (thrown: CodedError) => {
        outcome = thrown
      },
    )
    await mesh.time.until(`an answer to ${method}`, () => outcome !== undefined)
    return outcome ?? NOTHING
  }
  return { mesh, desk: mesh.get('desk').node, ask }
}

const attempt = { idempotency_key: 'key' }
const chunk = new Uint8Array(1)
const MESSAGES: {
  readonly [Type in TaskMessage['type']]: Omit<Extract<TaskMessage, { type: Type }>, 'type'>
} = {
  remote_task_envelope: {
    ...attempt,
    task_id: 1,
    repository_id: '',
    capability_requirements_json: '',
    payload: '',
  },
  remote_task_ack: { ...attempt, accepted: false, detail: null },
  remote_task_renew: { ...attempt, sequence: 1 },
  remote_task_renewed: { ...attempt, sequence: 1 },
  remote_task_started: { ...attempt, pid: 1 },
  remote_task_output: { ...attempt, stream: 'stdout', offset: 0, chunk },
  remote_task_output_ack: { ...attempt, bytes: 1 },
  remote_task_input: { ...attempt, offset: 0, chunk, end: true },
  remote_task_input_read: { ...attempt, bytes: 1 },
  remote_task_keys: { ...attempt, keys: chunk },
  remote_task_window: { ...attempt, columns: 80, rows: 25 },
  remote_task_files: { ...attempt, files: 1, filesTotal: 1, bytes: 1, bytesTotal: 1 },
  remote_task_result: {
    ...attempt,
    task_id: 1,
    success: true,
    result: null,
    error: null,
    starts: 1,
    outcome: { cause: 'exited', quiet: true, outputBytes: 0 },
  },
  remote_task_result_ack: attempt,
  remote_task_cancel: { ...attempt, task_id: 1, reason: '' },
  remote_task_bind: attempt,
}

const [leaseId, ttlMs, scopeKey, nodeId] = [1 as LeaseId, 3000, 'task:1' as ScopeKey, 'old']
const [claimer, receiver, record, expiresUnixMs] = ['old', '1', {}, 9e12 as UnixMs]
const derivedKey = new Uint8Array(32)
const COMMANDS: {
  readonly [Type in ClientCommand['type']]: Omit<Extract<ClientCommand, { type: Type }>, 'type'>
} = {
  'session.open': {},
  'lease.grant': { scopeKey, holder: ATTIC, ttlMs },
  'lease.renew': { leaseId },
  'lease.release': { leaseId },
  'lease.revoke': { leaseId, force: false },
  'invite.create': { inviteId: 'i', derivedKey, expiresUnixMs },
  'roster.admit': { inviteId: 'i', entry: entryOf('new') },
  'legacy.join': { nodeId, record },
  'legacy.beat': { nodeId, record },
  'legacy.leave': { nodeId },
  'legacy.degrade': { nodeId },
  'mail.deliver': { receiver, priority: 1, content: chunk, rowsMax: 10 },
  'mail.claim': { receiver, claimer, ttlMs },
  'mail.renew': { receiver, messageId: 1, claimer, ttlMs },
  'mail.acknowledge': { receiver, messageId: 1 },
  'exec.grant': { scopeKey, claimer, ttlMs },
  'exec.renew': { leaseId, claimer },
  'exec.release': { leaseId, claimer },
  'once.use': { key: 'k', untilUnixMs: expiresUnixMs },
  'schedule.put': { name: 's', replaces: 0, signed: { json: '{}', signature: chunk } },
  'schedule.remove': { name: 's' },
  'schedule.pause': { name: 's', on: true },
  'schedule.run': { name: 's', version: 1, signed: { json: '{}', signature: chunk } },
  'schedule.cancel': { name: 's' },
  'schedule.lease': { name: 's', taskId: '1' as TaskId, ttlMs },
}

const withType = ([type, fields]: [string, object]) => ({ type, ...fields })

describe.each(ROLES)('%s', (role) => {
  it('reaches the handlers of its requests, and hears what the others need', async () => {
    const { desk, ask } = await deskAndGuest(role)
    const reached: string[] = []
    const { requests } = await declarations()
    for (const { name: method, roles } of requests) {
      desk.rpc.handle(raw(method, roles), async () => {
        reached.push(method)
        return NOTHING
      })
      const answer = await ask(method, NOTHING)
      if (!(answer instanceof CodedError)) continue
      const needed = roles.join(' or ')
      expect(answer.message).toBe(`guest has the role ${role} in its mesh, and this needs the role ${needed}`)
    }
    expect(reached).toEqual(requests.filter(({ roles }) => roles.includes(role)).map(({ name }) => name))
  })

  it('proposes its commands to the leader', async () => {
    const { ask } = await deskAndGuest(role)
    const requests = Object.entries(COMMANDS).map((one) =>
      encodeClientRequest({
        request: { session: 1, sequence: 1, answeredBelow: 1 },
        command: withType(one) as ClientCommand,
      }),
    )
    const answer = await ask(PROPOSE_COMMANDS_RPC.name, PROPOSE_COMMANDS_RPC.input.encode(requests))
    if (answer instanceof CodedError) throw answer
    const replies = PROPOSE_COMMANDS_RPC.output.decode(answer, 'replies')
    const taken = Object.keys(COMMANDS).filter((_, at) => {
      const reply = replies[at]
      return reply?.type !== 'error' || reply.code !== 'role.not_allowed'
    })
    expect(taken).toEqual(allowed('command', role))
  })

  it('gives its admin orders', async () => {
    const { desk, ask } = await deskAndGuest(role)
    const given: string[] = []
    for (const [counter, name] of Object.keys(ROLE_TABLE.order).entries()) {
      const [field = '', subject] = name.startsWith('own ') ? [name.slice(4), GUEST] : [name, ATTIC]
      const about = { scopeId: 'scope', issuer: GUEST, subject, wallMs: 1_700_000_000_000, counter, on: true }
      const statement = encodeOrderStatement({ version: 1, field, ...about } as unknown as OrderStatement)
      const signature = standInKeys(GUEST).sign(statement)
      await ask('orders.tell', encode({ orders: [{ statement, signature }], fresh: true }))
      if (desk.orders.list().some(({ says }) => says.counter === counter)) given.push(name)
    }
    expect(given).toEqual(allowed('order', role))
  })

  it('sends its streams, announcements and task messages', async () => {
    const time = new VirtualTime()
    const net = new VirtualNetwork(time)
    const [desk, guest] = [DESK, GUEST].map(
      (peer) => new VirtualTransport(peer, new Incarnation(time), net),
    ) as [VirtualTransport, VirtualTransport]
    const rights = new RoleChecker({ self: DESK, roleOf: () => role, nameOf: () => 'guest' })
    const guarded = createRoleCheckedTransport(desk, rights, silentLogger)
    const heard: string[] = []
    const tasks: string[] = []
    for (const protocol of PROTOCOLS) guarded.onMessage(protocol, () => void heard.push(protocol))
    guarded.onGossip(() => void heard.push('members'))
    for (const transport of [desk, guest]) net.attach(transport)
    desk.setNeighbours([GUEST])
    await time.until('they are connected', () => desk.isConnected(GUEST))
    for (const protocol of PROTOCOLS) guest.send(DESK, protocol, chunk)
    void guest.publish(chunk)
    await time.run(100)
    expect(heard).toEqual([...allowed('protocol', role), ...allowed('gossip', role)])

    const link = new TaskMessageChannel(guarded, time, silentLogger, rights)
    link.open()
    link.onMessage((_, { type }) => void tasks.push(type))
    const answers: Uint8Array[] = []
    guest.onMessage('task', (_, answer) => void answers.push(answer))
    for (const one of Object.entries(MESSAGES))
      guest.send(DESK, 'task', encodeTaskMessage(withType(one) as TaskMessage))
    await time.run(100)
    expect(tasks.toSorted()).toEqual(allowed('task', role).toSorted())
    const refusal = {
      type: 'remote_task_ack',
      ...attempt,
      accepted: false,
      detail: 'submitter_is_worker',
    } as const
    const isRefused = !tasks.includes('remote_task_envelope')
    expect(answers.map((bytes) => Buffer.from(bytes))).toEqual(
      isRefused ? [Buffer.from(encodeTaskMessage(refusal))] : [],
    )
  })
})

describe('the table', () => {
  it('has a row for every stream, task message and command, and none for others', () => {
    const commands = clientCommandSchema.options.map(({ shape }) => shape.type.value)
    expect(Object.keys(ROLE_TABLE.protocol)).toEqual([...PROTOCOLS])
    expect(Object.keys(ROLE_TABLE.task).toSorted()).toEqual([...TASK_MESSAGE_TYPES].toSorted())
    expect(Object.keys(ROLE_TABLE.command).toSorted()).toEqual(commands.toSorted())
  })

  it('lets admins do everything', async () => {
    for (const rows of Object.values(await allRoles()))
      for (const [name, roles] of Object.entries(rows)) expect(roles, name).toContain('admin')
  })
})
