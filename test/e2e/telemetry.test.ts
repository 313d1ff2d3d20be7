import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parseStrictly } from '../node/metrics/strict-parser.ts'
import { PATIENT, ran, TestMesh } from './support/mesh.ts'

const TOKEN = 'a-mesh-token-that-must-stay-secret'

describe('2 real nodes', () => {
  let mesh: TestMesh

  beforeAll(async () => {
    mesh = await TestMesh.form(['desk', 'attic'], { VOX_MESH_TOKEN: TOKEN })
  })

  afterAll(async () => {
    await mesh?.end()
  })

  it('the audit log names the command line, an HTTP client and the other machine, and /metrics counts them', async () => {
    const [desk, attic] = [mesh.get('desk'), mesh.get('attic')]
    const url = (await desk.status()).facadeUrls[0]
    const post = (path: string, body: object) =>
      fetch(`${url}/v1/populi/${path}`, {
        method: 'POST',
        headers: { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' },
        body: JSON.stringify(body),
      })
    const { taskId } = await ran(desk, 'attic', ['echo', TOKEN])
    await post('admin/quarantine', { node_id: 'attic', quarantined: true })
    await post('bootstrap/exchange', { bootstrap_token: TOKEN })
    const shown = await desk.cli(['audit'])
    const lines = [
      'command line +invite.create +done +admin',
      'http 127.0.0.1 +node.join +done +attic',
      `command line +task.submit +done +${taskId}`,
      'http 127.0.0.1 +node.quarantine +done +attic',
      'http 127.0.0.1 +token.exchange +http.4\\d\\d',
    ]
    expect(shown).toMatch(new RegExp(lines.join('.*'), 's'))
    expect(shown).not.toContain(TOKEN)
    const order = { who: 'machine desk', action: 'node.quarantine', subject: 'attic', outcome: 'done' }
    await expect
      .poll(async () => JSON.parse(await attic.cli(['audit', '--json'])), PATIENT)
      .toContainEqual({ ...order, atUnixMs: expect.any(Number) })
    const scrape = parseStrictly(await (await fetch(`${url}/metrics`)).text())
    expect(scrape.value('populi_control_events_total', { action: 'node.quarantine', outcome: 'done' })).toBe(
      1,
    )
  })
})
