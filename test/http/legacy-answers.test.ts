import { describe, expect, test } from 'vitest'
import { CodedError } from '../../src/base/index.ts'
import { listening, NOW } from './support/client.ts'

const message = (more: object = {}) => ({
  sender_agent_id: '1',
  receiver_agent_id: '2',
  message_type: 't',
  payload: 'x',
  ...more,
})

describe('golden samples, byte for byte', () => {
  test('a node that joins and its list', async () => {
    const { ask, post } = await listening()
    expect((await ask('/v1/populi/nodes')).body).toBe('{"schema_version":1,"nodes":[],"queue_depth":0}')
    const joined = await post(
      'join',
      '{"id":"n1","capabilities":{},"version":"x","last_seen_unix_ms":0,"quarantined":true,"zzz":1}',
    )
    const record =
      '{"id":"n1","capabilities":{"gpu_cuda":false,"gpu_metal":false,"gpu_vulkan":false,"gpu_webgpu":false,"npu":false,"visus_eligible":false,"multi_modal":false,"prefer_gpu_compute":false,"is_low_confidence_bypass_blocked":false,"force_socrates_research":false},"version":"x","last_seen_unix_ms":1770000000000,"memory_free_bytes":null}'
    expect([joined.body, joined.headers['content-type']]).toEqual([record, 'application/json'])
    expect((await ask('/v1/populi/nodes')).body).toBe(
      `{"schema_version":1,"nodes":[${record}],"queue_depth":0}`,
    )
  })

  test('a message, its list, its claim and the statistics', async () => {
    const { ask, post, join } = await listening()
    expect((await post('a2a/deliver', message())).body).toBe('{"accepted":true,"message_id":1}')
    const row =
      '{"id":1,"sender_agent_id":"1","receiver_agent_id":"2","message_type":"t","payload":"x","created_unix_ms":1770000000000,"acknowledged":false,"priority":128}'
    expect((await post('a2a/inbox', { receiver_agent_id: '2' })).body).toBe(`{"messages":[${row}]}`)
    expect((await ask('/v1/populi/queue/stats')).body).toBe(
      '{"pending_count":1,"pending_by_kind":{},"pending_by_priority":{"128":1}}',
    )
    await join('n1')
    expect((await post('a2a/inbox', { receiver_agent_id: '2', claimer_node_id: ' n1 ' })).body).toContain(
      '"acknowledged":false,"lease_holder_node_id":"n1","lease_expires_unix_ms":1770000120000,"priority"',
    )
    await post('a2a/deliver', message({ receiver_agent_id: ' 3\t', idempotency_key: ' k ' }))
    expect((await post('a2a/inbox', { receiver_agent_id: '3' })).body).toContain(
      '"acknowledged":false,"idempotency_dedupe_key":"1\\u001f3\\u001fk","priority"',
    )
  })

  test('a lease and the list of them', async () => {
    const { ask, post, join } = await listening()
    await join('n1')
    const lease =
      '{"lease_id":"1","scope_key":"task:7","holder_node_id":"n1","expires_unix_ms":1770000120000}'
    const granted = await post('exec/lease/grant', { claimer_node_id: ' n1', scope_key: '\u0085task:7 ' })
    expect(granted.body).toBe(lease)
    expect((await ask('/v1/populi/exec/leases')).body).toBe(`{"leases":[${lease}]}`)
  })
})

describe('a node record', () => {
  const given = {
    capabilities: { labels: [], min_vram_mb: 8192 },
    listen_addr: null,
    cpu_usage_pct: 50,
    memory_free_bytes: 7,
    maintenance: true,
    donation_policy: {
      slots: [{ task_kind: 'train_q_lo_r_a', max_concurrent: 1, weight_pct: 100 }],
      nsfw_allowed: false,
      max_job_duration_secs: 60,
      public_mesh_opt_in: true,
      min_priority: 0,
      allowed_users: ['a'],
    },
    advertised_models: [{ model_id: 'm', task_kinds: ['embed'], vram_required_mb: 1, is_loaded: true }],
  }

  test('is returned with all required keys, without unset ones, in the right order', async () => {
    const { join } = await listening()
    const { body } = await join('n1', given)
    expect(body).toContain('"min_vram_mb":8192,"prefer_gpu_compute":false')
    expect(body).toContain(
      '"last_seen_unix_ms":1770000000000,"maintenance":true,"cpu_usage_pct":50.0,"memory_free_bytes":7,',
    )
    expect(body).toContain('"is_loaded":true,"quantization":null}]')
    expect(body).toContain(
      '"min_priority":0,"allowed_scopes":null,"allowed_users":["a"],"denied_users":null,',
    )
    expect(body).not.toContain('labels')
  })

  test.each([
    [12.3, '12.3'],
    [0.1 + 0.2, '0.3'],
    [33.333333333, '33.333332'],
    [1e30, '1e+30'],
    [3.4028235e38, '3.4028235e+38'],
    [0, '0.0'],
  ])('says %d as a number of 32 bits: %s', async (percent, text) => {
    const { join } = await listening()
    expect((await join('n1', { cpu_usage_pct: percent })).body).toContain(`"cpu_usage_pct":${text},`)
  })

  test('of a machine of the mesh has all keys that old clients require', async () => {
    const { ask, mesh } = await listening()
    await mesh.join({
      id: 'desk',
      capabilities: { gpu_cuda: 'yes', cpu_cores: 1e12 },
      version: 'v',
      gpus: [{ uuid: 'x' }],
      donation_policy: { slots: [] },
      gpu_total_count: 1.5,
    })
    const { nodes } = JSON.parse((await ask('/v1/populi/nodes')).body)
    expect(nodes).toEqual([
      expect.objectContaining({ id: 'desk', gpu_total_count: 1, memory_free_bytes: null }),
    ])
    expect(nodes[0].capabilities.gpu_cuda).toBe(false)
    expect(nodes[0]).not.toHaveProperty('donation_policy')
  })

  test('is not listed when it is stale, and only then', async () => {
    const { ask, clock, join } = await listening({ options: { staleAfterMs: 5 } })
    await join('n1')
    const ids = async () =>
      JSON.parse((await ask('/v1/populi/nodes')).body).nodes.map(({ id }: { id: string }) => id)
    clock.wallMs += 5
    expect(await ids()).toEqual(['n1'])
    clock.wallMs += 1
    expect(await ids()).toEqual([])
  })

  test('of another scope is refused', async () => {
    const { join, post } = await listening({ options: { scopeId: 'cluster-a' } })
    const refused = { status: 403, body: 'populi scope mismatch: set VOX_MESH_SCOPE_ID to match server' }
    for (const scope_id of ['cluster-b', undefined, 'cluster-a '])
      expect(await join('n1', { scope_id })).toMatchObject(refused)
    expect((await join('n1', { scope_id: 'cluster-a' })).status).toBe(200)
    const beat = { id: 'n1', capabilities: {}, version: 'x', last_seen_unix_ms: 0, scope_id: 'b' }
    expect(await post('heartbeat', beat)).toMatchObject(refused)
  })
})

test('the inbox gives 64 messages, or as many as were asked for, of 1 to 256', async () => {
  const { post, mesh } = await listening()
  for (let count = 0; count < 300; count += 1)
    await mesh.deliver({ sender: '1', receiver: '2', type: 't', payload: '', priority: 1 })
  const page = async (query: object) =>
    JSON.parse((await post('a2a/inbox', { receiver_agent_id: '2', ...query })).body).messages
  expect(await page({})).toHaveLength(64)
  expect(await page({ max_messages: 0 })).toHaveLength(1)
  expect(await page({ max_messages: 999 })).toHaveLength(256)
  expect(
    (await page({ max_messages: 2, before_message_id: 10 })).map(({ id }: { id: number }) => id),
  ).toEqual([9, 8])
  expect(await page({ before_message_id: 1 })).toEqual([])
})

test('maintenance ends when it was said to: at a time, after a while of a week at most, or not at all', async () => {
  const { ask, post, join } = await listening()
  await join('n1')
  const until = async (order: object) => {
    expect((await post('admin/maintenance', { node_id: ' n1', ...order })).status).toBe(204)
    return JSON.parse((await ask('/v1/populi/nodes')).body).nodes[0].maintenance_until_unix_ms
  }
  const on = { maintenance: true }
  expect(await until({ ...on, maintenance_until_unix_ms: NOW + 5, maintenance_for_ms: 9 })).toBe(NOW + 5)
  expect(await until({ ...on, maintenance_until_unix_ms: NOW, maintenance_for_ms: 9 })).toBe(NOW + 9)
  expect(await until({ ...on, maintenance_for_ms: 1e12 })).toBe(NOW + 604_800_000)
  expect(await until({ ...on, maintenance_for_ms: 0 })).toBeUndefined()
  expect(await until({ maintenance: false, maintenance_for_ms: 9 })).toBeUndefined()
})

describe('refusals', () => {
  const lease = (lease_id: string, claimer_node_id: string) => ({ lease_id, claimer_node_id })
  const claim = (claimer_node_id: string, message_id = 1) => ({
    receiver_agent_id: '2',
    message_id,
    claimer_node_id,
  })
  const inMaintenance = 'populi: claimer node is in maintenance mode'
  const isQuarantined = 'populi: claimer node is quarantined'
  const unknown = 'populi: unknown claimer_node_id (join node first)'

  test.each<[string, object, number, string]>([
    [
      'a2a/deliver',
      message({ sender_agent_id: ' ' }),
      400,
      'populi: sender_agent_id required (non-empty decimal digit string)',
    ],
    [
      'a2a/deliver',
      message({ receiver_agent_id: 'r', sender_agent_id: '1' }),
      400,
      'populi: receiver_agent_id must be a non-empty decimal digit string (orchestrator agent id)',
    ],
    ['a2a/inbox', { receiver_agent_id: '2', claimer_node_id: 'x' }, 403, unknown],
    ['a2a/ack', { receiver_agent_id: '3', message_id: 1 }, 404, ''],
    ['a2a/lease-renew', claim(' '), 400, 'populi: claimer_node_id required'],
    ['a2a/lease-renew', claim('x'), 403, 'populi: unknown claimer_node_id'],
    ['a2a/lease-renew', claim('quarantined'), 403, isQuarantined],
    ['a2a/lease-renew', claim('drained'), 403, inMaintenance],
    ['a2a/lease-renew', claim('n1', 9), 404, ''],
    ['a2a/lease-renew', claim('n1'), 409, 'populi: lease renew only for active lease holder'],
    [
      'exec/lease/grant',
      { claimer_node_id: 'n1', scope_key: ' ' },
      400,
      'populi: scope_key required (non-empty)',
    ],
    [
      'exec/lease/grant',
      { claimer_node_id: 'n1', scope_key: 'ü'.repeat(1025) },
      400,
      'populi: scope_key exceeds max length (2048)',
    ],
    ['exec/lease/grant', { claimer_node_id: '', scope_key: 'a' }, 400, 'populi: claimer_node_id required'],
    ['exec/lease/grant', { claimer_node_id: 'x', scope_key: 'a' }, 403, unknown],
    ['exec/lease/grant', { claimer_node_id: 'quarantined', scope_key: 'a' }, 403, isQuarantined],
    ['exec/lease/grant', { claimer_node_id: 'drained', scope_key: 'a' }, 403, inMaintenance],
    [
      'exec/lease/grant',
      { claimer_node_id: 'n2', scope_key: 'held' },
      409,
      'populi: scope_key already leased to another node',
    ],
    ['exec/lease/renew', lease(' ', 'n1'), 400, 'populi: lease_id required'],
    ['exec/lease/renew', lease('1', ''), 400, 'populi: claimer_node_id required'],
    ['exec/lease/renew', lease('1', 'drained'), 403, inMaintenance],
    ['exec/lease/renew', lease('9', 'n1'), 404, ''],
    ['exec/lease/renew', lease('1', 'n2'), 409, 'populi: exec lease renew only for active lease holder'],
    ['exec/lease/release', lease('', 'n1'), 400, 'populi: lease_id required'],
    ['exec/lease/release', lease('1', 'x'), 403, unknown],
    ['exec/lease/release', lease('nonsense', 'n1'), 404, ''],
    ['exec/lease/release', lease('1', 'n2'), 409, 'populi: exec lease release only for active lease holder'],
    [
      'exec/lease/release',
      lease('1', 'drained'),
      409,
      'populi: exec lease release only for active lease holder',
    ],
    ['admin/quarantine', { node_id: ' ', quarantined: true }, 400, 'populi: node_id required'],
    ['admin/quarantine', { node_id: 'x', quarantined: true }, 404, ''],
    ['admin/maintenance', { node_id: '', maintenance: true }, 400, 'populi: node_id required'],
    ['admin/exec-lease/revoke', { lease_id: '' }, 400, 'populi: lease_id required'],
    ['admin/exec-lease/revoke', { lease_id: '9' }, 404, ''],
  ])('%s %j is %i %s', async (path, body, status, sentence) => {
    const { post, join, mesh } = await listening()
    for (const id of ['n1', 'n2', 'quarantined', 'drained']) await join(id)
    await mesh.quarantine('quarantined', true)
    await mesh.maintenance('drained', true, undefined)
    await mesh.grant('held', 'n1')
    await mesh.deliver({ sender: '1', receiver: '2', type: 't', payload: '', priority: 1 })
    expect(await post(path, body)).toMatchObject({ status, body: sentence })
  })

  test('while there is no leader are 503 with Retry-After for every request', async () => {
    const { post, mesh } = await listening()
    const codes = [
      'authority.no_leader',
      'authority.overloaded',
      'net.disconnected',
      'operation.timeout',
      'mail.full',
    ] as const
    for (const code of codes) {
      mesh.failure = new CodedError(code)
      const renewed = await post('exec/lease/renew', lease('1', 'n1'))
      expect(renewed).toMatchObject({ status: 503, headers: { 'retry-after': '1' } })
      expect((await post('a2a/deliver', message())).status).toBe(503)
    }
  })

  test('of a route that is switched off name the switch', async () => {
    const { post, mesh } = await listening()
    mesh.failure = new CodedError('switch.off', { name: 'clients' })
    expect(await post('a2a/deliver', message())).toMatchObject({
      status: 503,
      headers: { 'retry-after': '1' },
      body: expect.stringContaining('switched off'),
    })
  })

  test('that are unexpected are reported in the log, and never look like the loss of a lease', async () => {
    const { post, mesh, logger } = await listening()
    for (const failure of [
      new TypeError('inner detail'),
      new CodedError('lease.held'),
      new CodedError('input.invalid'),
    ]) {
      mesh.failure = failure
      const answer = await post('exec/lease/renew', lease('1', 'n1'))
      expect(answer).toMatchObject({
        status: 500,
        body: 'populi: unexpected failure, see the log of the node',
      })
    }
    expect(logger.lines.join()).toContain('inner detail')
  })
})
