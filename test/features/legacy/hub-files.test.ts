import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { unixMs } from '../../../src/base/index.ts'
import { readLegacyHubFiles } from '../../../src/features/legacy/node/hub-files.ts'

const NOW = unixMs(1_770_000_000_000)

let folder: string

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'hub-'))
})

afterEach(() => rm(folder, { recursive: true }))

const write = (name: string, value: unknown) =>
  writeFile(join(folder, name), typeof value === 'string' ? value : JSON.stringify(value, undefined, 2))

const row = (id: number, more: object = {}) => ({
  id,
  sender_agent_id: '1',
  receiver_agent_id: '2',
  message_type: 't',
  payload: 'x',
  created_unix_ms: 5,
  acknowledged: false,
  priority: 7,
  ...more,
})

describe('the stores of a hub', () => {
  it('what can be taken comes with what cannot and why, messages in the order of their ids', async () => {
    await write('a2a-store.json', [
      row(3, {
        idempotency_dedupe_key: '1\u001f2\u001fk',
        lease_holder_node_id: 'n1',
        lease_expires_unix_ms: 9,
      }),
      row(1),
      row(2, { acknowledged: true }),
    ])
    await write('exec-lease-store.json', [
      { lease_id: '1', scope_key: 'task:7', holder_node_id: 'n1', expires_unix_ms: NOW + 5 },
      { lease_id: '2', scope_key: 'task:8', holder_node_id: 'n1', expires_unix_ms: NOW },
    ])
    await write('mesh-replay-state.json', {
      schema_version: 1,
      jwt_jti: [
        ['fresh', NOW / 1000],
        ['old', 5],
      ],
      idempotency: [['1\u001f2\u001fk', 3]],
    })
    await write('local-registry.json', {
      schema_version: 1,
      nodes: [
        { id: 'n1', capabilities: {}, quarantined: true },
        { id: 'n2', capabilities: {} },
      ],
    })
    await write('dispatch-store.json', { '1a': { success: true } })
    const { items, leftOut } = await readLegacyHubFiles(folder, NOW)
    expect(items).toMatchObject([
      { kind: 'quarantine', nodeId: 'n1' },
      { kind: 'lease', scopeKey: 'task:7', holder: 'n1', record: { id: 'n1' } },
      { kind: 'token', key: expect.stringMatching(/^jwt:[0-9a-f]{64}$/) },
      { kind: 'message', id: 1, priority: 7 },
      { kind: 'message', id: 3, dedupeKey: '1\u001f2\u001fk' },
    ])
    expect(leftOut.map(({ what, count }) => [what, count])).toEqual([
      ['messages', 1],
      ['leases', 1],
      ['used tokens', 1],
      ['nodes', 1],
      ['results of dispatches', 1],
    ])
  })

  it('a missing store is an empty one; a folder without any is none of a hub', async () => {
    await expect(readLegacyHubFiles(folder, NOW)).rejects.toMatchObject({ code: 'input.invalid' })
    await write('a2a-store.json', [])
    expect(await readLegacyHubFiles(folder, NOW)).toEqual({ items: [], leftOut: [] })
  })

  it.each([
    ['no JSON', '[{'],
    ['of another form', [{ id: 1 }]],
    ['an id that is no number', [row(1, { id: 'x' })]],
  ])('a store that is %s is named and not guessed at', async (_, value) => {
    await write('a2a-store.json', value)
    await expect(readLegacyHubFiles(folder, NOW)).rejects.toMatchObject({
      code: 'input.invalid',
      message: expect.stringContaining('a2a-store.json'),
    })
  })
})
