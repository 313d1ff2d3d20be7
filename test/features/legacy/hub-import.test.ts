import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { CodedError, unixMs } from '../../../src/base/index.ts'
import { HubImport } from '../../../src/features/legacy/node/hub-import.ts'
import type { LegacyHubImportItem } from '../../../src/features/legacy/spec.ts'
import { legacyMeshAt, outcome } from '../../node/support/legacy-mesh.ts'
import { TEST_CONFIG, VirtualMesh } from '../../node/support/virtual-mesh.ts'

let mesh: VirtualMesh

beforeEach(async () => {
  mesh = await VirtualMesh.start(['a', 'b', 'c'])
  await mesh.time.until('three voters', () => {
    const agreed = mesh.leader()?.node.core.status.committedConfiguration
    return agreed?.votersOutgoing.length === 0 && agreed.voters.length === 3
  })
})

afterEach(() => {
  expect(mesh.failures).toEqual([])
})

const messageItem = (
  id: number,
  more: Partial<Extract<LegacyHubImportItem, { kind: 'message' }>> = {},
): LegacyHubImportItem => ({
  kind: 'message',
  id,
  createdUnixMs: unixMs(id),
  sender: '1',
  receiver: '2',
  type: 't',
  payload: `p${id}`,
  priority: 128,
  dedupeKey: undefined,
  privacyClass: undefined,
  payloadBlake3Hex: undefined,
  workerSignature: undefined,
  jwePayload: undefined,
  taskKind: undefined,
  modelId: undefined,
  traceparent: undefined,
  senderNodeId: undefined,
  ...more,
})

async function take(
  name: string,
  items: readonly LegacyHubImportItem[],
  isTrial = false,
): Promise<readonly string[]> {
  const { node, time } = mesh.get(name)
  const hub = new HubImport({
    node,
    clock: time,
    scheduler: time,
    leaseTtlMs: TEST_CONFIG.leaseTtlMs,
    messagesMax: 50_000,
  })
  const result = await outcome(mesh, hub.take({ source: 'hub', isTrial, items }))
  if (result instanceof CodedError) throw result
  return result
}

async function payloadsAt(name: string): Promise<readonly string[]> {
  const all = legacyMeshAt(mesh, name).messages({ receiver: '2', limit: 64, beforeId: undefined })
  const listed = await outcome(mesh, all)
  if (listed instanceof CodedError) throw listed
  return listed.map(({ payload }) => payload)
}

describe('what a hub kept', () => {
  it('is taken once, at whichever node it is asked for, also when it was handled since', async () => {
    const items = [messageItem(3), messageItem(8, { dedupeKey: 'k' })]
    expect(await take('a', items, true)).toEqual(['taken', 'taken'])
    expect(await payloadsAt('b')).toEqual([])
    expect(await take('a', items)).toEqual(['taken', 'taken'])
    await outcome(mesh, legacyMeshAt(mesh, 'c').acknowledge('2', 2))
    expect(await take('b', [...items, messageItem(9)])).toEqual(['known', 'known', 'taken'])
    expect(await payloadsAt('c')).toEqual(['p9', 'p3'])
  })

  it('a lease keeps others from its key until its time, and its holder may have it again', async () => {
    const lease: LegacyHubImportItem = {
      kind: 'lease',
      scopeKey: 'task:7',
      holder: 'n1',
      expiresUnixMs: unixMs(mesh.time.wall() + 2000),
    }
    expect(await take('a', [lease])).toEqual(['taken'])
    expect(await take('b', [lease])).toEqual(['known'])
    const record = { id: 'n2', capabilities: {}, version: '1', last_seen_unix_ms: 0 }
    await outcome(mesh, legacyMeshAt(mesh, 'b').join(record))
    const taken = await outcome(mesh, legacyMeshAt(mesh, 'b').grant('task:7', 'n2'))
    expect(taken).toMatchObject({ code: 'lease.held' })
    await mesh.time.run(2000)
    expect(await outcome(mesh, legacyMeshAt(mesh, 'b').grant('task:7', 'n2'))).toMatchObject({
      holderNodeId: 'n2',
    })
    expect(await take('c', [{ ...lease, expiresUnixMs: unixMs(mesh.time.wall() + 2000) }])).toEqual([
      'lease.held',
    ])
  })

  it('a used token stays used, and a node in quarantine stays there', async () => {
    const items: LegacyHubImportItem[] = [
      { kind: 'token', key: 'jwt:x', forgetUnixMs: unixMs(mesh.time.wall() + 60_000) },
      { kind: 'quarantine', nodeId: 'n1', record: { id: 'n1', provider: 'p' } },
    ]
    expect(await take('a', items)).toEqual(['taken', 'taken'])
    expect(await take('b', items)).toEqual(['known', 'known'])
    expect(await outcome(mesh, legacyMeshAt(mesh, 'c').isUsed('jwt:x'))).toBe(true)
    const nodes = await outcome(mesh, legacyMeshAt(mesh, 'c').nodes())
    expect(nodes).toContainEqual(expect.objectContaining({ id: 'n1', provider: 'p', quarantined: true }))
  })

  it('one thing that the mesh cannot hold does not keep the others out', async () => {
    const large = messageItem(1, { payload: 'x'.repeat(1_100_000) })
    expect(await take('a', [large, messageItem(2)])).toEqual(['limit.exceeded', 'taken'])
  })
})
