/** Real nodes with a fake GPU driver: what a user sees of a GPU that is not released. */
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { compiler, DEVICES, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { PATIENT } from './support/conditions.ts'
import { ran, TestMesh } from './support/mesh.ts'

const withheldShape = z.looseObject({
  gpusWithheld: z.array(
    z.looseObject({ uuid: z.string(), reason: z.string(), detail: z.string().nullish() }),
  ),
})
const nodesShape = z.array(
  withheldShape.extend({ nodeId: z.string(), status: z.string(), runningTasks: z.number() }),
)
const gpusShape = z.array(
  z.looseObject({
    nodeId: z.string(),
    gpus: z.array(
      z.looseObject({
        uuid: z.string(),
        state: z.string(),
        reason: z.string().nullish(),
        heldBy: z.string().nullish(),
      }),
    ),
  }),
)
const eventShape = z.looseObject({
  type: z.string(),
  node: z.string().nullish(),
  reason: z.string().nullish(),
})

describe.skipIf(compiler === undefined)('2 real nodes with GPUs', () => {
  let mesh: TestMesh
  let fake: FakeDriver
  let folder: string

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-nvml-'))
    fake = FakeDriver.buildIn(folder)
    mesh = await TestMesh.form(['desk', 'attic'], {
      POPULI_NVML_LIBRARY: fake.library,
      FAKE_NVML_SCENARIO: fake.scenario,
      POPULI_GPU_LOOK_EVERY_MS: '500',
    })
    // Until the driver's first answer has reached desk, it sees every device of attic as withheld.
    await vi.waitFor(async () => {
      expect(await gpusOfAttic()).toMatchObject([{ state: 'free' }, { state: 'free' }])
      expect(await attic()).toMatchObject({ gpusWithheld: [] })
    }, PATIENT)
  })

  afterAll(async () => {
    await mesh.end()
    await rm(folder, { recursive: true, force: true })
  })

  async function attic() {
    const nodes = await mesh.get('desk').json(nodesShape, ['nodes'])
    return nodes.find(({ nodeId }) => nodeId === 'attic')
  }

  /** The devices as desk knows them from attic's record. */
  async function gpusOfAttic() {
    const nodes = await mesh.get('desk').json(gpusShape, ['gpus'])
    return nodes.find(({ nodeId }) => nodeId === 'attic')?.gpus
  }

  /** A command on attic that prints the GPUs that it sees, and ends when it is released. */
  function holding(options: readonly string[], name: string) {
    const gate = join(folder, name)
    const script = `echo "[$CUDA_VISIBLE_DEVICES]"; while [ ! -e '${gate}' ]; do sleep 0.1; done; echo done`
    const args = ['run', '-q', '--on', 'attic', ...options, '--', 'sh', '-c', script]
    const output = mesh.get('desk').cli(args)
    // If a test fails before it reads the output, it has already reported the reason.
    output.catch(() => undefined)
    return { output, letGo: () => writeFile(gate, '') }
  }

  /** Without events about the owner's programs, because a poll may see the command while it runs. */
  async function eventsOfAttic(kind: string): Promise<readonly string[]> {
    const out = await mesh.get('attic').cli(['events', '--json', '--kind', kind])
    return out
      .trimEnd()
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => eventShape.parse(JSON.parse(line)))
      .filter(({ reason }) => reason !== 'gpu_foreign_use')
      .map(({ type }) => type)
  }

  it('a command after which the GPU is free: nothing is withheld', async () => {
    const { exitCode } = await ran(mesh.get('desk'), 'attic', ['true'])
    expect(exitCode).toBe(0)
    expect(await eventsOfAttic('gpu')).toEqual([])
    expect(await attic()).toMatchObject({ gpusWithheld: [] })
  })

  it('G10: a script that takes another GPU than its own is told once', async () => {
    const victim = holding(['--gpu-model', '4090'], 'victim')
    await expect.poll(gpusOfAttic).toMatchObject([{ state: 'leased' }, { state: 'free' }])
    const desk = mesh.get('desk')
    const gate = join(folder, 'taken')
    const script = `echo "process 0 $$ 500000000" >> "$FAKE_NVML_SCENARIO"; while [ ! -e '${gate}' ]; do sleep 0.1; done`
    const options = ['--on', 'attic', '--gpu-model', 'A100']
    const running = desk.call(['run', ...options, '--', 'sh', '-c', script])
    await expect.poll(() => desk.cli(['tasks', '--json'])).toContain('gpu_taken')
    fake.set([])
    await writeFile(gate, '')
    const { code, err } = await running
    await victim.letGo()
    await victim.output
    expect([code, err.match(/it took GPU 0 of attic .* from task \d+/g)?.length]).toEqual([0, 1])
  })

  it('a command that the driver keeps listing: it has its result, its lease expires, and the GPU is withheld until the driver releases it', async () => {
    const script = 'echo "process 1 $$ 1048576" >> "$FAKE_NVML_SCENARIO"; echo done'
    const { exitCode, output } = await ran(mesh.get('desk'), 'attic', ['sh', '-c', script])
    expect([exitCode, output]).toEqual([0, 'done\n'])
    const withheld = { uuid: DEVICES[1].uuid, reason: 'gpu_not_quiet' }
    const status = await mesh.get('attic').json(withheldShape, ['status'])
    expect(status.gpusWithheld).toMatchObject([
      { ...withheld, detail: expect.stringMatching(/^pid \d+ with 1 MiB$/) },
    ])
    expect(await mesh.get('attic').cli(['status'])).toContain(
      `${DEVICES[1].uuid} is withheld: a GPU of the node still runs processes`,
    )
    expect(await eventsOfAttic('gpu')).toEqual(['gpu:withheld'])
    await expect.poll(attic).toMatchObject({ gpusWithheld: [withheld] })
    expect(await mesh.get('desk').cli(['nodes'])).toContain('1 withheld (gpu_not_quiet)')
    await expect.poll(() => eventsOfAttic('lease')).toContain('lease:expired')
    fake.set([])
    await expect.poll(attic).toMatchObject({ gpusWithheld: [] })
    expect(await eventsOfAttic('gpu')).toEqual(['gpu:withheld', 'gpu:released'])
  })

  it('a driver that hangs, later already in its first call: tasks get their results, and heartbeats report the changes', async () => {
    fake.set(['hang nvmlDeviceGetComputeRunningProcesses', 'hang nvmlInit'])
    const { exitCode } = await ran(mesh.get('desk'), 'attic', ['true'])
    expect(exitCode).toBe(0)
    const reasons = (await mesh.get('attic').json(withheldShape, ['status'])).gpusWithheld
    expect(reasons).toMatchObject(DEVICES.map(({ uuid }) => ({ uuid, reason: 'gpu_driver_silent' })))
    const { output, letGo } = holding([], 'hang')
    await expect.poll(attic).toMatchObject({ status: 'alive', runningTasks: 1 })
    await letGo()
    expect(await output).toBe('[]\ndone\n')
    await expect.poll(attic).toMatchObject({ status: 'alive', runningTasks: 0 })
    const deaths = await mesh.get('desk').cli(['events', '--json', '--kind', 'member'])
    expect(deaths).not.toContain('member:dead')
    fake.set([])
    await expect.poll(attic).toMatchObject({ gpusWithheld: [] })
  })

  it('a GPU that its owner uses gets no task, and the mesh knows which program uses it', async () => {
    const [first, second] = DEVICES
    // Uses this test's own process, which is alive and not a task of a node.
    fake.set([`process 0 ${process.pid} 1073741824`, `name ${process.pid} /usr/bin/blender scene.blend`])
    await expect
      .poll(gpusOfAttic)
      .toMatchObject([{ uuid: first.uuid, state: 'foreign', heldBy: `${process.pid} blender` }, {}])
    const { output, letGo } = holding(['--gpus', '1'], 'owner')
    await letGo()
    expect(await output).toBe(`[${second.uuid}]\ndone\n`)
    fake.set([])
    await expect.poll(gpusOfAttic).toMatchObject([{ state: 'free' }, {}])
  })

  it('a GPU that is unplugged while a task has it: its node reports that at once, and the task runs to its end', async () => {
    const [first, second] = DEVICES
    const { output, letGo } = holding(['--gpus', '1', '--min-vram', '10GiB'], 'unplugged')
    await expect.poll(gpusOfAttic).toMatchObject([{ uuid: first.uuid, state: 'leased' }, {}])
    fake.write([`device ${second.uuid} ${second.totalBytes} ${second.usedBytes} ${second.name}`])
    await expect.poll(gpusOfAttic).toMatchObject([{ uuid: second.uuid }])
    await letGo()
    expect(await output).toBe(`[${first.uuid}]\ndone\n`)
    const [desk, node] = [mesh.get('desk'), mesh.get('attic')]
    expect(await desk.cli(['task', 'last'])).toContain('a GPU of the task has disappeared')
    await expect.poll(attic).toMatchObject({ gpusWithheld: [{ uuid: first.uuid, reason: 'gpu_lost' }] })
    const problem = /RTX 4090.*`populi gpus release GPU-11111111`/s
    expect(await node.cli(['status'])).toMatch(problem)
    expect(await desk.cli(['gpus'])).toMatch(problem)
    expect(await desk.call(['doctor'])).toMatchObject({ code: 1, out: expect.stringMatching(problem) })
    expect(await node.cli(['gpus', 'release', 'GPU-11111111'])).toBe(`${first.uuid} is dismissed.\n`)
    await expect.poll(attic).toMatchObject({ gpusWithheld: [] })
  })

  it('a command that loads CUDA without `--gpus` is told once why it sees no GPU', async () => {
    const [library, gate] = [join(folder, 'libcuda.so.550.54.14'), join(folder, 'told')]
    await copyFile(fake.library, library)
    const desk = mesh.get('desk')
    const script = `while [ ! -e '${gate}' ]; do sleep 0.1; done`
    const submit = async (...options: string[]) =>
      (await desk.cli(['submit', '--on', 'attic', ...options, '--', 'sh', '-c', script])).trim()
    const loading = ['--env', `LD_PRELOAD=${library}`]
    const quiet = [await submit(), await submit(...loading, '--env', 'CUDA_VISIBLE_DEVICES=')]
    const told = await submit(...loading)
    const errorsOf = async (id: string) => (await desk.call(['logs', id])).err
    await expect.poll(() => errorsOf(told)).toContain('add `--gpus 1`')
    await writeFile(gate, '')
    expect((await desk.call(['wait', told, ...quiet])).err.match(/--gpus 1/g)).toHaveLength(1)
    expect(await desk.cli(['status', '--since', '1h'])).toMatch(/completed +1 task: .*--gpus 1/s)
    expect((await errorsOf(told)).match(/--gpus 1/g)).toHaveLength(1)
    for (const id of quiet) expect(await errorsOf(id)).not.toContain('--gpus 1')
  })

  it('a sweep that PyTorch ends at once for lack of a GPU is told of `--gpus`', async () => {
    const desk = mesh.get('desk')
    const command = ['sh', '-c', 'echo RuntimeError: No CUDA GPUs are available >&2; exit 1']
    const run = async (...options: string[]) =>
      (await desk.call(['run', '--on', 'attic', ...options, '--', ...command])).err.match(/--gpus 1/g)
    expect(await run('--array', '1-2')).toHaveLength(1)
    expect(await run('--gpus', '1')).toBeNull()
    const id = (await desk.cli(['submit', '--on', 'attic', '--array', '1-2', '--', ...command])).trim()
    expect((await desk.call(['wait', id])).err).toContain('add `--gpus 1`')
  })

  it('a launcher that reads `CUDA_VISIBLE_DEVICES` as a number is told how to get indices', async () => {
    // The error of Python, from DeepSpeed's issue 5278.
    const script = `case $CUDA_VISIBLE_DEVICES in GPU-*) echo "ValueError: invalid literal for int() with base 10: '$CUDA_VISIBLE_DEVICES'" >&2; exit 1; esac`
    const run = (...options: string[]) =>
      mesh.get('desk').call(['run', '--on', 'attic', '--gpus', '1', ...options, '--', 'sh', '-c', script])
    const [, variable = ''] = /add `--env (\S+)`/.exec((await run()).err) ?? []
    expect(await run('-q', '--env', variable)).toMatchObject({ code: 0, err: '' })
  })

  it('a driver whose update only a new process meets: the task waits, and the cause is listed', async () => {
    // The open library is not initialised again, so it goes on working.
    const { uuid, totalBytes, usedBytes, name } = DEVICES[1]
    fake.write([`device ${uuid} ${totalBytes} ${usedBytes} ${name}`, 'fail nvmlInit 18'])
    fake.replaceLibrary()
    const desk = mesh.get('desk')
    const id = (await desk.cli(['submit', '--gpus', '1', '--on', 'attic', '--', 'true'])).trim()
    await expect.poll(gpusOfAttic).toMatchObject([{ state: 'withheld', reason: 'gpu_driver_updated' }])
    await expect.poll(() => desk.cli(['explain', id])).toMatch(/must be restarted|needs a restart/)
    expect((await desk.call(['doctor'])).out).toMatch(/attic: .* driver of the node was updated/)
    expect(JSON.parse(await desk.cli(['task', id, '--json']))).toMatchObject({ starts: 0 })
    await desk.cli(['cancel', id])
  })

  it('a driver that was updated and not restarted: every node shows what to do, and a job waits until it is done', async () => {
    fake.set(['fail nvmlInit 18', 'fail nvmlDeviceGetCount 18'])
    const [desk, node] = [mesh.get('desk'), mesh.get('attic')]
    await expect
      .poll(attic)
      .toMatchObject({ gpusWithheld: [{ uuid: 'every device', reason: 'gpu_driver_updated' }] })
    expect(await desk.cli(['gpus'])).toContain('attic: restart this machine: its GPU driver was updated')
    expect(await node.cli(['status'])).toContain(
      'the GPU driver of the node was updated, so the machine must be restarted',
    )
    expect(await desk.cli(['nodes'])).toContain('restart needed: the GPU driver was updated')
    const id = (await desk.cli(['submit', '--gpus', '1', '--on', 'attic', '--', 'true'])).trim()
    await expect
      .poll(() => desk.cli(['explain', id]))
      .toContain('the GPU driver of the node was updated, so the machine must be restarted')
    await desk.cli(['cancel', id])
  })
})
