/** Golden samples: the exact bytes of the old server, except for times and lease ids. Needs a new open server. */
import { expect, test } from 'vitest'
import type { Answer } from '../../../../bootstrap/testbeds/legacy/http-client.ts'
import type { Site } from '../support/site.ts'

const TIME = /\b1[0-9]{12}\b/g
const LEASE_MS = 120_000

/** The body with every time replaced by `T`. Adjacent times in a sample differ by the length of a lease. */
const timeless = ({ body }: Answer): string => body.replace(TIME, 'T')

const JOINED =
  '{"id":"n1","capabilities":{"gpu_cuda":false,"gpu_metal":false,"gpu_vulkan":false,"gpu_webgpu":false,"npu":false,"visus_eligible":false,"multi_modal":false,"prefer_gpu_compute":false,"is_low_confidence_bypass_blocked":false,"force_socrates_research":false},"version":"x","last_seen_unix_ms":T,"memory_free_bytes":null}'

const ROW_HEAD =
  '{"id":1,"sender_agent_id":"1","receiver_agent_id":"2","message_type":"t","payload":"x","created_unix_ms":T,"acknowledged":false'

export function goldenCases(site: Site): void {
  test('registry, join, deliver, claim, queue and grant of a new mesh', async () => {
    const empty = await site.get('/v1/populi/nodes')
    // Deviation: the list also contains the nodes of the mesh, and no others.
    const { nodes } = await site.client().listNodes()
    expect(nodes.map(({ id }) => id).sort()).toEqual([...site.names].sort())
    expect(empty.body).toMatch(/^\{"schema_version":1,"nodes":\[.*\],"queue_depth":0\}$/)

    const node = { id: 'n1', capabilities: {}, version: 'x', last_seen_unix_ms: 0, quarantined: true, zzz: 1 }
    expect(timeless(await site.post('/v1/populi/join', node))).toBe(JOINED)

    const message = { sender_agent_id: '1', receiver_agent_id: '2', message_type: 't', payload: 'x' }
    const first = await site.post('/v1/populi/a2a/deliver', { ...message, idempotency_key: 'k' })
    expect(first.body).toBe('{"accepted":true,"message_id":1}')
    const key = ',"idempotency_dedupe_key":"1\\u001f2\\u001fk"'
    const listed = await site.post('/v1/populi/a2a/inbox', { receiver_agent_id: '2' })
    expect(timeless(listed)).toBe(`{"messages":[${ROW_HEAD}${key},"priority":128}]}`)

    const stats = '{"pending_count":1,"pending_by_kind":{},"pending_by_priority":{"128":1}}'
    expect((await site.get('/v1/populi/queue/stats')).body).toBe(stats)

    const before = Date.now()
    const claimed = await site.post('/v1/populi/a2a/inbox', { receiver_agent_id: '2', claimer_node_id: 'n1' })
    const claim = ',"lease_holder_node_id":"n1","lease_expires_unix_ms":T'
    expect(timeless(claimed)).toBe(`{"messages":[${ROW_HEAD}${claim}${key},"priority":128}]}`)
    const expires = Number(claimed.body.match(TIME)?.[1])
    expect(expires).toBeGreaterThanOrEqual(before + LEASE_MS)
    expect(expires).toBeLessThanOrEqual(Date.now() + LEASE_MS)

    await site.post('/v1/populi/a2a/ack', { receiver_agent_id: '2', message_id: 1 })
    await site.post('/v1/populi/a2a/deliver', message)
    const plain = await site.post('/v1/populi/a2a/inbox', { receiver_agent_id: '2' })
    expect(timeless(plain)).toBe(`{"messages":[${ROW_HEAD.replace('"id":1', '"id":2')},"priority":128}]}`)

    const granted = await site.post('/v1/populi/exec/lease/grant', {
      claimer_node_id: 'n1',
      scope_key: 'task:7',
    })
    // Deviation: lease ids are shared by all leases of the mesh, so they do not begin with 1.
    expect(timeless(granted)).toMatch(
      /^\{"lease_id":"[1-9][0-9]*","scope_key":"task:7","holder_node_id":"n1","expires_unix_ms":T\}$/,
    )
    expect((await site.get('/v1/populi/exec/leases')).body).toBe(`{"leases":[${granted.body}]}`)
  })
}

export function goldenRefusals(site: Site): void {
  const node = { id: 'n1', capabilities: {}, version: 'x', last_seen_unix_ms: 0 }
  const submitter = { token: 'submitter-token' }

  test('the statuses and bodies of a protected server', async () => {
    const at = (path: string) => `/v1/populi${path}`
    const shown = ({ status, body }: Answer) => [status, body]
    expect(shown(await site.get(at('/nodes'), { token: null }))).toEqual([401, 'unauthorized'])
    expect(shown(await site.get('/nope', { token: null }))).toEqual([401, 'unauthorized'])
    expect(shown(await site.get('/nope'))).toEqual([404, ''])
    const wrongMethod = await site.get(at('/join'))
    expect([...shown(wrongMethod), wrongMethod.headers.allow]).toEqual([405, '', 'POST'])

    const garbage = await site.postText(at('/join'), '{', submitter)
    expect(shown(garbage)).toEqual([
      400,
      expect.stringMatching(/^Failed to parse the request body as JSON: ./),
    ])
    expect(shown(await site.post(at('/join'), node, submitter))).toEqual([
      403,
      'populi: worker/mesh/admin token required for join',
    ])
    const missing = await site.post(at('/join'), {})
    expect(shown(missing)).toEqual([
      422,
      expect.stringMatching(
        /^Failed to deserialize the JSON body into the target type: .*missing field `id`/,
      ),
    ])
    const unlabelled = await site.send({
      method: 'POST',
      path: at('/leave'),
      headers: { authorization: 'Bearer mesh-token' },
      body: '{"id":"x"}',
    })
    expect(shown(unlabelled)).toEqual([415, 'Expected request with `Content-Type: application/json`'])
    expect(shown(await site.post(at('/leave'), { id: site.id('nobody') }))).toEqual([404, ''])

    const id = site.id('n')
    await site.post(at('/join'), { ...node, id })
    const lease = { lease_id: '999999999', claimer_node_id: id }
    expect(shown(await site.post(at('/exec/lease/renew'), lease))).toEqual([404, ''])
    const claim = { receiver_agent_id: site.agent(), claimer_node_id: site.id('nobody') }
    expect(shown(await site.post(at('/a2a/inbox'), claim))).toEqual([
      403,
      'populi: unknown claimer_node_id (join node first)',
    ])
    await site.post(at('/admin/quarantine'), { node_id: id, quarantined: true })
    const quarantined = { ...claim, claimer_node_id: id }
    expect(shown(await site.post(at('/a2a/inbox'), quarantined))).toEqual([200, '{"messages":[]}'])
  })
}
