/** Orders of admins, and the queue statistics. Needs an open server. */

import { expect, test, vi } from 'vitest'
import type { Answer } from '../../../../bootstrap/testbeds/legacy/http-client.ts'
import { joining } from '../../../../bootstrap/testbeds/legacy/legacy-client.ts'
import { PATIENT } from '../../support/conditions.ts'
import type { Site } from '../support/site.ts'

const WEEK_MS = 604_800_000

export function adminCases(site: Site): void {
  orderCases(site)
  maintenanceCases(site)
  queueCases(site)
}

/** The orders about one node, according to the list of nodes. */
async function ordersOf(site: Site, id: string): Promise<unknown> {
  const node = (await site.client().listNodes()).nodes.find((one) => one.id === id)
  const { quarantined, maintenance, maintenance_until_unix_ms: until } = node ?? {}
  return { quarantined, maintenance, until }
}

function orderCases(site: Site): void {
  test.each([
    ['quarantine', { quarantined: true }],
    ['maintenance', { maintenance: true }],
  ])('%s needs an existing node', async (route, order) => {
    const ask = (node_id: string) => site.post(`/v1/populi/admin/${route}`, { node_id, ...order })
    expect(await ask(' ')).toMatchObject({ status: 400, body: 'populi: node_id required' })
    expect(await ask(site.id('nobody'))).toMatchObject({ status: 404, body: '' })
    await site.client().join(joining(site.id('n')))
    expect(await ask(` ${site.id('n')} `)).toMatchObject({ status: 204, body: '' })
    expect(await ordersOf(site, site.id('n'))).toMatchObject(order)
  })

  test('a lifted quarantine stays in the record as false', async () => {
    const [client, id] = [site.client(), site.id('n')]
    await client.join(joining(id))
    expect(await ordersOf(site, id)).toEqual({ quarantined: undefined })
    await client.quarantine(id, true)
    await client.quarantine(id, false)
    expect(await ordersOf(site, id)).toEqual({ quarantined: false })
  })

  test('a quarantine over HTTP ends with a leave, which is reported, and that of the command stays with the name', async () => {
    const [client, id] = [site.client(), site.id('n')]
    await client.join(joining(id))
    await client.quarantine(id, true)
    await client.leave(id)
    await expect
      .poll(() => site.node.cli(['status']))
      .toContain(`the quarantine of the legacy client ${id} has ended`)
    expect(await site.node.cli(['audit'])).toMatch(new RegExp(`node.quarantine_ended .* ${id}`))
    await client.join(joining(id))
    expect(await ordersOf(site, id)).toEqual({ quarantined: undefined })

    await site.node.cli(['admin', 'quarantine', id])
    await client.leave(id)
    await client.join(joining(id))
    expect(await ordersOf(site, id)).toEqual({ quarantined: true })
    await client.leave(id)
    expect(await site.node.cli(['status'])).not.toContain(`client ${id} has ended`)
    expect(await site.node.cli(['admin', 'quarantine', id, '--off'])).toContain(`${id} is not in quarantine`)
    await client.join(joining(id))
    expect(await ordersOf(site, id)).toEqual({ quarantined: false })
  })

  test('quarantine and maintenance do not block other requests', async () => {
    const [client, id, agent] = [site.client(), site.id('n'), site.agent()]
    await client.join(joining(id))
    await client.quarantine(id, true)
    await client.maintenance(id, true)
    const sent = { sender_agent_id: '1', receiver_agent_id: agent, message_type: 't', payload: 'x' }
    const row = await client.relay(sent)
    await client.heartbeat(joining(id))
    expect(await client.inbox(agent)).toHaveLength(1)
    expect(await client.ack(agent, row)).toBe(true)
    expect(await client.leave(id)).toBe(true)
  })
}

function maintenanceCases(site: Site): void {
  const order = (id: string, more: object): Promise<Answer> =>
    site.post('/v1/populi/admin/maintenance', { node_id: id, maintenance: true, ...more })

  test('an end is a time in the future, or a duration of at most a week', async () => {
    const id = site.id('n')
    await site.client().join(joining(id))
    const soon = Date.now() + 3_600_000
    await order(id, { maintenance_until_unix_ms: soon, maintenance_for_ms: 5 })
    expect(await ordersOf(site, id)).toEqual({ maintenance: true, until: soon })
    const far = Date.now() + 10 * WEEK_MS
    await order(id, { maintenance_until_unix_ms: far })
    expect(await ordersOf(site, id)).toEqual({ maintenance: true, until: far })

    const from = Date.now()
    await order(id, { maintenance_until_unix_ms: from - 1, maintenance_for_ms: 10 * WEEK_MS })
    const { until } = (await ordersOf(site, id)) as { readonly until: number }
    expect(until).toBeGreaterThanOrEqual(from + WEEK_MS)
    expect(until).toBeLessThanOrEqual(Date.now() + WEEK_MS)
    for (const none of [{}, { maintenance_for_ms: 0 }, { maintenance_until_unix_ms: 1 }]) {
      await order(id, none)
      expect(await ordersOf(site, id)).toEqual({ maintenance: true })
    }
  })

  test('maintenance is false after it was lifted, and absent after it has ended', async () => {
    const id = site.id('n')
    await site.client().join(joining(id))
    await order(id, { maintenance_for_ms: WEEK_MS })
    await order(id, { maintenance: false, maintenance_for_ms: WEEK_MS })
    expect(await ordersOf(site, id)).toEqual({ maintenance: false })
    await order(id, { maintenance_for_ms: 50 })
    await vi.waitFor(async () => expect(await ordersOf(site, id)).toEqual({}), PATIENT)
  })
}

function queueCases(site: Site): void {
  test('the queue counts messages that are neither claimed nor acknowledged, by kind and priority', async () => {
    const [client, id, agent] = [site.client(), site.id('n'), site.agent()]
    const sent = { sender_agent_id: '1', receiver_agent_id: agent, message_type: 't', payload: 'x' }
    await client.join(joining(id))
    const before = await client.queueStats()
    const count = async () => {
      const { pending_count, pending_by_kind, pending_by_priority } = await client.queueStats()
      expect((await client.listNodes()).queue_depth).toBe(pending_count)
      const more = (now = 0, old = 0): number => now - old
      return [
        more(pending_count, before.pending_count),
        more(pending_by_kind[agent], before.pending_by_kind[agent]),
        more(pending_by_priority['201'], before.pending_by_priority['201']),
      ]
    }
    const row = await client.relay({ ...sent, priority: 201, task_kind: agent, privacy_class: 'private' })
    const other = await client.relay(sent)
    expect(await count()).toEqual([2, 1, 1])
    expect((await client.claim(agent, id))?.id).toBe(row)
    expect(await count()).toEqual([1, 0, 0])
    await client.ack(agent, other)
    expect(await count()).toEqual([0, 0, 0])
  })
}
