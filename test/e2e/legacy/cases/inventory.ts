/**
 * The thirty cases that the old server was tested with, in the words of its client. Intended differences are named at
 * their assertions. All other cases are in `cases/`, by route.
 */
import { expect, test, vi } from 'vitest'
import { joining, type LegacyClient } from '../../../../bootstrap/testbeds/legacy/legacy-client.ts'
import { PATIENT } from '../../support/conditions.ts'
import { jwt, nowSeconds, SigningKey } from '../support/credentials.ts'
import type { Site } from '../support/site.ts'

const has = async (client: LegacyClient, id: string): Promise<boolean> =>
  (await client.listNodes()).nodes.some((node) => node.id === id)

/** Delivers messages to one receiver, the oldest first. @returns their ids. */
async function deliver(client: LegacyClient, receiver: string, count: number): Promise<readonly number[]> {
  const ids: number[] = []
  for (let row = 0; row < count; row += 1)
    ids.push(
      await client.relay({
        sender_agent_id: '1',
        receiver_agent_id: receiver,
        message_type: 'free_form',
        payload: `row ${row}`,
        privacy_class: 'private',
      }),
    )
  return ids
}

const status = (code: number) => expect.objectContaining({ name: 'LegacyFailure', status: code })

/** An open server. */
export function openInventory(site: Site): void {
  registryInventory(site)
  claimInventory(site)
  leaseInventory(site)
  mailInventory(site)
}

function registryInventory(site: Site): void {
  test('1: a node joins, is listed, and its heartbeat is not older than the one it sent', async () => {
    const [client, id] = [site.client(), site.id('n')]
    expect(await has(client, id)).toBe(false)
    const joined = await client.join(joining(id))
    expect(await has(client, id)).toBe(true)
    const beat = await client.heartbeat(joined)
    expect(beat.last_seen_unix_ms).toBeGreaterThanOrEqual(joined.last_seen_unix_ms)
  })

  test('2: a node can leave only once', async () => {
    const [client, id] = [site.client(), site.id('n')]
    await client.join(joining(id))
    expect(await client.leave(id)).toBe(true)
    expect(await has(client, id)).toBe(false)
    expect(await client.leave(id)).toBe(false)
  })

  test('10: a join of 600 KiB is too long for the default limit', async () => {
    const node = joining(site.id('n'), { listen_addr: 'x'.repeat(600 * 1024) })
    await expect(site.client().join(node)).rejects.toEqual(status(413))
  })
}

function claimInventory(site: Site): void {
  test('12: a quarantined worker gets no message until the quarantine is lifted', async () => {
    const [client, id, agent] = [site.client(), site.id('n'), site.agent()]
    await client.join(joining(id))
    const [row] = await deliver(client, agent, 1)
    await client.quarantine(id, true)
    expect(await client.claim(agent, id)).toBeUndefined()
    await client.quarantine(id, false)
    expect(await client.claim(agent, id)).toMatchObject({ id: row, lease_holder_node_id: id })
  })

  test('13: in maintenance a node claims nothing and renews nothing', async () => {
    const [client, id, agent] = [site.client(), site.id('n'), site.agent()]
    await client.join(joining(id))
    const [row = 0] = await deliver(client, agent, 1)
    await client.maintenance(id, true)
    expect(await client.claim(agent, id)).toBeUndefined()
    await client.maintenance(id, false)
    expect(await client.claim(agent, id)).toMatchObject({ id: row })
    await client.maintenance(id, true)
    await expect(client.renewClaim(agent, row, id)).rejects.toEqual(status(403))
  })

  test('14: maintenance for a while ends by itself', async () => {
    const [client, id, agent] = [site.client(), site.id('n'), site.agent()]
    const forMs = 500
    await client.join(joining(id))
    const [row] = await deliver(client, agent, 1)
    const from = Date.now()
    await client.maintenance(id, true, forMs)
    const early = await client.claim(agent, id)
    // On a slow machine the maintenance may already have ended.
    if (Date.now() - from < forMs) expect(early).toBeUndefined()
    await vi.waitFor(async () => expect(await client.claim(agent, id)).toMatchObject({ id: row }), PATIENT)
    expect(Date.now() - from).toBeGreaterThanOrEqual(forMs)
  })

  test('15: a claim is renewed by its node and by no other', async () => {
    const [client, a, b, agent] = [site.client(), site.id('a'), site.id('b'), site.agent()]
    await client.join(joining(a))
    await client.join(joining(b))
    const [row = 0] = await deliver(client, agent, 1)
    await client.claim(agent, a)
    await client.renewClaim(agent, row, a)
    await expect(client.renewClaim(agent, row, b)).rejects.toEqual(status(409))
  })
}

function leaseInventory(site: Site): void {
  const joined = async (...names: readonly string[]): Promise<readonly string[]> => {
    const ids = names.map((name) => site.id(name))
    for (const id of ids) await site.client().join(joining(id))
    return ids
  }

  test('16: an exec lease is granted, renewed, released, and then unknown', async () => {
    const client = site.client()
    const [id = ''] = await joined('n')
    const lease = await client.grant(`task:${id}`, id)
    expect(lease).toMatchObject({ scope_key: `task:${id}`, holder_node_id: id })
    await client.renew(lease.lease_id, id)
    await client.release(lease.lease_id, id)
    await expect(client.renew(lease.lease_id, id)).rejects.toEqual(status(404))
  })

  test('17: an exec lease is listed until it is released', async () => {
    const client = site.client()
    const [id = ''] = await joined('n')
    const mine = async () => (await client.leases()).filter((lease) => lease.holder_node_id === id)
    expect(await mine()).toEqual([])
    const lease = await client.grant(`task:${id}`, id)
    expect(await mine()).toEqual([lease])
    await client.release(lease.lease_id, id)
    expect(await mine()).toEqual([])
  })

  test('18: an operator revokes an exec lease, and cannot revoke it again', async () => {
    const client = site.client()
    const [id = ''] = await joined('n')
    const lease = await client.grant(`task:${id}`, id)
    await client.revoke(lease.lease_id)
    expect((await client.leases()).filter((one) => one.lease_id === lease.lease_id)).toEqual([])
    await expect(client.revoke(lease.lease_id)).rejects.toEqual(status(404))
  })

  test('19: in maintenance the holder of an exec lease releases it and does not renew it', async () => {
    const client = site.client()
    const [id = ''] = await joined('n')
    const { lease_id: lease } = await client.grant(`task:${id}`, id)
    await client.maintenance(id, true)
    await expect(client.renew(lease, id)).rejects.toEqual(status(403))
    await client.release(lease, id)
  })

  test('20: the same holder is granted the same lease again, for longer', async () => {
    const client = site.client()
    const [id = ''] = await joined('n')
    const first = await client.grant(`task:${id}`, id)
    const second = await client.grant(`task:${id}`, id)
    expect(second.lease_id).toBe(first.lease_id)
    expect(second.expires_unix_ms).toBeGreaterThanOrEqual(first.expires_unix_ms)
  })

  test('21, 22: the lease of one node is neither renewed for another one nor granted to it', async () => {
    const client = site.client()
    const [a = '', b = ''] = await joined('a', 'b')
    const { lease_id: lease } = await client.grant(`task:${a}`, a)
    await expect(client.renew(lease, b)).rejects.toEqual(status(409))
    await expect(client.grant(`task:${a}`, b)).rejects.toEqual(status(409))
  })
}

function mailInventory(site: Site): void {
  test.each(['bad', 'r', '', ' '])('9: an agent id that is not a number is refused: "%s"', async (id) => {
    const message = { sender_agent_id: '1', receiver_agent_id: '1', message_type: 't', payload: '' }
    await expect(site.client().relay({ ...message, sender_agent_id: id })).rejects.toEqual(status(400))
    await expect(site.client().relay({ ...message, receiver_agent_id: id })).rejects.toEqual(status(400))
  })

  test('23, 24: of three messages the requested number is listed, and then the older ones', async () => {
    const [client, agent] = [site.client(), site.agent()]
    const [first, second = 0, third] = await deliver(client, agent, 3)
    const ids = async (...page: Parameters<LegacyClient['inbox']>) =>
      (await client.inbox(...page)).map(({ id }) => id)
    expect(await ids(agent, { max_messages: 1 })).toEqual([third])
    expect(await ids(agent, { max_messages: 2 })).toEqual([third, second])
    expect(await ids(agent, { before_message_id: second })).toEqual([first])
  })

  test('25: pages of two return all five messages in descending order', async () => {
    const [client, agent] = [site.client(), site.agent()]
    const delivered = await deliver(client, agent, 5)
    const ids: number[] = []
    for await (const page of client.pages(agent, 2)) ids.push(...page.map(({ id }) => id))
    expect(ids).toEqual([...delivered].reverse())
  })

  test('26: the pager ends with the first empty page, and stays at its end', async () => {
    const [client, agent] = [site.client(), site.agent()]
    await deliver(client, agent, 4)
    const pages = client.pages(agent, 2)
    const lengths: number[] = []
    for (let call = 0; call < 4; call += 1) lengths.push((await pages.next()).value?.length ?? 0)
    expect(lengths).toEqual([2, 2, 0, 0])
  })

  test('29: an attested result is refused without a key to verify it', async () => {
    const message = { sender_agent_id: '1', receiver_agent_id: '2', message_type: 'job_result', payload: 'x' }
    const attested = { ...message, ...new SigningKey().attest('x') }
    await expect(site.client().relay(attested)).rejects.toEqual(status(503))
  })
}

/** @param restart kills all nodes and starts them again. */
export function restartInventory(site: Site, restart: () => Promise<void>): void {
  test('27: after a restart of every node the old exec lease renews', async () => {
    const id = site.id('n')
    await site.client().join(joining(id))
    const { lease_id: lease } = await site.client().grant(`task:${id}`, id)
    await restart()
    // Deviation: the node is still known. The old server had forgotten it until it joined again.
    await site.client().renew(lease, id)
    await site.client().join(joining(id))
    await site.client().renew(lease, id)
  })
}

/** A server with only a mesh token, a scope, and a bootstrap token. */
export function scopedInventory(site: Site): void {
  test('3: the list needs the token', async () => {
    await expect(site.client('').listNodes()).rejects.toEqual(status(401))
    expect((await site.client().listNodes()).schema_version).toBe(1)
  })

  test('4: health needs none', async () => {
    expect(await site.get('/health', { token: null })).toMatchObject({ status: 200, body: 'ok\n' })
  })

  test('5, 6: a node of another scope is refused, one of this scope listed', async () => {
    const [client, id] = [site.client(), site.id('n')]
    await expect(client.join(joining(id, { scope_id: 'cluster-b' }))).rejects.toEqual(status(403))
    await client.join(joining(id, { scope_id: 'cluster-a' }))
    expect(await has(client, id)).toBe(true)
  })
}

/** A server with only an HS256 secret, and with small limits. */
export function limitsInventory(site: Site, secret: string): void {
  test('7: a node that stops sending heartbeats leaves the list', async () => {
    const id = site.id('n')
    await site.client().join(joining(id))
    await vi.waitFor(async () => expect(await has(site.client(), id)).toBe(false), PATIENT)
  })

  test('8: of five messages three are kept', async () => {
    const agent = site.agent()
    const message = { sender_agent_id: '1', receiver_agent_id: agent, message_type: 't' }
    const ids: number[] = []
    for (let row = 0; row < 5; row += 1)
      ids.push(await site.client().relay({ ...message, payload: `${row}` }))
    expect((await site.client().inbox(agent)).map(({ id }) => id)).toEqual(ids.slice(2).reverse())
  })

  test('28: a worker lists the nodes once with one token', async () => {
    const worker = site.client(jwt(secret, { role: 'worker', exp: nowSeconds() + 60 }))
    expect((await worker.listNodes()).schema_version).toBe(1)
    await expect(worker.listNodes()).rejects.toEqual(status(401))
  })
}

/** A server with a verify key. */
export function attestedInventory(site: Site, worker: SigningKey): void {
  test('30: a correctly signed result is accepted, and keeps its signature', async () => {
    const [client, agent] = [site.client(), site.agent()]
    const message = { sender_agent_id: '1', receiver_agent_id: agent, message_type: 'job_result' }
    const attested = { ...message, payload: '{"ok":"ü"}', ...worker.attest('{"ok":"ü"}') }
    await client.relay(attested)
    expect(await client.inbox(agent)).toEqual([expect.objectContaining(attested)])
  })
}
