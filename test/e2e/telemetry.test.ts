import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parseStrictly } from '../features/metrics/strict-parser.ts'
import { Collector } from '../features/otel/collector.ts'
import { ran, TestMesh } from './support/mesh.ts'

const TOKEN = 'a-mesh-token-that-must-stay-secret'

describe('2 real nodes and a collector', () => {
  let mesh: TestMesh
  let collector: Collector

  beforeAll(async () => {
    collector = await Collector.start()
    mesh = await TestMesh.form(['desk', 'attic'], {
      VOX_MESH_TOKEN: TOKEN,
      VOX_MESH_CODEX_TELEMETRY: '1',
      OTEL_EXPORTER_OTLP_ENDPOINT: collector.url,
      OTEL_EXPORTER_OTLP_HEADERS: `authorization=Bearer%20${TOKEN}`,
    })
  })

  afterAll(async () => {
    await mesh?.end()
    await collector?.end()
  })

  it('a task has one trace over both machines, and its command can continue it', async () => {
    const { taskId, task, output } = await ran(mesh.get('desk'), 'attic', [
      'sh',
      '-c',
      'echo $TRACEPARENT',
      TOKEN,
    ])
    const [, traceId, spanId] = output.split('-')
    const named = (name: string) =>
      collector.spans.find((span) => span.traceId === traceId && span.name === name)
    await expect.poll(() => named('run sh') && named('execute sh')).toBeDefined()
    const ids = { 'populi.task.id': taskId, 'populi.lease.id': task?.['leaseId'] }
    expect(named('task sh')?.attributes).toMatchObject({
      ...ids,
      'populi.placement.reason': 'requested_node',
    })
    expect(named('task sh')?.parentSpanId).toBeUndefined()
    expect(named('run sh')).toMatchObject({ spanId, parentSpanId: named('task sh')?.spanId })
    const resource = { 'service.instance.id': 'attic' }
    expect(named('execute sh')).toMatchObject({ parentSpanId: spanId, attributes: ids, resource })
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
      .poll(async () => JSON.parse(await attic.cli(['audit', '--json'])))
      .toContainEqual({ ...order, atUnixMs: expect.any(Number) })
    const scrape = parseStrictly(await (await fetch(`${url}/metrics`)).text())
    expect(scrape.value('populi_control_events_total', { action: 'node.quarantine', outcome: 'done' })).toBe(
      1,
    )
  })

  it('a node that stops sends the rest of its audit log, and no token or invite is in anything that was sent', async () => {
    const { invite } = JSON.parse(await mesh.get('desk').cli(['invite', '--json']))
    await mesh.get('desk').cli(['down'])
    const actions = () => collector.logs.map(({ attributes }) => attributes['populi.action'])
    await expect.poll(actions).toContain('node.stop')
    expect(collector.logs[0]).toMatchObject({ eventName: 'populi_control_event' })
    expect(collector.requests[0]?.headers.authorization).toBe(`Bearer ${TOKEN}`)
    const all = collector.requests.map(({ body }) => body).join() + (await mesh.log('desk'))
    for (const secret of [TOKEN, invite]) expect(all).not.toContain(secret)
  })
})
