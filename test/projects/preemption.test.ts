/** Real PyTorch with two loader workers is preempted under each launcher: on the worker itself, in a container and as a guest. */
import { cp, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { EngineLab } from '../../bootstrap/testbeds/containers/engine-lab.ts'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { PATIENT } from '../e2e/support/conditions.ts'
import { typedIn } from '../e2e/support/mesh.ts'
import { FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { ROOT } from '../slices.ts'

const TOOLS = join(ROOT, 'node_modules/.cache')
const BIN = join(TOOLS, 'projects/bin')
const UUID = 'GPU-11111111-aaaa'
/** The lab's image, with the rest of the C library that PyTorch needs. */
const MAKE_IMAGE =
  'cd $0 && cp --parents -L /lib/*-linux-gnu/lib[mc].so.6 /lib/*-linux-gnu/lib{dl.so.2,pthread.so.0,rt.so.1,util.so.1,gcc_s.so.1} image && tar -C image -cf torch.tar .'
const CDI = {
  cdiVersion: '0.5.0',
  kind: 'nvidia.com/gpu',
  devices: [{ name: UUID, containerEdits: { env: ['GIVEN=1'] } }],
}
const SLOW = { timeout: 900_000, interval: 1000 }

let lab: EngineLab
let work: string
let desk: DemoNode
let friend: DemoNode
let projects = 0

beforeAll(async () => {
  lab = await EngineLab.open()
  await lab.start('podman')
  await lab.asRoot(['bash', '-c', MAKE_IMAGE, lab.folder])
  await lab.asAccount([
    'podman',
    'import',
    '--change',
    'ENV PATH=/bin',
    join(lab.folder, 'torch.tar'),
    'localhost/torch',
  ])
  await lab.asRoot(['sh', '-c', 'echo "$0" >/run/cdi/nvidia.yaml', JSON.stringify(CDI)])
  work = join(lab.folder, 'work')
  await mkdir(work)
  const fake = FakeDriver.buildIn(work)
  fake.keepsCalls = false
  fake.write([`device ${UUID} ${2 ** 34} 0 NVIDIA`])
  await lab.give(work)
  const env = { ...lab.env, POPULI_LEASE_TTL_MS: '120000', POPULI_COMMANDS_NICE: '0' }
  const own = {
    POPULI_NVML_LIBRARY: fake.library,
    FAKE_NVML_SCENARIO: fake.scenario,
    POPULI_CONTAINERS_ENGINE: 'podman',
    POPULI_PATHS: `tools=${TOOLS}`,
  }
  desk = new DemoNode(work, 'desk', { ...env, ...own }, undefined, lab.prefix)
  friend = new DemoNode(work, 'friend', env, undefined, lab.prefix)
  await formMesh(desk, [], () => undefined)
  await friend.cli(['join', '-', '--node-id', 'friend'], await desk.cli(['invite', '--role', 'submitter']))
  await friend.up()
  await vi.waitFor(
    () => desk.cli(['guests', 'share', 'friend', '--path', 'tools', '--private-files']),
    PATIENT,
  )
})

afterAll(async () => {
  await Promise.all([desk, friend].map((node) => node?.end('SIGKILL')))
  await lab?.close()
})

const PLAIN = [`${BIN}/python`, 'train.py', 'plain']
const TORCHRUN = [
  `${BIN}/python`,
  '-m',
  'torch.distributed.run',
  '--master-addr=127.0.0.1',
  'train.py',
  'plain',
]
const COMMANDS = {
  plain: PLAIN,
  'behind tee': ['sh', '-c', `${PLAIN.join(' ')} 2>&1 | tee -a log; echo done >done`],
  'uv run': [`${BIN}/uv`, 'run', '--offline', '--no-project', '--python', `${BIN}/python`, ...PLAIN],
  torchrun: TORCHRUN,
  'accelerate launch': [`${BIN}/accelerate`, 'launch', '--cpu', 'train.py', 'plain'],
  Lightning: [`${BIN}/python`, 'train.py', 'with_lightning'],
  Transformers: [`${BIN}/python`, 'train.py', 'with_transformers'],
}

async function expectNoRepeatedStep(node: DemoNode, options: readonly string[], argv: readonly string[]) {
  const project = join(work, `project-${++projects}`)
  await cp(join(ROOT, 'bootstrap/testbeds/projects/preemption'), project, { recursive: true })
  await lab.give(project)
  // torchrun would kill its rank at once, and not only after 30 seconds.
  const env = ['HF_HUB_OFFLINE=1', 'TORCH_ELASTIC_SHUTDOWN_TIMEOUT=0'].flatMap((one) => ['--env', one])
  const task = [
    '--on=desk',
    '--gpus=1',
    '--checkpoint=ck',
    '--grace=5m',
    '--path=tools',
    '--no-environment',
    ...env,
  ]
  const { out, err } = await typedIn(project, node, ['submit', ...task, ...options, '--', ...argv])
  const id = out.trim()
  expect(id, err).toMatch(/^\d+$/)
  const readLogs = async () => Object.values(await node.call(['logs', id])).join()
  try {
    const hasEnded = async () => JSON.parse(await node.cli(['task', id, '--json'])).endedUnixMs
    await vi.waitUntil(async () => (await readLogs()).includes('step 5\n') || hasEnded(), SLOW)
    await desk.cli(['run', '--gpus=1', '--preempt', '--', 'true'])
    await vi.waitUntil(async () => (await readLogs()).match(/step 5\n.*step \d/s) || hasEnded(), SLOW)
    expect(await readLogs()).toMatch(/step 5\n(?:(?!step \d).)*step 6\n/s)
    expect((await node.call(['wait', id])).code).toBe(0)
    expect((await node.cli(['logs', id])).match(/(?<=step )\d+$/gm)?.join()).toBe('1,2,3,4,5,6,7,8,9,10')
  } finally {
    await node.call(['cancel', id])
  }
}

describe.each([
  ['on the worker itself', () => desk, []],
  ['in a container', () => desk, ['--image=localhost/torch']],
  ['for a guest', () => friend, []],
])('a preempted training repeats no step %s', (_, node, options) => {
  it.each(Object.entries(COMMANDS))('%s', SLOW, (_, argv) => expectNoRepeatedStep(node(), options, argv))
})
