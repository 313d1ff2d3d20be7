import { readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { PATIENT, processesOf, untilConnected } from './support/conditions.ts'
import { ran, TestMesh, taskShape } from './support/mesh.ts'

describe('3 real nodes', () => {
  let mesh: TestMesh

  beforeAll(async () => {
    mesh = await TestMesh.form(['a', 'b', 'c'])
  })

  afterAll(() => mesh.end())

  it.each([
    ['a', 'b', 'c'],
    ['b', 'c', 'a'],
    ['c', 'a', 'b'],
  ])(
    'kill -9 of %s: the other two go on granting leases, and it comes back with its data and catches up',
    async (victim, left, right) => {
      const before = await mesh.status(victim)
      await mesh.get(victim).end('SIGKILL')
      // The first attempt may coincide with an election. The task then runs at home, which this test does not cover.
      const worked = await vi.waitFor(async () => {
        const result = await ran(mesh.get(left), right, ['echo', 'still here'])
        expect(result.task).toMatchObject({ state: 'completed', node: right })
        return result
      }, PATIENT)
      expect(worked.output).toBe('still here\n')
      expect(worked.task?.leaseId).toBeGreaterThan(0)

      await mesh.get(victim).up()
      const others = await mesh.status(left)
      await vi.waitFor(async () => {
        const after = await mesh.status(victim)
        expect(after.authority.appliedIndex).toBeGreaterThanOrEqual(others.authority.appliedIndex)
        expect(after.authority.appliedIndex).toBeGreaterThan(before.authority.appliedIndex)
        expect(after.authority.voters).toHaveLength(3)
        expect(after.members.alive).toBe(3)
      }, PATIENT)
      await untilConnected(mesh.nodes)
    },
  )

  /** A node that has just returned may not be connected to all others yet. */
  const untilItWorks = (from: string, on: string): Promise<unknown> =>
    vi.waitFor(async () => {
      const { task } = await ran(mesh.get(from), on, ['true'])
      expect(task).toMatchObject({ state: 'completed', node: on })
    }, PATIENT)

  it('kill -9 of a node that was named: the task fails, and does not start on another node', async () => {
    await untilItWorks('a', 'b')
    const a = mesh.get('a')
    const id = (await a.cli(['submit', '--on', 'b', '--fallback', 'none', '--', 'sleep', '1000'])).trim()
    await vi.waitFor(async () => expect(await processesOf(id)).not.toEqual([]), PATIENT)
    await mesh.get('b').end('SIGKILL')
    await expect(a.cli(['wait', id])).rejects.toThrow('ended with 1')
    const task = await a.json(taskShape, ['task', id])
    expect(task).toMatchObject({ state: 'failed', node: 'b', reason: 'worker_lost', starts: 1 })
    await mesh.get('b').up()
  })

  it('kill -STOP of the executing node: its guardian ends the task in time, and no two executions overlap', async () => {
    await untilItWorks('a', 'b')
    // The executions as recorded by the machine's own clock, because the stopped node passes nothing on.
    const record = join(tmpdir(), `populi-spans-${process.pid}`)
    const script = `for i in $(seq 30); do echo "$$ $(date +%s%N)" >> ${record}; echo $i; sleep 0.1; done`
    let isStopped = false
    try {
      const result = await ran(mesh.get('a'), 'b', ['bash', '-c', script], (output) => {
        if (isStopped || !output.includes('3\n')) return
        isStopped = true
        process.kill(mesh.get('b').pid, 'SIGSTOP')
      })
      expect(result.task).toMatchObject({ state: 'completed', node: 'a' })
      // Depends on what is noticed first: the unanswered probes or the end of the lease.
      expect(['lease_expired', 'worker_lost']).toContain(result.task?.reason)
      const lines = (await readFile(record, 'utf8')).trim().split('\n')
      const beats = lines.map((line) => line.split(' ').map(Number) as [number, number])
      const [first] = beats[0] ?? [0]
      const before = beats.filter(([pid]) => pid === first).map(([, at]) => at)
      const after = beats.filter(([pid]) => pid !== first).map(([, at]) => at)
      expect(after).toHaveLength(30)
      expect(Math.max(...before)).toBeLessThan(Math.min(...after))
    } finally {
      process.kill(mesh.get('b').pid, 'SIGCONT')
      await rm(record, { force: true })
    }
    await untilConnected(mesh.nodes)
  })

  it('kill -9 of the submitting node: the worker ends the abandoned task within the lease', async () => {
    await untilItWorks('c', 'a')
    let pids: number[] = []
    let killed: Promise<void> | undefined
    await ran(mesh.get('c'), 'a', ['bash', '-c', 'echo running; sleep 1000'], (output, id) => {
      if (!output.includes('\n') || killed !== undefined) return
      killed = processesOf(id).then(async (found) => {
        pids = found
        await mesh.get('c').end('SIGKILL')
      })
    })
    await killed
    expect(pids.length).toBeGreaterThan(0)
    await vi.waitFor(() => {
      for (const pid of pids) expect(() => process.kill(pid, 0)).toThrow()
    }, PATIENT)
    await mesh.get('c').up()
    await vi.waitFor(async () => {
      const [task] = (await mesh.get('c').json(taskShape.partial().array(), ['tasks'])).slice(-1)
      expect(task).toMatchObject({ state: 'failed', reason: 'submitter_restarted' })
    }, PATIENT)
  })
})
