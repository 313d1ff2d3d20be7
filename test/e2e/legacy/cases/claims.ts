/** Claims of messages: which node gets which message, and for how long. Needs an open server. */

import { expect, test, vi } from 'vitest'
import { joining, type LegacyClient } from '../../../../bootstrap/testbeds/legacy/legacy-client.ts'
import { PATIENT } from '../../support/conditions.ts'
import type { Site } from '../support/site.ts'

const RENEW = '/v1/populi/a2a/lease-renew'

const message = (receiver: string, more: Readonly<Record<string, unknown>> = {}) => ({
  sender_agent_id: '1',
  receiver_agent_id: receiver,
  message_type: 't',
  payload: 'x',
  privacy_class: 'private',
  ...more,
})

export function claimCases(site: Site): void {
  choiceCases(site)
  policyCases(site)
  donorCases(site)
  renewCases(site)
}

async function joined(site: Site, ...names: readonly string[]): Promise<readonly string[]> {
  const ids = names.map((name) => site.id(name))
  for (const id of ids) await site.client().join(joining(id))
  return ids
}

const claimedId = async (client: LegacyClient, agent: string, node: string): Promise<number | undefined> =>
  (await client.claim(agent, node))?.id

function choiceCases(site: Site): void {
  test('the message with the highest priority is claimed first, and of equal ones the oldest', async () => {
    const [client, agent] = [site.client(), site.agent()]
    const [a = '', b = '', c = '', d = ''] = await joined(site, 'a', 'b', 'c', 'd')
    const usual = await client.relay(message(agent))
    const later = await client.relay(message(agent))
    const urgent = await client.relay(message(agent, { priority: 200 }))
    const never = await client.relay(message(agent, { priority: 0 }))
    const order: unknown[] = []
    for (const node of [a, b, c, d]) order.push(await claimedId(client, agent, node))
    expect(order).toEqual([urgent, usual, later, never])
  })

  test('a node that claims again gets its message again, with a longer claim, until it is acknowledged', async () => {
    const [client, agent] = [site.client(), site.agent()]
    const [node = ''] = await joined(site, 'n')
    const first = await client.relay(message(agent))
    const second = await client.relay(message(agent))
    const once = await client.claim(agent, node)
    const twice = await client.claim(agent, node)
    expect([once?.id, twice?.id]).toEqual([first, first])
    expect(twice?.lease_expires_unix_ms).toBeGreaterThanOrEqual(once?.lease_expires_unix_ms ?? Infinity)
    expect(await client.ack(agent, first)).toBe(true)
    expect(await claimedId(client, agent, node)).toBe(second)
  })

  test('a message with a higher priority comes in addition to the claimed one', async () => {
    const [client, agent] = [site.client(), site.agent()]
    const [a = '', b = ''] = await joined(site, 'a', 'b')
    const usual = await client.relay(message(agent))
    expect(await claimedId(client, agent, a)).toBe(usual)
    const urgent = await client.relay(message(agent, { priority: 129 }))
    expect(await claimedId(client, agent, a)).toBe(urgent)
    expect(await claimedId(client, agent, b)).toBeUndefined()
    const holders = (await client.inbox(agent)).map((row) => row.lease_holder_node_id)
    expect(holders).toEqual([a, a])
  })

  test('many nodes that claim at once get different messages', async () => {
    const [client, agent] = [site.client(), site.agent()]
    const nodes = await joined(site, 'a', 'b', 'c', 'd', 'e')
    for (let row = 0; row < 4; row += 1) await client.relay(message(agent))
    const got = await Promise.all(nodes.map((node) => claimedId(client, agent, node)))
    const rows = got.filter((id) => id !== undefined)
    expect([rows.length, new Set(rows).size]).toEqual([4, 4])
  })

  test('spaces around the claimer are ignored, and so is the page size', async () => {
    const agent = site.agent()
    const [node = ''] = await joined(site, 'n')
    const id = await site.client().relay(message(agent))
    const page = { max_messages: 0, before_message_id: 1 }
    const body = { receiver_agent_id: agent, claimer_node_id: ` ${node}\t`, ...page }
    const answer = await site.post('/v1/populi/a2a/inbox', body)
    expect(JSON.parse(answer.body)).toMatchObject({ messages: [{ id, lease_holder_node_id: node }] })
  })
}

/** Message, node, and whether the node may claim the message. */
const POLICY: readonly (readonly [object, object, boolean])[] = [
  // Deviation: a message without a class goes to every node that is not public. The old server gave it to public nodes
  // only, and so to none.
  [{ privacy_class: undefined }, {}, true],
  [{ privacy_class: undefined }, { visibility: 'private' }, true],
  [{ privacy_class: undefined }, { visibility: 'hybrid' }, true],
  [{ privacy_class: 'public' }, {}, false],
  [{ privacy_class: ' Public ' }, { visibility: ' Private' }, false],
  [{ privacy_class: 'public' }, { visibility: 'public' }, true],
  [{ privacy_class: 'public' }, { visibility: 'hybrid' }, true],
  [{ privacy_class: 'private' }, {}, true],
  [{ privacy_class: 'private' }, { visibility: 'PUBLIC' }, false],
  [{ privacy_class: 'private' }, { visibility: 'hybrid' }, true],
  [{ privacy_class: 'trusted' }, {}, true],
  [{ privacy_class: 'trusted' }, { visibility: 'public' }, false],
  [{ privacy_class: 'trusted_only' }, {}, true],
  [{ privacy_class: 'trusted_only' }, { trust_tier: ' New' }, false],
  [{ privacy_class: 'trusted_only' }, { trust_tier: 'degraded' }, true],
  [{ privacy_class: 'trusted_only' }, { trust_tier: 'probation' }, true],
  [{ privacy_class: 'trusted_only' }, { visibility: 'public' }, false],
  [{ privacy_class: 'anything' }, { visibility: 'public', trust_tier: 'new' }, true],
]

function policyCases(site: Site): void {
  test.each(POLICY)('a message with %j and a node with %j: %s', async (row, node, isGiven) => {
    const [client, agent, id] = [site.client(), site.agent(), site.id('n')]
    await client.join(joining(id, { ...node }))
    const sent = await client.relay(message(agent, { ...row }))
    expect(await claimedId(client, agent, id)).toBe(isGiven ? sent : undefined)
  })
}

const DONOR = {
  slots: [
    { task_kind: 'embed', max_concurrent: 1, weight_pct: 50 },
    { task_kind: 'text_infer', max_concurrent: 1, weight_pct: 50 },
  ],
  nsfw_allowed: false,
  max_job_duration_secs: 60,
  public_mesh_opt_in: true,
  min_priority: 10,
}

const DONATIONS: readonly (readonly [object, object, boolean])[] = [
  [{}, {}, true],
  [{}, { public_mesh_opt_in: false }, false],
  [{ priority: 9 }, {}, false],
  [{ priority: 10 }, {}, true],
  [{ task_kind: 'Embed' }, {}, true],
  [{ task_kind: 'vox_script' }, {}, false],
  // Slots are compared by a name without the underscore.
  [{ task_kind: 'text_infer' }, {}, false],
  [{ task_kind: 'textinfer' }, {}, true],
  // The sender is known only if its node signed the request.
  [{}, { allowed_users: ['somebody'] }, false],
  [{}, { denied_users: ['somebody'] }, true],
]

function donorCases(site: Site): void {
  test.each(DONATIONS)('a public message with %j and a donor with %j: %s', async (row, policy, isGiven) => {
    const [client, agent, id] = [site.client(), site.agent(), site.id('n')]
    const donation_policy = { ...DONOR, ...policy }
    await client.join(joining(id, { visibility: 'public', donation_policy }))
    const sent = await client.relay(message(agent, { privacy_class: 'public', ...row }))
    expect(await claimedId(client, agent, id)).toBe(isGiven ? sent : undefined)
  })
}

function renewCases(site: Site): void {
  test('a claim is renewed by its holder, and every refusal has its own message', async () => {
    const [client, agent] = [site.client(), site.agent()]
    const [a = '', b = ''] = await joined(site, 'a', 'b')
    const id = await client.relay(message(agent))
    const free = await client.relay(message(agent))
    const before = (await client.claim(agent, a))?.lease_expires_unix_ms ?? Infinity
    const renew = (claimer: string, row = id, receiver = agent) =>
      site.post(RENEW, { receiver_agent_id: receiver, message_id: row, claimer_node_id: claimer })
    expect(await renew(` ${a} `)).toMatchObject({ status: 204, body: '' })
    const [, held] = await client.inbox(agent)
    expect(held?.lease_expires_unix_ms).toBeGreaterThanOrEqual(before)

    expect(await renew(' ')).toMatchObject({ status: 400, body: 'populi: claimer_node_id required' })
    const unknown = { status: 403, body: 'populi: unknown claimer_node_id' }
    for (const nobody of [site.id('nobody'), 'x'.repeat(257)])
      for (const row of [id, 2 ** 60]) expect(await renew(nobody, row)).toMatchObject(unknown)
    expect(await renew(a, id + 1_000_000)).toMatchObject({ status: 404, body: '' })
    for (const other of [site.agent(1), '1'.repeat(257)])
      expect(await renew(a, id, other)).toMatchObject({ status: 404, body: '' })
    expect(await renew(a, 2 ** 60)).toMatchObject({ status: 404, body: '' })
    const notHolder = { status: 409, body: 'populi: lease renew only for active lease holder' }
    expect(await renew(b)).toMatchObject(notHolder)
    expect(await renew(a, free)).toMatchObject(notHolder)
    await client.maintenance(a, true)
    expect(await renew(a)).toMatchObject({
      status: 403,
      body: 'populi: claimer node is in maintenance mode',
    })
    await client.quarantine(a, true)
    expect(await renew(a)).toMatchObject({ status: 403, body: 'populi: claimer node is quarantined' })
    expect(await client.ack(agent, id)).toBe(true)
    await client.quarantine(a, false)
    await client.maintenance(a, false)
    expect(await renew(a)).toMatchObject({ status: 404, body: '' })
  })
}

/** A server with leases of one second. */
export function expiryCases(site: Site): void {
  test('a claim that is not renewed expires, and another node gets the message', async () => {
    const [client, agent] = [site.client(), site.agent()]
    const [a = '', b = ''] = await joined(site, 'a', 'b')
    const id = await client.relay(message(agent))
    const claimed = await client.claim(agent, a)
    expect(await claimedId(client, agent, b)).toBeUndefined()
    await vi.waitFor(async () => expect(await claimedId(client, agent, b)).toBe(id), PATIENT)
    expect(Date.now()).toBeGreaterThanOrEqual(claimed?.lease_expires_unix_ms ?? Infinity)
    await expect(client.renewClaim(agent, id, a)).rejects.toMatchObject({ status: 409 })
  })

  test('an exec lease that is not renewed expires at the promised time, and the key is free', async () => {
    const client = site.client()
    const [a = '', b = ''] = await joined(site, 'a', 'b')
    const lease = await client.grant(`task:${a}`, a)
    await vi.waitFor(() => expect(Date.now()).toBeGreaterThan(lease.expires_unix_ms), PATIENT)
    const next = await client.grant(`task:${a}`, b)
    expect(Number(next.lease_id)).toBeGreaterThan(Number(lease.lease_id))
    await expect(client.renew(lease.lease_id, a)).rejects.toMatchObject({ status: 404 })
  })
}
