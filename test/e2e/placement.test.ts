/**
 * Real nodes with a fake GPU driver each: tasks are placed according to their needs and the matrix of work types, or
 * wait.
 */
import { mkdirSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { compiler, DEVICES, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { PATIENT } from './support/conditions.ts'
import { TestMesh, taskShape } from './support/mesh.ts'

const [RTX, A100] = DEVICES
const deviceLine = ({ uuid, totalBytes, usedBytes, name }: (typeof DEVICES)[number]): string =>
  `device ${uuid} ${totalBytes} ${usedBytes} ${name}`

const gpusShape = z.array(
  z.looseObject({ nodeId: z.string(), gpus: z.array(z.looseObject({ uuid: z.string() })) }),
)

/** The devices of each machine, and its settings. */
const MACHINES: Readonly<
  Record<string, { devices: readonly (typeof DEVICES)[number][]; env?: Record<string, string> }>
> = {
  desk: { devices: [] },
  attic: { devices: [RTX] },
  cabin: { devices: [A100] },
  nas: { devices: [], env: { VOX_MESH_LABELS: 'gpu', VOX_MESH_ADVERTISE_GPU: '1' } },
  barn: { devices: [RTX, A100], env: { POPULI_PROVIDER: 'runpod' } },
}

describe.skipIf(compiler === undefined)('5 real nodes with GPUs of their own', () => {
  let mesh: TestMesh
  let folder: string
  const drivers = new Map<string, FakeDriver>()

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-nvml-'))
    mesh = await TestMesh.form(Object.keys(MACHINES), (name) => {
      mkdirSync(join(folder, name))
      const driver = FakeDriver.buildIn(join(folder, name))
      driver.write(MACHINES[name]?.devices.map(deviceLine) ?? [])
      drivers.set(name, driver)
      return {
        POPULI_NVML_LIBRARY: driver.library,
        FAKE_NVML_SCENARIO: driver.scenario,
        POPULI_GPU_LOOK_EVERY_MS: '500',
        ...MACHINES[name]?.env,
      }
    })
    await vi.waitFor(async () => expect(await known()).toEqual(plugged()), PATIENT)
  })

  afterAll(async () => {
    await mesh.end()
    await rm(folder, { recursive: true, force: true })
  })

  const plugged = () =>
    Object.entries(MACHINES).map(([name, { devices }]) => [name, devices.map(({ uuid }) => uuid)])
  /** The devices that desk knows, by name. */
  const known = async () => {
    const nodes = await mesh.get('desk').json(gpusShape, ['gpus'])
    return Object.keys(MACHINES).map((name) => [
      name,
      nodes.find(({ nodeId }) => nodeId === name)?.gpus.map(({ uuid }) => uuid),
    ])
  }
  const ask = (...args: readonly string[]): Promise<string> => mesh.get('desk').cli(args)
  const refusalOf = (promise: Promise<string>): Promise<string> =>
    promise.then(
      (output) => `it ran: ${output}`,
      (error: unknown) => String(error),
    )
  const taskOf = (id: string) => mesh.get('desk').json(taskShape, ['task', id.trim()])

  it('tasks are placed according to their needs and the matrix of work types', async () => {
    const poll = ['--', 'sh', '-c', 'echo "$CUDA_VISIBLE_DEVICES"']
    // The smaller GPU is preferred only at equal round trips, and these depend on the load. test/placement checks the preference.
    expect(await ask('run', '-q', '--min-vram', '10GiB', ...poll)).toBeOneOf(
      DEVICES.map(({ uuid }) => `${uuid}\n`),
    )
    expect(await ask('run', '-q', '--min-vram', '40GiB', ...poll)).toBe(`${A100.uuid}\n`)
    // The only machine with two GPUs is rented, so it gets only tasks that name it.
    expect(await refusalOf(ask('run', '-q', '--gpus', '2', ...poll))).toContain(
      'only when it is requested by name',
    )
    expect(await ask('run', '-q', '--gpus', '2', '--on', 'barn', ...poll)).toContain(A100.uuid)
    // A label does not count as a GPU.
    expect(await refusalOf(ask('run', '-q', '--gpus', '1', '--label', 'gpu', ...poll))).toContain(
      'has fewer GPUs',
    )
    expect(await ask('run', '-q', '--label', 'gpu', ...poll)).toBe('\n')
  })

  it('a task without a free GPU waits; a task on an unplugged GPU goes on, and waiting tasks go elsewhere', async () => {
    const gate = (name: string): string => join(folder, `${name}.go`)
    const hold = (name: string): Promise<string> =>
      ask(
        'submit',
        '--on',
        name,
        '--gpus',
        '1',
        '--',
        'sh',
        '-c',
        `while [ ! -e '${gate(name)}' ]; do sleep 0.1; done`,
      )
    const [attic, cabin] = [await hold('attic'), await hold('cabin')]
    for (const id of [attic, cabin]) await expect.poll(async () => (await taskOf(id)).state).toBe('running')
    const waiting = await ask('submit', '--gpus', '1', '--', 'true')
    await expect.poll(() => taskOf(waiting)).toMatchObject({ state: 'queued', reason: 'gpu_leased' })
    expect(await ask('explain', waiting.trim())).toContain(
      `attic: ${RTX.uuid.slice(0, 12)} must be given back by task ${attic.trim()}`,
    )

    drivers.get('attic')?.write([])
    await expect
      .poll(() => ask('explain', waiting.trim()))
      .toContain('attic: the task needs 1 GPU, but attic has 0')
    await writeFile(gate('cabin'), '')
    await expect.poll(() => taskOf(waiting)).toMatchObject({ state: 'completed', node: 'cabin' })
    expect(await taskOf(attic)).toMatchObject({ state: 'running', node: 'attic', starts: 1 })
    await writeFile(gate('attic'), '')
    await expect.poll(() => taskOf(attic)).toMatchObject({ state: 'completed', node: 'attic', starts: 1 })
  })
})
