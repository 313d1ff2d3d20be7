/**
 * Any text in any field: the mesh accepts or refuses it, continues, and its replicas stay the same. The fields come
 * from the tables of the contract, so a new field is tested as well.
 */
import * as fc from 'fast-check'
import { beforeAll, describe, expect, it } from 'vitest'
import { decodeSnapshot } from '../../src/authority/index.ts'
import { CodedError, MiB, silentLogger } from '../../src/base/index.ts'
import { LEGACY_ROUTES, type ObjectShape, rawJson, type Shape } from '../../src/contract/index.ts'
import { CALLERS_BY_ROLE } from '../../src/http/caller.ts'
import { buildFacadeEndpoints } from '../../src/http/endpoints.ts'
import { Refused, type Reply } from '../../src/http/reply.ts'
import { trimUnicodeWhitespace } from '../../src/http/trimmed.ts'
import { legacyMeshAt, outcome } from './support/legacy-mesh.ts'
import { VirtualMesh } from './support/virtual-mesh.ts'

const NAMES = ['a', 'b', 'c'] as const
const MARK = '\ufeff'
const TEXTS = [
  MARK,
  `${MARK}n1`,
  MARK + MARK,
  '\0',
  '\u0001\u001f\u007f\u0085',
  '\ufffe\uffff',
  '\u{1f600}\u2028',
  '__proto__',
  '',
  'x'.repeat(300),
  // All characters except lone surrogates, which are refused. They are the same in each run.
  ...(await fc.sample(fc.string({ unit: 'binary', maxLength: 60 }), { seed: 1, numRuns: 12 })),
]
const HALF = '\ud800'
/** The statuses of the contract, without failures of the node. */
const ANSWERS = [200, 204, 400, 403, 404, 409, 413, 422]
/** The limits of each kind of number. */
const NUMBERS: readonly [(shape: Shape) => boolean, readonly unknown[]][] = [
  ...[8, 32, 64].map((width): (typeof NUMBERS)[number] => [
    (shape) => shape.kind === 'unsigned' && shape.bits === width,
    [0, rawJson(String(2n ** BigInt(width) - 1n))],
  ]),
  [({ kind }) => kind === 'float', [rawJson('-0.0'), 1e-45, 3.4028234e38]],
]

type Path = readonly (string | 0)[]
interface Field {
  readonly path: Path
  /** A whole body with `value` in that field, and without the optional ones. */
  readonly with: (value: unknown) => unknown
}

/** The smallest valid value. Ids are those of an existing node, message and lease. */
function least(shape: Shape, name = ''): unknown {
  switch (shape.kind) {
    case 'text':
      return name === 'id' || name.endsWith('node_id') ? 'n1' : '1'
    case 'word':
      return shape.words[0]
    case 'flag':
      return false
    case 'unsigned':
    case 'float':
      return 1
    case 'list':
    case 'counts':
      return []
    case 'object':
      return Object.fromEntries(
        [...shape.fields]
          .filter(([, { presence }]) => presence === 'required')
          .map(([field, { shape: inner }]) => [field, least(inner, field)]),
      )
  }
}

function fieldsOf(shape: Shape, isWanted: (shape: Shape) => boolean): Field[] {
  if (isWanted(shape)) return [{ path: [], with: (value) => value }]
  if (shape.kind === 'list')
    return fieldsOf(shape.of, isWanted).map((inner) => ({
      path: [0, ...inner.path],
      with: (value) => [inner.with(value)],
    }))
  if (shape.kind !== 'object') return []
  return [...shape.fields].flatMap(([name, { shape: of }]) =>
    fieldsOf(of, isWanted).map((inner) => ({
      path: [name, ...inner.path],
      with: (value) => ({ ...(least(shape) as object), [name]: inner.with(value) }),
    })),
  )
}

const at = (value: unknown, path: Path): unknown =>
  path.reduce<unknown>((inner, name) => (inner as Record<string | 0, unknown> | undefined)?.[name], value)

let mesh: VirtualMesh

beforeAll(async () => {
  mesh = await VirtualMesh.start(NAMES)
  await threeVoters()
  await ask('a', 'join', least(LEGACY_ROUTES.join.request))
})

async function threeVoters(): Promise<void> {
  await mesh.time.until('three voters', () => {
    const agreed = mesh.leader()?.node.core.status.committedConfiguration
    return agreed?.votersOutgoing.length === 0 && agreed.voters.length === 3
  })
}

/** Calls the façade of a node without its socket. */
async function ask(node: string, route: keyof typeof LEGACY_ROUTES, body?: unknown) {
  const legacy = {
    mesh: legacyMeshAt(mesh, node),
    secrets: { mesh: undefined } as never,
    options: {
      scopeId: undefined,
      staleAfterMs: 0,
      bodyBytesMax: 8 * MiB,
      resultVerifyKey: undefined,
      bootstrapExpiresUnixMs: undefined,
    },
  } as never
  const { time: clock } = mesh.get(node)
  const endpoints = buildFacadeEndpoints({ enrol: undefined as never, legacy, clock, logger: silentLogger })
  const endpoint = endpoints.find(({ path }) => path === LEGACY_ROUTES[route].path)
  if (endpoint === undefined) throw new RangeError(route)
  const call = {
    caller: CALLERS_BY_ROLE.mesh,
    client: 'test',
    remoteAddress: '127.0.0.1',
    contentType: 'application/json',
    headers: {},
    query: new URLSearchParams(),
    mayBeGuest: async () => false,
    body: () => Promise.resolve(Buffer.from(JSON.stringify(body))),
  }
  const answered = async (): Promise<Reply> => {
    try {
      return await endpoint.answer(call)
    } catch (thrown) {
      return thrown instanceof Refused ? thrown.reply : endpoint.failure(thrown)
    }
  }
  const reply = await outcome(mesh, answered())
  if (reply instanceof CodedError) throw reply
  return { status: reply.status, body: reply.status === 200 ? JSON.parse(reply.body ?? 'null') : reply.body }
}

/** The records of each replica, when all have applied the same entries. */
async function states(): Promise<readonly ReadonlyMap<string, Uint8Array>[]> {
  const machines = mesh.nodes.map(({ node }) => node.authority.machine)
  await mesh.time.until('all have applied the same', () =>
    machines.every(({ appliedIndex }) => appliedIndex === mesh.leader()?.node.core.status.lastIndex),
  )
  return machines.map((machine) => decodeSnapshot(machine.snapshot()))
}

const routes = Object.entries(LEGACY_ROUTES).flatMap(([name, { request }]) =>
  request === undefined || name === 'bootstrap'
    ? []
    : [[name as keyof typeof LEGACY_ROUTES, request as ObjectShape] as const],
)

describe('3 nodes and any text', () => {
  it.each(routes)(
    '%s: each field is kept as it was sent or refused, and never a failure',
    async (route, shape) => {
      const fields = fieldsOf(shape, ({ kind }) => kind === 'text')
      let turn = 0
      for (const { path, with: body } of fields) {
        const texts = fields.length > 12 ? TEXTS.filter((_, place) => (place + turn) % 4 === 0) : TEXTS
        for (const text of texts) {
          const { status, body: answer } = await ask(NAMES[turn % 3] ?? 'a', route, body(text))
          const told = { route, path, text, status }
          expect(ANSWERS, JSON.stringify(told)).toContain(status)
          // A heartbeat changes some fields and leaves the others.
          const kept = status === 200 && route !== 'heartbeat' ? at(answer, path) : undefined
          if (kept !== undefined)
            expect([text, trimUnicodeWhitespace(text)], JSON.stringify(told)).toContain(kept)
          turn += 1
        }
        expect((await ask('b', route, body(HALF))).status).toBe(400)
        turn += 1
      }
      const [first] = fields
      expect(ANSWERS).toContain((await ask('c', route, first?.with('x'.repeat(2 * MiB)))).status)
    },
  )

  it.each(routes)('%s: any number that fits its field is taken or refused', async (route, shape) => {
    for (const [isWanted, numbers] of NUMBERS)
      for (const field of fieldsOf(shape, isWanted))
        for (const number of numbers) {
          const { status } = await ask('b', route, field.with(number))
          expect(ANSWERS, JSON.stringify({ route, path: field.path, number, status })).toContain(status)
        }
  })

  it('a name that begins with U+FEFF is another name than the rest of it', async () => {
    // Other tests add nodes with any text as their id, but none with these.
    await ask('a', 'join', { ...(least(LEGACY_ROUTES.join.request) as object), id: 'n2' })
    const { body: lease } = await ask('a', 'grant', { scope_key: 'names', claimer_node_id: 'n2' })
    await ask('a', 'deliver', { ...(least(LEGACY_ROUTES.deliver.request) as object), receiver_agent_id: '5' })
    const { body: claimed } = await ask('b', 'inbox', { receiver_agent_id: '5', claimer_node_id: 'n2' })
    const [{ id: message_id }] = claimed.messages
    for (const claimer_node_id of [MARK.repeat(3), `${MARK}n2`]) {
      const held = { lease_id: lease.lease_id, claimer_node_id }
      const claim = { receiver_agent_id: '5', claimer_node_id }
      for (const node of NAMES)
        expect([
          (await ask(node, 'release', held)).status,
          (await ask(node, 'renew', held)).status,
          (await ask(node, 'grant', { scope_key: 'names', claimer_node_id })).status,
          (await ask(node, 'inbox', claim)).status,
          (await ask(node, 'claimRenew', { ...claim, message_id })).status,
        ]).toEqual([403, 403, 403, 403, 403])
    }
  })

  it('messages: every field of each comes back at another node as it was sent', async () => {
    const names = [
      'message_type',
      'payload',
      'privacy_class',
      'jwe_payload',
      'task_kind',
      'model_id',
      'traceparent',
    ]
    for (const text of TEXTS.filter((one) => one.length < 256)) {
      const sent = Object.fromEntries(names.map((name) => [name, text]))
      const letter = { sender_agent_id: '1', receiver_agent_id: '77', ...sent }
      const { body } = await ask('a', 'deliver', letter)
      const listed = await ask('b', 'inbox', { receiver_agent_id: '77', max_messages: 1 })
      expect(listed.body.messages).toEqual([expect.objectContaining({ id: body.message_id, ...letter })])
    }
  })

  it('commands, records and orders: the same, and halves of characters are refused', async () => {
    const { node } = mesh.get('a')
    for (const text of TEXTS.filter(({ length }) => length > 0 && length < 200)) {
      const name = text === '__proto__' ? 'constructor' : text
      const request = { cwd: text, env: { [name]: text }, on: 'b', timeoutMs: undefined }
      const submission = node.submitter.submit({ argv: ['sleep', '1', text], ...request, attached: false })
      await mesh.time.until('it has ended', () => submission.isEnded)
      expect(submission.task.record.state).toBe('completed')
      mesh.facts.set('b', { provider: text, capabilities: { labels: [text] }, [name]: text })
      await mesh.time.until('a has the record of b', () =>
        node.membership.members().some(({ record }) => record?.provider === text && record?.[name] === text),
      )
      const subject = mesh.get('c').peer
      const order = node.orders.give({ field: 'maintenance', subject, on: false, reason: text })
      expect(await outcome(mesh, order)).toMatchObject({ says: { reason: text } })
      await mesh.time.until('c has the order', () =>
        mesh
          .get('c')
          .node.orders.list()
          .some(({ says }) => says.reason === text),
      )
    }
    const half = { argv: ['true', HALF], cwd: undefined, env: {}, on: undefined, timeoutMs: undefined }
    expect(() => node.submitter.submit(half)).toThrow('invalid task.argv.1 "text with a lone surrogate"')
  })

  it('after all this the replicas hold the same, and so they do after a restart of all', async () => {
    const [before, ...others] = await states()
    for (const other of others) expect(other).toEqual(before)
    const tasks = mesh.get('a').node.submitter.records()
    for (const name of NAMES) mesh.kill(name)
    for (const name of NAMES) await mesh.boot(name)
    await threeVoters()
    const [after, ...rest] = await states()
    for (const other of rest) expect(other).toEqual(after)
    const lasting = (records = new Map<string, Uint8Array>()) =>
      [...records].filter(([key]) => /^(legacy|mail|roster)\//.test(key))
    expect(lasting(after as Map<string, Uint8Array>)).toEqual(lasting(before as Map<string, Uint8Array>))
    expect(
      mesh
        .get('a')
        .node.submitter.records()
        .map(({ work }) => work),
    ).toEqual(tasks.map(({ work }) => work))
    expect((await ask('a', 'grant', { scope_key: 'k', claimer_node_id: 'n1' })).status).toBe(200)
    expect(mesh.failures).toEqual([])
  })
})
