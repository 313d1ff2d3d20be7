import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { PATIENT, processesOf } from './support/conditions.ts'
import { ran, TestMesh } from './support/mesh.ts'

const orders = z.array(
  z.looseObject({ node: z.string(), field: z.string(), on: z.boolean(), issuer: z.string() }),
)

describe('3 real nodes and the orders of their admin', () => {
  let mesh: TestMesh

  beforeAll(async () => {
    mesh = await TestMesh.form(['a', 'b', 'c'], { POPULI_LEASE_TTL_MS: '5000' })
  })

  afterAll(() => mesh.end())

  it('quarantine ends running tasks and prevents new ones, even after a restart, until it is lifted', async () => {
    const up = Promise.withResolvers<string>()
    const running = ran(mesh.get('a'), 'b', ['bash', '-c', 'echo up; exec sleep 60'], (output, taskId) => {
      if (output.includes('up')) up.resolve(taskId)
    })
    const taskId = await up.promise
    // The task runs again at home when b is terminated, so other processes of the task may exist.
    const onB = await processesOf(taskId)
    expect(onB.length).toBeGreaterThan(0)
    expect(await mesh.get('c').cli(['admin', 'quarantine', 'B', '--reason', 'smoke'])).toContain(
      'b is in quarantine: it gets no new tasks, and its leases are not renewed.\n',
    )
    // The order must work within the lease. By itself the task would take a minute.
    await vi.waitFor(async () => {
      const now = await processesOf(taskId)
      expect(onB.filter((pid) => now.includes(pid))).toEqual([])
    }, PATIENT)
    await mesh.get('a').cli(['cancel', taskId])
    expect((await running).task).toMatchObject({ state: 'cancelled' })

    for (const name of ['a', 'b', 'c'])
      expect(await mesh.get(name).json(orders, ['admin', 'orders'])).toMatchObject([
        { node: 'b', field: 'quarantine', on: true, issuer: 'c' },
      ])
    await mesh.get('b').end('SIGKILL')
    await mesh.get('b').up()
    expect((await ran(mesh.get('b'), undefined, ['true'])).task?.['node']).not.toBe('b')
    expect((await ran(mesh.get('a'), 'b', ['true'])).task).toMatchObject({
      state: 'failed',
      reason: 'quarantined',
    })

    await mesh.get('a').cli(['admin', 'quarantine', 'b', '--off'])
    await vi.waitFor(async () => {
      expect((await ran(mesh.get('a'), 'b', ['true'])).task).toMatchObject({ state: 'completed', node: 'b' })
    }, PATIENT)
  })

  it('drain --wait ends when the last task has finished, and nothing new was started meanwhile', async () => {
    let drained: Promise<string> | undefined
    const running = ran(mesh.get('a'), 'c', ['bash', '-c', 'echo up; sleep 6'], (output) => {
      if (output.includes('up')) drained ??= mesh.get('a').cli(['drain', 'c', '--deadline', '1m', '--wait'])
    })
    const { task } = await running
    expect(task).toMatchObject({ state: 'completed', node: 'c' })
    expect(await drained).toBe('c is drained.\n')
    const impatient = mesh.get('a').cli(['run', '--no-wait', '--on', 'C', '--', 'true'])
    await expect(impatient).rejects.toThrow('an administrator has put the node in maintenance')
    await mesh.get('b').cli(['admin', 'maintenance', 'c', '--off'])
  })

  it('an admin may lift its own quarantine, which the order says and the machine that gave it reports', async () => {
    const [a, b, c] = [mesh.get('a'), mesh.get('b'), mesh.get('c')]
    const status = z.object({ problems: z.array(z.looseObject({ code: z.string() })) })
    const lifted = async (at: typeof a) =>
      (await at.json(status, ['status'])).problems.filter(({ code }) => code === 'problem.order_lifted')
    expect(await a.cli(['admin', 'quarantine', 'b'])).toContain(
      'can lift this order itself; if you do not trust it, run `populi expel b`',
    )
    await expect.poll(() => b.cli(['admin', 'orders'])).toMatch(/quarantine +on/)
    await b.cli(['admin', 'quarantine', 'b', '--off'])

    await expect
      .poll(() => lifted(a))
      .toMatchObject([{ remedy: expect.stringContaining('`populi expel b`') }])
    expect(await lifted(c)).toEqual([])
    await a.cli(['admin', 'quarantine', 'b', '--off'])
    expect(await lifted(a)).toEqual([])
  })

  it('an unknown name is an error with a hint', async () => {
    await expect(mesh.get('a').cli(['admin', 'quarantine', 'nobody'])).rejects.toThrow('no node "nobody"')
  })
})
