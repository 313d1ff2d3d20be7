/** Exec leases. Needs an open server. */
import { expect, test } from 'vitest'
import { joining } from '../../../../bootstrap/testbeds/legacy/legacy-client.ts'
import { execLease } from '../../../../bootstrap/testbeds/legacy/wire.ts'
import type { Site } from '../support/site.ts'

const LEASE = '/v1/populi/exec/lease'
const UNKNOWN = { status: 403, body: 'populi: unknown claimer_node_id (join node first)' }
/** Longer than any allowed name. */
const NOBODYS_NAME = 'é'.repeat(129)

export function execLeaseCases(site: Site): void {
  grantCases(site)
  holderCases(site)
}

function grantCases(site: Site): void {
  const grant = (claimer_node_id: string, scope_key: string) =>
    site.post(`${LEASE}/grant`, { claimer_node_id, scope_key })

  test('a key has at most 2048 bytes, and is checked before the claimer', async () => {
    const id = site.id('n')
    await site.client().join(joining(id))
    for (const key of ['', ' ', '\n'])
      expect(await grant('', key)).toMatchObject({
        status: 400,
        body: 'populi: scope_key required (non-empty)',
      })
    for (const key of ['x'.repeat(2049), 'é'.repeat(1025)])
      expect(await grant('', key)).toMatchObject({
        status: 400,
        body: 'populi: scope_key exceeds max length (2048)',
      })
    for (const key of ['x'.repeat(2048), 'é'.repeat(1024), ` ${'y'.repeat(2048)} `]) {
      const answer = await grant(` ${id} `, key)
      expect(execLease.parse(JSON.parse(answer.body))).toMatchObject({
        scope_key: key.trim(),
        holder_node_id: id,
      })
    }
  })

  test('the claimer must exist, and must not be quarantined or in maintenance', async () => {
    const [client, id] = [site.client(), site.id('n')]
    expect(await grant(' ', 'k')).toMatchObject({ status: 400, body: 'populi: claimer_node_id required' })
    for (const nobody of [site.id('nobody'), NOBODYS_NAME])
      expect(await grant(nobody, 'k')).toMatchObject(UNKNOWN)
    await client.join(joining(id))
    await client.maintenance(id, true)
    expect(await grant(id, 'k')).toMatchObject({
      status: 403,
      body: 'populi: claimer node is in maintenance mode',
    })
    await client.quarantine(id, true)
    expect(await grant(id, 'k')).toMatchObject({ status: 403, body: 'populi: claimer node is quarantined' })
  })

  test('a key that another node has is refused with the message of the old server', async () => {
    const [a, b] = [site.id('a'), site.id('b')]
    for (const id of [a, b]) await site.client().join(joining(id))
    await grant(a, `task:${a}`)
    expect(await grant(b, ` task:${a}`)).toMatchObject({
      status: 409,
      body: 'populi: scope_key already leased to another node',
    })
  })

  test('of many nodes that request one key at once one gets it', async () => {
    const nodes = Array.from({ length: 8 }, (_, index) => site.id(`n${index}`))
    for (const id of nodes) await site.client().join(joining(id))
    const answers = await Promise.all(nodes.map((id) => grant(id, `task:${nodes[0]}`)))
    expect(answers.map(({ status }) => status).sort()).toEqual([200, ...Array(7).fill(409)])
  })

  test('ids rise and are never used again, leases are listed in the order of their grants', async () => {
    const [client, id] = [site.client(), site.id('n')]
    await client.join(joining(id))
    const ids: number[] = []
    for (const key of ['c', 'a', 'b', 'a']) {
      const { lease_id } = await client.grant(`${key}:${id}`, id)
      ids.push(Number(lease_id))
      if (ids.length === 2) await client.release(lease_id, id)
    }
    expect(ids).toEqual([...new Set(ids)].sort((one, other) => one - other))
    const own = (await client.leases()).filter(({ holder_node_id }) => holder_node_id === id)
    expect(own.map(({ scope_key }) => scope_key)).toEqual([`c:${id}`, `b:${id}`, `a:${id}`])
  })
}

function holderCases(site: Site): void {
  test.each(['renew', 'release'])('%s checks the claimer and the lease', async (route) => {
    const [client, a, b] = [site.client(), site.id('a'), site.id('b')]
    for (const id of [a, b]) await client.join(joining(id))
    const { lease_id: lease } = await client.grant(`task:${a}`, a)
    const ask = (lease_id: string, claimer_node_id: string) =>
      site.post(`${LEASE}/${route}`, { lease_id, claimer_node_id })
    expect(await ask(' ', '')).toMatchObject({ status: 400, body: 'populi: lease_id required' })
    expect(await ask(lease, ' ')).toMatchObject({ status: 400, body: 'populi: claimer_node_id required' })
    for (const nobody of [site.id('nobody'), NOBODYS_NAME])
      for (const id of [lease, 'x']) expect(await ask(id, nobody)).toMatchObject(UNKNOWN)
    for (const wrong of ['999999999', '0', '-1', 'x', '1e3', `0${lease}`, '99999999999999999999999'])
      expect(await ask(wrong, a), wrong).toMatchObject({ status: 404, body: '' })
    expect(await ask(lease, b)).toMatchObject({
      status: 409,
      body: `populi: exec lease ${route} only for active lease holder`,
    })
    expect(await ask(` ${lease} `, ` ${a}`)).toMatchObject({ status: 204, body: '' })
  })

  test('an order against a node prevents renewals, but not releases', async () => {
    const [client, id] = [site.client(), site.id('n')]
    await client.join(joining(id))
    const { lease_id } = await client.grant(`task:${id}`, id)
    const ask = (route: string) => site.post(`${LEASE}/${route}`, { lease_id, claimer_node_id: id })
    await client.maintenance(id, true)
    expect(await ask('renew')).toMatchObject({
      status: 403,
      body: 'populi: claimer node is in maintenance mode',
    })
    await client.quarantine(id, true)
    expect(await ask('renew')).toMatchObject({ status: 403, body: 'populi: claimer node is quarantined' })
    expect(await ask('release')).toMatchObject({ status: 204, body: '' })
  })

  test('a lease that was revoked is free for others at once', async () => {
    const [client, a, b] = [site.client(), site.id('a'), site.id('b')]
    for (const id of [a, b]) await client.join(joining(id))
    const { lease_id } = await client.grant(`task:${a}`, a)
    const revoke = (id: string) => site.post('/v1/populi/admin/exec-lease/revoke', { lease_id: id })
    expect(await revoke(' ')).toMatchObject({ status: 400, body: 'populi: lease_id required' })
    expect(await revoke(` ${lease_id}`)).toMatchObject({ status: 204, body: '' })
    expect(await revoke(lease_id)).toMatchObject({ status: 404, body: '' })
    expect((await client.grant(`task:${a}`, b)).holder_node_id).toBe(b)
    await expect(client.renew(lease_id, a)).rejects.toMatchObject({ status: 404 })
  })
}
