/** The list of nodes, and which of their fields are kept. Needs an open server without a scope. */
import { expect, test } from 'vitest'
import { joining } from '../../../../bootstrap/testbeds/legacy/legacy-client.ts'
import type { NodeRecord } from '../../../../bootstrap/testbeds/legacy/wire.ts'
import { present } from '../../../../src/base/index.ts'
import type { Site } from '../support/site.ts'

/** Every field that a node can send. */
const FULL = {
  capabilities: {
    gpu_cuda: true,
    device_class: 'desktop',
    min_vram_mb: 16_384,
    cpu_cores: 16,
    arch: 'x86_64',
    hostname: 'desk',
    labels: ['a', 'b'],
    min_cpu_cores: 2,
    routing_tier: 'gold',
  },
  listen_addr: 'http://10.0.0.1:9848',
  version: '0.5.0',
  scope_id: 'any',
  visibility: 'hybrid',
  pool_id: 'p',
  trust_tier: 'new',
  workload_classes: ['w'],
  privacy_class: 'public_ok',
  loaded_llm_models: ['m'],
  provider: 'runpod',
  gpu_total_count: 2,
  gpu_healthy_count: 2,
  gpu_allocatable_count: 1,
  gpu_inventory_source: 'probed',
  gpu_truth_layer: 'layer_a_verified',
  nvidia_driver_version: '550',
  cuda_driver_version: '12.4',
  gpu_readiness_ok: true,
  gpu_readiness_reason: 'fine',
  gpu_readiness_checked_unix_ms: 1,
  host_triple: 'x86_64-unknown-linux-gnu',
  cpu_usage_pct: 12.5,
  memory_free_bytes: 1024,
  owner_vox_user_id: 'owner',
  ed25519_pub_key_b64: 'a2V5',
  probe_failures: ['none'],
}

/** The fields that a heartbeat changes if it contains them. */
const BEATEN = {
  listen_addr: 'http://10.0.0.2:9848',
  scope_id: 'other',
  visibility: 'public',
  pool_id: 'q',
  trust_tier: 'trusted',
  workload_classes: ['v', 'w'],
  privacy_class: 'trusted_only',
  provider: 'vast',
  owner_vox_user_id: 'heir',
  ed25519_pub_key_b64: 'a2V6',
}

export function registryCases(site: Site): void {
  const listed = async (id: string): Promise<NodeRecord | undefined> =>
    (await site.client().listNodes()).nodes.find((node) => node.id === id)
  const record = async (id: string): Promise<NodeRecord> => present(await listed(id), id)

  test('a node is listed as it described itself, with the time of the server', async () => {
    const id = site.id('n')
    const before = Date.now()
    const joined = await site.client().join(joining(id, { ...FULL, last_seen_unix_ms: 7, more: 1 }))
    expect(joined).toMatchObject(FULL)
    expect(joined.last_seen_unix_ms).toBeGreaterThanOrEqual(before)
    expect(joined.last_seen_unix_ms).toBeLessThanOrEqual(Date.now())
    expect(await record(id)).toEqual(joined)
  })

  test('a second join replaces the first, but keeps the orders of admins and the position in the list', async () => {
    const [client, id, later] = [site.client(), site.id('n'), site.id('later')]
    await client.join(joining(id, FULL))
    await client.join(joining(later))
    await client.quarantine(id, true)
    await client.maintenance(id, true)
    const again = await client.join(joining(id, { version: '2', quarantined: false, maintenance: false }))
    expect(again).toMatchObject({
      version: '2',
      maintenance: true,
      quarantined: true,
      memory_free_bytes: null,
    })
    expect([again.listen_addr, again.gpu_total_count, again.capabilities.labels]).toEqual([
      undefined,
      undefined,
      undefined,
    ])
    const ids = (await client.listNodes()).nodes.map((node) => node.id)
    expect(ids.indexOf(id)).toBeLessThan(ids.indexOf(later))
  })

  test('a heartbeat changes ten fields and no other, and removes none', async () => {
    const [client, id] = [site.client(), site.id('n')]
    const joined = await client.join(joining(id, FULL))
    const silent = await client.heartbeat(joining(id, { version: '9', capabilities: { npu: true } }))
    expect(silent).toEqual({ ...joined, last_seen_unix_ms: silent.last_seen_unix_ms })
    const rest = { gpu_total_count: 9, cpu_usage_pct: 99, memory_free_bytes: 9, host_triple: 'x' }
    const beaten = await client.heartbeat(joining(id, { ...BEATEN, ...rest }))
    expect(beaten).toEqual({ ...joined, ...BEATEN, last_seen_unix_ms: beaten.last_seen_unix_ms })
    expect(await record(id)).toEqual(beaten)
  })

  test('models and the policy of a donor are updated by a heartbeat too, with all their keys', async () => {
    const [client, id] = [site.client(), site.id('n')]
    await client.join(joining(id))
    const policy = {
      slots: [{ task_kind: 'embed', max_concurrent: 1, weight_pct: 100 }],
      nsfw_allowed: false,
      max_job_duration_secs: 60,
      public_mesh_opt_in: true,
      min_priority: 0,
    }
    const model = { model_id: 'm', task_kinds: ['embed'], vram_required_mb: 1, is_loaded: true }
    const beaten = await client.heartbeat(
      joining(id, { advertised_models: [model], donation_policy: policy }),
    )
    expect(beaten.advertised_models).toEqual([{ ...model, quantization: null }])
    expect(beaten.donation_policy).toEqual({
      ...policy,
      allowed_scopes: null,
      allowed_users: null,
      denied_users: null,
      allowed_mesh_networks: null,
      accept_sensitive_workloads: false,
      accepts_inference_workloads: false,
      accepts_training_workloads: false,
      cuda_tier: 0,
      metal_tier: 0,
      vram_min_gb: 0,
      accepts_sensitive_training_data: false,
    })
  })

  test('a heartbeat of an unknown node is a join', async () => {
    const [client, id] = [site.client(), site.id('n')]
    const beaten = await client.heartbeat(joining(id, { ...FULL, maintenance: true, quarantined: true }))
    expect(beaten).toMatchObject({ ...FULL, maintenance: true })
    expect(beaten.quarantined).toBeUndefined()
    expect(await record(id)).toEqual(beaten)
  })

  test('an id is stored unchanged, even with spaces', async () => {
    const [client, id] = [site.client(), ` ${site.id('n')} `]
    await client.join(joining(id))
    expect(await listed(id)).toBeDefined()
    expect(await client.leave(id.trim())).toBe(false)
    expect(await client.leave(id)).toBe(true)
  })

  test('a node that leaves keeps its exec lease until that expires, and can release it only after joining again', async () => {
    const [client, id] = [site.client(), site.id('n')]
    await client.join(joining(id))
    const lease = await client.grant(`task:${id}`, id)
    expect(await client.leave(id)).toBe(true)
    expect((await client.leases()).map(({ lease_id }) => lease_id)).toContain(lease.lease_id)
    await expect(client.release(lease.lease_id, id)).rejects.toMatchObject({ status: 403 })
    await client.join(joining(id))
    await client.release(lease.lease_id, id)
  })

  test('leaving and joining again lifts quarantine and maintenance', async () => {
    const [client, id] = [site.client(), site.id('n')]
    await client.join(joining(id))
    await client.quarantine(id, true)
    await client.maintenance(id, true)
    expect(await client.leave(id)).toBe(true)
    const { quarantined, maintenance } = await client.join(joining(id))
    expect([quarantined, maintenance]).toEqual([undefined, undefined])
    await client.grant(`task:${id}`, id)
  })
}

/** A server with the scope `cluster-a`. */
export function scopeCases(site: Site): void {
  test.each(['join', 'heartbeat'])('%s requires exactly the right scope', async (route) => {
    const sentence = 'populi scope mismatch: set VOX_MESH_SCOPE_ID to match server'
    for (const scope of [undefined, null, '', 'cluster-b', ' cluster-a', 'CLUSTER-A']) {
      const node = joining(site.id('n'), { scope_id: scope })
      expect(await site.post(`/v1/populi/${route}`, node)).toMatchObject({ status: 403, body: sentence })
    }
    const right = await site.post(`/v1/populi/${route}`, joining(site.id('n'), { scope_id: 'cluster-a' }))
    expect(right.status).toBe(200)
  })
}
