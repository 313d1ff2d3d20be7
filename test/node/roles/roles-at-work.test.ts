/** A mesh of machines with several roles: each can do its own work, and has no part in the rest. */
import { afterEach, expect, it } from 'vitest'
import type { Identity } from '../../../src/node/identity/index.ts'
import { ExpulsionCommands } from '../../../src/node/mesh/expulsion-commands.ts'
import type { Submission } from '../../../src/node/submitter/submission.ts'
import { abbreviatePeerId } from '../../../src/node/worker/reservations.ts'
import { peerOf, TEST_CONFIG, VirtualMesh } from '../support/virtual-mesh.ts'

const ROLES = { box: 'worker', shed: 'worker', laptop: 'submitter' } as const

let mesh: VirtualMesh

async function start(names: readonly string[]): Promise<void> {
  mesh = await VirtualMesh.start(names, {}, {}, {}, ROLES)
  await mesh.time.until('somebody leads', () => mesh.leader() !== undefined)
  await mesh.time.until('all are alive to all', () =>
    mesh.nodes.every(({ node }) => node.membership.members().every(({ status }) => status === 'alive')),
  )
}

const submit = (argv: readonly [string, ...string[]], on?: string, attached = true): Submission =>
  mesh
    .get('laptop')
    .node.submitter.submit({ argv, on, attached, cwd: undefined, env: {}, timeoutMs: undefined }, () =>
      Promise.resolve(),
    )

const stateOf = ({ task }: Submission): string => task.record.state
const nodeOf = ({ task }: Submission): string | undefined => task.record.attempt?.nodeId

afterEach(() => {
  expect(mesh.overlaps()).toEqual([])
  expect(mesh.failures).toEqual([])
})

it('3 admins, 2 workers, 1 submitter: only the admins follow the log, and the others find the leader', async () => {
  await start(['desk', 'box', 'attic', 'laptop', 'nas', 'shed'])
  const configuration = () => mesh.leader()?.node.core.status.committedConfiguration
  await mesh.time.until('3 voters', () => configuration()?.voters.length === 3)
  await mesh.time.run(5000)
  expect(new Set(configuration()?.voters)).toEqual(new Set(['desk', 'attic', 'nas'].map(peerOf)))
  expect(configuration()?.learners).toEqual([])
  for (const name of ['box', 'laptop']) {
    const { node } = mesh.get(name)
    expect(node.core.status.lastIndex, name).toBe(0)
    let voters: readonly string[] = []
    void node.client.view(5000).then((view) => {
      voters = view.voters
    })
    await mesh.time.until('the leader has answered', () => voters.length === 3)
  }
})

it('a submitter gives a command to a worker, which renews its lease, and gets the result', async () => {
  await start(['desk', 'box', 'laptop'])
  const task = submit(['sleep', '10000'], 'box')
  await mesh.time.until('it has ended', () => stateOf(task) === 'completed', 30_000)
  expect(task.task.record).toMatchObject({ starts: 1, attempt: { nodeId: 'box' } })
})

it.each([
  ['attached', true],
  ['detached', false],
])(
  '%s: after the loss of its worker, a task runs on another machine and never on the submitter',
  async (_, attached) => {
    await start(['desk', 'box', 'laptop'])
    mesh.facts.set('desk', { remote_execute: false })
    await mesh.time.run(3000)
    const task = submit(['sleep', '4000'], undefined, attached)
    await mesh.time.until('it runs', () => stateOf(task) === 'running')
    expect(nodeOf(task)).toBe('box')
    mesh.kill('box')
    await mesh.time.until('it waits', () => stateOf(task) === 'queued', 60_000)
    await mesh.time.run(5000)
    expect(mesh.get('laptop').executor.spans).toEqual([])
    await mesh.boot('box')
    await mesh.time.until('it has ended', () => stateOf(task) === 'completed', 60_000)
    expect(nodeOf(task)).toBe('box')
  },
)

it('a submitter without a leader waits, because it runs nothing itself', async () => {
  await start(['desk', 'box', 'laptop'])
  mesh.kill('desk')
  const task = submit(['sleep', '100'])
  await mesh.time.run(20_000)
  expect([stateOf(task), mesh.get('laptop').executor.spans]).toEqual(['leasing', []])
  await mesh.boot('desk')
  await mesh.time.until('it has ended', () => stateOf(task) === 'completed', 60_000)
  expect(mesh.get('laptop').executor.spans).toEqual([])
})

it('a task for the submitter itself fails at once and says why', async () => {
  await start(['desk', 'laptop'])
  const task = submit(['sleep', '100'], 'laptop')
  await mesh.time.run(100)
  expect(task.task.record).toMatchObject({ state: 'failed', reason: 'worker_is_submitter' })
})

it('a worker hears and obeys admin orders, gives none, and can leave', async () => {
  await start(['desk', 'box', 'shed'])
  const { node, registry, time } = mesh.get('box')
  await mesh
    .get('desk')
    .node.orders.give({ field: 'quarantine', subject: peerOf('box'), on: true, reason: undefined })
  await mesh.time.run(100)
  expect(node.orders.adminState(peerOf('box')).isQuarantined).toBe(true)
  const order = { field: 'expel', subject: peerOf('shed'), on: true, reason: undefined } as const
  await expect(node.orders.give(order)).rejects.toMatchObject({
    code: 'role.not_allowed',
    details: { node: 'box', role: 'worker', needed: 'admin' },
  })
  const identity = { peerId: peerOf('box') } as Identity
  const parts = { node, registry, identity, clock: time, scheduler: time, config: TEST_CONFIG }
  void new ExpulsionCommands(parts).expel({ nodes: ['box'] })
  await mesh.time.until('the others know it', () =>
    ['desk', 'shed'].every((name) => mesh.get(name).node.orders.isOut(peerOf('box'))),
  )
})

it('a guest avoids a worker without a sandbox unless it is trusted there, and that worker refuses it too', async () => {
  await start(['desk', 'box', 'laptop'])
  const end = async (): Promise<Submission['task']['record']> => {
    await mesh.time.run(4000)
    const task = submit(['sleep', '10'], 'box')
    await mesh.time.until('it has ended', () => ['completed', 'failed'].includes(stateOf(task)), 60_000)
    return task.task.record
  }
  mesh.facts.set('box', { no_guests: { reason: 'sandbox_missing', trusted: [] } })
  expect(await end()).toMatchObject({ reason: 'sandbox_missing', attempts: 0 })
  mesh.facts.set('box', {
    no_guests: { reason: 'sandbox_missing', trusted: [abbreviatePeerId(peerOf('laptop'))] },
  })
  expect(await end()).toMatchObject({ state: 'completed' })
  mesh.get('box').node.hooks.add({
    guests: {
      refusal: () => 'sandbox_missing',
      confine: (_, spec) => spec,
      list: () => [],
      findLoopback: async () => undefined,
      mayBeGuest: async () => false,
    },
  })
  const { task } = submit(['sleep', '10'], 'box')
  await mesh.time.run(10_000)
  expect(task.record).toMatchObject({ attempts: 1, starts: 0 })
})
