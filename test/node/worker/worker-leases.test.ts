import { beforeEach, describe, expect, it } from 'vitest'
import { type ScriptedSubmitter, SPAN_MS, TTL_MS, WorkerWorld } from '../support/worker-world.ts'

const ATTACHED = { attached_ttl_ms: TTL_MS }
const FOREVER: readonly [string] = ['forever']

let world: WorkerWorld
let home: ScriptedSubmitter

beforeEach(async () => {
  world = await WorkerWorld.start()
  home = await world.submitter()
})

const spans = () => world.executor.spans
const terminatedAt = () => spans()[0]?.to ?? Number.POSITIVE_INFINITY
const askedHome = () => home.heard.filter(({ message }) => message.type === 'remote_task_renew')

describe('an attached attempt', () => {
  it('starts at once: both leases come with the offer', async () => {
    world.answerMs = 500
    home.answersRenewals = false
    home.offer(1, FOREVER, ATTACHED)
    await world.time.run(20)
    expect(spans()).toHaveLength(1)
    expect(askedHome()).toEqual([])
    expect(world.asked).toEqual([])
  })

  it('is quiet in time when its submitter never answers, counted from where the offer says', async () => {
    home.answersRenewals = false
    const offeredAt = world.time.now()
    home.offer(1, FOREVER, ATTACHED)
    await world.time.run(2 * TTL_MS)
    expect(askedHome().length).toBeGreaterThan(2)
    expect(terminatedAt()).toBeLessThanOrEqual(offeredAt + SPAN_MS)
    expect(home.result(1)).toMatchObject({ outcome: { cause: 'submitter-lost', quiet: true } })
    expect(world.released()).toEqual([1])
  })

  it('renews each third with both, and goes on as long as both answer', async () => {
    home.offer(1, FOREVER, ATTACHED)
    await world.time.run(10 * TTL_MS)
    expect(spans()).toMatchObject([{ to: undefined }])
    expect(askedHome().length).toBeGreaterThanOrEqual(25)
    expect(askedHome().length).toBeLessThanOrEqual(32)
  })

  it('is quiet in time when its submitter answers no more, counted from the sending of the last request', async () => {
    home.offer(1, FOREVER, ATTACHED)
    await world.time.run(1500)
    home.answersRenewals = false
    const lastAnswered = home.all('remote_task_renew').at(-1)?.sequence ?? 0
    await world.time.run(2 * TTL_MS)
    expect(terminatedAt()).toBeLessThanOrEqual(lastAnswered + SPAN_MS)
    expect(home.result(1)).toMatchObject({ outcome: { cause: 'submitter-lost' } })
    expect(world.released()).toEqual([1])
  })

  it('is quiet in time when its submitter is cut off, and comes back to hear it', async () => {
    home.offer(1, FOREVER, ATTACHED)
    await world.time.run(1500)
    world.link(home, false)
    const cutAt = world.time.now()
    await world.time.run(2 * TTL_MS)
    expect(terminatedAt()).toBeLessThanOrEqual(cutAt + SPAN_MS)
    expect(home.result(1)).toBeUndefined()
    world.link(home, true)
    await world.time.run(50)
    expect(home.result(1)).toMatchObject({ outcome: { cause: 'submitter-lost', quiet: true } })
  })

  it('outlives a link that flaps within the span', async () => {
    home.offer(1, FOREVER, ATTACHED)
    for (let time = 0; time < 6; time++) {
      await world.time.run(600)
      world.link(home, false)
      await world.time.run(400)
      world.link(home, true)
    }
    expect(spans()).toMatchObject([{ to: undefined }])
  })

  it('is quiet by the earlier of the two ends: the authority is away, the submitter is not', async () => {
    home.offer(1, FOREVER, ATTACHED)
    await world.time.run(1500)
    world.refusal = 'authority.no_leader'
    const lastSent = world.asked.at(-1)?.at ?? 0
    await world.time.run(2 * TTL_MS)
    expect(terminatedAt()).toBeLessThanOrEqual(lastSent + SPAN_MS)
    expect(home.result(1)).toMatchObject({ outcome: { cause: 'lease-lost' } })
  })

  it('an answer to a request that was never sent moves nothing', async () => {
    home.answersRenewals = false
    const offeredAt = world.time.now()
    home.offer(1, FOREVER, ATTACHED)
    await world.time.run(20)
    home.say({
      type: 'remote_task_renewed',
      idempotency_key: 'key-1',
      exec_lease_id: 1 as never,
      sequence: 9e12,
    })
    await world.time.run(2 * TTL_MS)
    expect(terminatedAt()).toBeLessThanOrEqual(offeredAt + SPAN_MS)
  })

  it('ends at once when its submitter says that it has given it up, which is no cancel of the task', async () => {
    home.offer(1, FOREVER, ATTACHED)
    await world.time.run(100)
    home.cancel(1, 'stale_lease')
    await world.time.run(20)
    expect(home.result(1)).toMatchObject({ outcome: { cause: 'submitter-lost', quiet: true } })
  })
})

describe('a detached attempt', () => {
  it('asks nobody but the authority, and goes on when its submitter is away', async () => {
    home.offer(1, FOREVER)
    await world.time.run(100)
    world.link(home, false)
    await world.time.run(20 * TTL_MS)
    expect(askedHome()).toEqual([])
    expect(spans()).toMatchObject([{ to: undefined }])
  })
})

describe('the lease of the authority', () => {
  it.each([
    ['lease.unknown', 1 / 3],
    ['authority.no_leader', 1],
  ] as const)(
    '%s at its first renewal: what runs ends, at the latest with the first span',
    async (code, part) => {
      world.refusal = code
      const offeredAt = world.time.now()
      home.offer(1, FOREVER)
      await world.time.run(2 * TTL_MS)
      expect(terminatedAt()).toBeLessThanOrEqual(offeredAt + SPAN_MS * part + 100)
      expect(home.result(1)).toMatchObject({ outcome: { cause: 'lease-lost', quiet: true } })
    },
  )

  it('begins short, and is as long as the submitter wants it from its first renewal on', async () => {
    world.grantedTtlMs = 10 * TTL_MS
    home.offer(1, FOREVER, { lease_ttl_ms: 10 * TTL_MS })
    await world.time.run(TTL_MS / 2)
    expect(world.asked).toMatchObject([{ type: 'renew', ttlMs: 10 * TTL_MS }])
    await world.time.run(4 * TTL_MS)
    expect(world.asked).toMatchObject([{ type: 'renew' }, { type: 'renew' }])
    expect(spans()).toMatchObject([{ to: undefined }])
  })

  it('revoked while it runs: it ends at once, and the lease is given back when it is quiet', async () => {
    home.offer(1, FOREVER)
    await world.time.run(100)
    const revokedAt = world.time.now()
    world.worker.leaseRevoked(1 as never)
    await world.time.run(100)
    expect(terminatedAt() - revokedAt).toBeLessThan(20)
    expect(world.asked.at(-1)).toMatchObject({ type: 'release' })
    expect(world.asked.at(-1)?.at).toBeGreaterThanOrEqual(terminatedAt())
  })

  it('a quarantined node renews nothing, and says why it stopped', async () => {
    home.offer(1, FOREVER)
    await world.time.run(100)
    world.adminState = { isQuarantined: true, isRetired: false, maintenance: undefined }
    await world.time.run(TTL_MS)
    expect(home.result(1)).toMatchObject({ outcome: { cause: 'quarantined' } })
  })

  it('an idle attempt costs nothing between its renewals', async () => {
    home.offer(1, FOREVER)
    await world.time.run(100)
    const before = world.asked.length
    await world.time.run(TTL_MS / 4)
    expect(world.asked.length).toBe(before)
  })
})
