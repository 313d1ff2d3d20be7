/** Real nodes execute tasks of an old orchestrator, which the test simulates with the old client (ADR 0025). */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { joining, type LegacyClient } from '../../../bootstrap/testbeds/legacy/legacy-client.ts'
import { PATIENT } from '../support/conditions.ts'
import { ran } from '../support/mesh.ts'
import { Site } from './support/site.ts'

const WORKER = '77'

/** The orchestrator's lease, its agent, and the name of the task. */
interface Held {
  readonly client: LegacyClient
  readonly agent: string
  readonly claimer: string
  readonly lease: string
  readonly key: string
  readonly task: number
}

describe('3 real nodes work for an old orchestrator', () => {
  const site = new Site(3)
  let folder = ''

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-bridge-'))
    // Prints the agent that it works for, records each execution, and then follows its input.
    const command = `read -r line; echo "$line" | grep -o 'say [a-z]*'; echo run >> ${folder}/runs; case "$line" in *wait*) exec sleep 1000;; *fail*) echo bad >&2; exit 3;; esac`
    await site.start({
      env: {
        POPULI_FACADE_WORK_COMMAND: command,
        POPULI_FACADE_WORK_AGENT: WORKER,
        POPULI_LEASE_TTL_MS: '5000',
      },
    })
  })

  afterAll(async () => {
    await site.end()
    await rm(folder, { recursive: true, force: true })
  })

  beforeEach(async ({ task, onTestFailed }) => {
    site.begin(task.name)
    onTestFailed(() => void process.stderr.write(site.story()))
    await rm(join(folder, 'runs'), { force: true })
  })

  const runs = async (): Promise<number> =>
    (await readFile(join(folder, 'runs'), 'utf8').catch(() => '')).split('\n').length - 1

  /** Leases the task and hands it over. */
  async function hand(description: string): Promise<Held> {
    const [client, agent, claimer] = [site.client(), site.agent(), site.id('orch')]
    const task = Number(agent)
    await client.join(joining(claimer))
    const { lease_id: lease } = await client.grant(`task:${task}`, claimer)
    const key = `orch-remote-${task}-${Date.now()}`
    const envelope = {
      idempotency_key: key,
      task_id: task,
      repository_id: 'r',
      capability_requirements_json: '{}',
      payload: JSON.stringify({ task_description: description, assigned_agent_id: 1 }),
      exec_lease_id: lease,
    }
    await client.relay({
      sender_agent_id: agent,
      receiver_agent_id: WORKER,
      message_type: 'remote_task_envelope',
      payload: JSON.stringify(envelope),
      idempotency_key: key,
      task_kind: 'vox_script',
    })
    return { client, agent, claimer, lease, key, task }
  }

  const cancel = ({ client, agent, key, task }: Held): Promise<number> =>
    client.relay({
      sender_agent_id: agent,
      receiver_agent_id: WORKER,
      message_type: 'remote_task_cancel',
      payload: JSON.stringify({ idempotency_key: key, task_id: task, reason: 'orchestrator_cancel' }),
      priority: 255,
    })

  const isDone = ({ client }: Held) =>
    vi.waitFor(async () => expect(await client.inbox(WORKER)).toEqual([]), PATIENT)

  test('a task is executed once, by one of them, and its result comes back signed', async () => {
    const held = await hand('say hello')
    const { client, agent, claimer, lease, key, task } = held
    const [row] = await vi.waitFor(async () => {
      const rows = await client.inbox(agent)
      expect(rows).toHaveLength(1)
      return rows
    }, PATIENT)
    expect(row).toMatchObject({
      sender_agent_id: WORKER,
      message_type: 'remote_task_result',
      payload_blake3_hex: expect.stringMatching(/^[0-9a-f]{64}$/),
      worker_ed25519_sig_b64: expect.any(String),
    })
    const result = { idempotency_key: key, task_id: task, success: true, result: 'say hello\n', error: null }
    expect(JSON.parse(row?.payload ?? '')).toEqual(result)
    await isDone(held)
    // The orchestrator also acknowledges the result. Its lease still belongs to it.
    expect(await client.ack(agent, row?.id ?? 0)).toBe(true)
    await client.release(lease, claimer)
    expect(await runs()).toBe(1)
  }, 90_000)

  test('a failed task reports the reason', async () => {
    const { client, agent } = await hand('say no, fail')
    await vi.waitFor(async () => {
      const [row] = await client.inbox(agent)
      expect(JSON.parse(row?.payload ?? '{}')).toMatchObject({
        success: false,
        result: 'say no\n',
        error: expect.stringContaining('bad'),
      })
    }, PATIENT)
  }, 90_000)

  test.each<[string, (held: Held) => Promise<unknown>]>([
    ['is taken back', cancel],
    ['loses its lease', ({ client, lease, claimer }) => client.release(lease, claimer)],
  ])(
    'a task that %s is ended, and has no result',
    async (_, takeBack) => {
      const held = await hand('say wait')
      await vi.waitFor(async () => expect(await runs()).toBe(1), PATIENT)
      await takeBack(held)
      await isDone(held)
      expect(await held.client.inbox(held.agent)).toEqual([])
      expect(await runs()).toBe(1)
    },
    90_000,
  )

  /** An old worker that reads the inbox of an agent of its own. */
  async function oldWorker(): Promise<{
    readonly id: string
    readonly agent: string
    readonly client: LegacyClient
  }> {
    const [client, id, agent] = [site.client(), site.id('old'), site.agent(5)]
    await client.join(joining(id, { capabilities: { labels: ['gpu', `agent=${agent}`] } }))
    return { id, agent, client }
  }

  /** The handed-over task, as soon as it has arrived. */
  const envelopeOf = ({ client, agent }: { readonly client: LegacyClient; readonly agent: string }) =>
    vi.waitFor(async () => {
      const [row] = (await client.inbox(agent)).filter((one) => one.message_type === 'remote_task_envelope')
      if (row === undefined) return expect.fail('no envelope yet')
      const envelope = JSON.parse(row.payload)
      return { row, envelope, work: JSON.parse(envelope.payload) }
    }, PATIENT)

  test('a task for an old worker runs under a lease, and ends with its result', async () => {
    const worker = await oldWorker()
    const running = ran(site.node, worker.id, ['python', 'train.py'])
    const { row, envelope, work } = await envelopeOf(worker)
    expect(work).toMatchObject({ task_description: 'python train.py' })
    const leases = await worker.client.leases()
    expect(leases.find((one) => one.lease_id === envelope.exec_lease_id)).toMatchObject({
      scope_key: `task:${envelope.task_id}`,
    })
    const { idempotency_key, task_id } = envelope
    await worker.client.relay({
      sender_agent_id: worker.agent,
      receiver_agent_id: row.sender_agent_id,
      message_type: 'remote_task_result',
      payload: JSON.stringify({ idempotency_key, task_id, success: true, result: 'trained', error: null }),
    })
    await worker.client.ack(worker.agent, row.id)
    expect(await running).toMatchObject({ exitCode: 0, output: 'trained\n', task: { state: 'completed' } })
  }, 90_000)

  test('a task whose old worker is gone runs at home after the end of its lease', async () => {
    const worker = await oldWorker()
    const running = ran(site.node, worker.id, ['echo', 'here'])
    const { envelope } = await envelopeOf(worker)
    expect(await worker.client.leave(worker.id)).toBe(true)
    const { output, task } = await running
    expect(output).toContain('here\n')
    expect(task).toMatchObject({ state: 'completed' })
    expect(task?.leaseId).toBeGreaterThan(Number(envelope.exec_lease_id))
    const left = (await worker.client.inbox(worker.agent)).map((one) => one.message_type)
    expect(left).toEqual(['remote_task_cancel'])
  }, 90_000)

  test('a task that is cancelled is taken back from the old worker', async () => {
    const worker = await oldWorker()
    const running = ran(site.node, worker.id, ['sleep', '1000'])
    const { envelope } = await envelopeOf(worker)
    await site.node.cli(['cancel', String(envelope.task_id)])
    expect((await running).task).toMatchObject({ state: 'cancelled' })
    const [cancelled, ...others] = await worker.client.inbox(worker.agent)
    expect(others).toEqual([])
    expect(cancelled).toMatchObject({ message_type: 'remote_task_cancel', priority: 255 })
  }, 90_000)

  test('a node that does not announce itself as a worker gets no tasks', async () => {
    const id = site.id('old')
    await site.client().join(joining(id))
    await expect(site.node.cli(['submit', '--on', id, '--', 'true'])).rejects.toThrow(`no node "${id}"`)
  })
})
