/** One call that tells what the whole mesh does, over several composed nodes. */

import { afterEach, expect, it, vi } from 'vitest'
import { type CodedError, LIMITS, type Role, type TaskId, toCodedError } from '../../../src/base/index.ts'
import { create } from '../../../src/features/overview/node/index.ts'
import type { OVERVIEW_CALLS, OverviewView } from '../../../src/features/overview/spec.ts'
import type { ControlCallHandlers } from '../../../src/node/control/call.ts'
import type { RunRequest } from '../../../src/node/control/index.ts'
import { GpuMetricsHistory } from '../../../src/node/devices/gpu-hours.ts'
import type { Host } from '../../../src/node/host.ts'
import { CoreControlHandlers } from '../../../src/node/local/local-control.ts'
import type { PlacementGpu } from '../../../src/placement/index.ts'
import { raw } from '../../node/support/rpc-pair.ts'
import { TEST_CONFIG, VirtualMesh } from '../../node/support/virtual-mesh.ts'

const GPU: PlacementGpu = {
  uuid: 'GPU-1',
  name: 'RTX 4090',
  memoryMib: 24_000,
  freeMib: 24_000,
  state: 'free',
  reason: undefined,
  heldBy: undefined,
  nvlinkGroup: undefined,
}

let mesh: VirtualMesh
let controls: Map<string, ReturnType<typeof controlOf>>

afterEach(() => expect(mesh.failures).toEqual([]))

async function start(names: readonly string[], roles: Readonly<Record<string, Role>> = {}): Promise<void> {
  mesh = await VirtualMesh.start(names, {}, {}, {}, roles)
  controls = new Map(names.map((name) => [name, controlOf(name)]))
  await mesh.time.until('all know each other', () =>
    mesh.nodes.every(({ node }) => node.membership.members().every(({ status }) => status === 'alive')),
  )
  await mesh.time.until('somebody leads', () => mesh.leader() !== undefined)
  await mesh.time.run(2000)
}

/** Only the parts that the overview needs. */
function controlOf(name: string): ControlCallHandlers<typeof OVERVIEW_CALLS> {
  const { node, time, peer, registry } = mesh.get(name)
  const gpus = { facts: { gpus: [], poll: undefined, others: [] }, hours: new GpuMetricsHistory() }
  const self = { peerId: peer, nodeId: name, scopeId: 'scope' }
  const parts = { node, clock: time, scheduler: time, identity: self, gpus, registry, config: TEST_CONFIG }
  const core = new CoreControlHandlers({
    ...parts,
    version: 'x',
    dataDir: '/data',
    listening: { warnings: () => [] },
    networks: { problems: () => [] },
    seenBefore: () => undefined,
    facadeUrls: () => [],
    peerAddresses: () => [],
    devices: { withheld: () => [] },
  } as unknown as ConstructorParameters<typeof CoreControlHandlers>[0])
  return create({ ...parts, core, dataDir: '/data', events: { query: () => [] } } as unknown as Host).handlers
}

async function settled<Value>(
  work: Value | Promise<Value> | undefined,
  withinMs = 5000,
): Promise<Value | CodedError> {
  let result: { readonly value: Value | CodedError } | undefined
  Promise.resolve(work as Value).then(
    (value) => {
      result = { value }
    },
    (thrown: unknown) => {
      result = { value: toCodedError(thrown) }
    },
  )
  await mesh.time.until('an answer', () => result !== undefined, withinMs)
  return (result as unknown as { readonly value: Value | CodedError }).value
}

/** Twice, because the answer of a slow machine counts for the next poll. */
const poll = async (name: string): Promise<OverviewView> =>
  (await settled(controls.get(name)?.overview())) as OverviewView

const submit = (name: string, argv: readonly string[], more: Partial<RunRequest> = {}): string =>
  mesh.get(name).node.submitter.submit({
    argv,
    cwd: undefined,
    env: { SECRET: 'hunter2' },
    on: undefined,
    timeoutMs: undefined,
    attached: false,
    ...more,
  }).task.taskId

const statisticsOf = ({ machines }: OverviewView, name: string) =>
  machines.find(({ nodeId }) => nodeId === name)?.figures

it('3 machines: each sees the tasks of all, with their names and without arguments or environment', async () => {
  await start(['a', 'b', 'c'])
  const named = submit('a', ['/opt/bin/sleep', '9999'], { name: 'train llama', on: 'b' })
  const unnamed = submit('b', ['forever', 'my-password'], { on: 'c' })
  await mesh.time.run(1500)
  for (const viewer of ['a', 'b', 'c']) {
    const view = await poll(viewer)
    expect(view.tasks.map(({ taskId, name, submitter, state }) => [taskId, name, submitter, state])).toEqual(
      expect.arrayContaining([[unnamed, 'forever', 'b', 'running']]),
    )
    expect(view.tasks.find(({ taskId }) => taskId === named)).toMatchObject({ name: 'train llama' })
    expect(JSON.stringify(view)).not.toMatch(/my-password|hunter2|9999/)
    expect(view.machines.map(({ figures }) => figures.from)).toEqual(['told', 'told', 'told'])
    for (const { usage } of view.machines) expect(usage?.memory.bytes).toBeGreaterThan(0)
    expect(view.banners).toEqual([])
  }
})

it('2 machines: a task that waits says what must change, and the reason goes with the wait', async () => {
  await start(['a', 'b'])
  const { gpus, node } = mesh.get('b')
  gpus.devices = [GPU]
  node.membership.refreshRecord()
  const wanted = { demand: { resources: { gpus: 1 } }, on: 'b' } as const
  await mesh.time.run(1500)
  const first = submit('a', ['forever'], wanted)
  await mesh.time.run(1500)
  const second = submit('a', ['render'], wanted)
  await mesh.time.run(500)
  const waits = async () => (await poll('b')).tasks.find(({ taskId }) => taskId === second)
  expect(await waits()).toMatchObject({
    state: 'queued',
    waits: { ahead: 0, places: [{ node: 'b', conditions: [expect.stringContaining(`by task ${first}`)] }] },
  })
  mesh
    .get('a')
    .node.submitter.find(first as TaskId)
    .cancel()
  await mesh.time.run(5000)
  expect((await waits())?.waits).toBeUndefined()
})

it('3 machines, one killed: it is shown as gone, and the others go on without it', async () => {
  await start(['a', 'b', 'c'])
  submit('c', ['forever'], { on: 'b' })
  await mesh.time.run(1000)
  expect((await poll('a')).tasks).toHaveLength(1)
  mesh.kill('c')
  await mesh.time.until(
    'it is taken for dead',
    () => mesh.get('a').node.membership.member(mesh.get('c').peer)?.status === 'dead',
    60_000,
  )
  const view = await poll('a')
  expect(statisticsOf(view, 'c')).toMatchObject({ from: 'record', silence: 'away' })
  // b still runs the task of the machine that is gone.
  expect(view.tasks).toMatchObject([{ name: 'forever', submitter: 'c', node: 'b', state: 'running' }])
})

it('2 machines, one stops answering: its last figures stay and get older, and the call waits for a second at most', async () => {
  await start(['a', 'b'])
  submit('b', ['forever'], { on: 'b' })
  await mesh.time.run(500)
  await poll('a')
  mesh.silence('a', 'b')
  await mesh.time.run(1200)
  const asked = mesh.time.now()
  const view = await poll('a')
  expect(mesh.time.now() - asked).toBeLessThanOrEqual(1100)
  expect(view.tasks).toHaveLength(1)
  expect(statisticsOf(view, 'b')).toMatchObject({ from: 'told', silence: 'no_answer' })
  expect(statisticsOf(view, 'b')?.ageMs).toBeGreaterThan(1200)
  // It is not asked again while the first question is open, so nobody waits.
  await mesh.time.run(1100)
  const again = mesh.time.now()
  await poll('a')
  expect(mesh.time.now() - again).toBeLessThan(200)
})

it('nobody looks: nobody is asked; two people who look share the answers', async () => {
  await start(['a', 'b'])
  let asked = 0
  const { rpc } = mesh.get('b').node
  rpc.handle(raw('overview.part'), async () => {
    asked += 1
    return new Uint8Array(LIMITS.overviewBytesMax + 1)
  })
  await mesh.time.run(10_000)
  expect(asked).toBe(0)
  const view = await poll('a')
  await poll('a')
  expect(asked).toBe(1)
  // An answer above the limit is refused.
  expect(statisticsOf(view, 'b')).toMatchObject({ from: 'record', silence: 'no_answer' })
})

it('a worker learns no names of tasks, and an admin cancels a task at the machine of its submitter', async () => {
  await start(['a', 'b', 'rented'], { rented: 'worker' })
  const id = submit('b', ['forever'], { on: 'b' })
  await mesh.time.run(500)
  const seen = await poll('rented')
  expect(seen.tasks).toEqual([])
  expect(statisticsOf(seen, 'b')).toMatchObject({ from: 'record', silence: 'not_allowed' })
  expect(await settled(controls.get('a')?.cancelAt({ taskId: id, node: 'b' }))).toBeUndefined()
  await mesh.time.until('it is cancelled', () => mesh.get('b').node.submitter.unfinished().length === 0)
  expect((await poll('a')).tasks).toEqual([])
  expect(await settled(controls.get('a')?.cancelAt({ taskId: id, node: 'b' }))).toMatchObject({
    code: 'task.ended',
  })
})

it('a mesh with more machines than are asked: the others are shown from their records', async () => {
  const names = ['a', 'b', 'c', 'd']
  await start(names)
  const { membership } = mesh.get('a').node
  const [self, ...others] = membership
    .members()
    .toSorted((one, other) => Number(other.self) - Number(one.self))
  const many = Array.from({ length: LIMITS.overviewMachinesMax }, () => others[0])
  vi.spyOn(membership, 'members').mockReturnValue([self, ...many, ...others.slice(1)] as never)
  const { machines } = await poll('a')
  vi.restoreAllMocks()
  expect(machines.filter(({ figures }) => figures.silence === 'too_many')).toHaveLength(2)
})
