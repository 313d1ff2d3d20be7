/** `populi doctor --test` on real nodes with a fake driver. */
import { spawn } from 'node:child_process'
import { copyFile, mkdtemp, readFile, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { compiler, DEVICES, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { NIGHTLY } from '../nightly.ts'
import { TestMesh } from './support/mesh.ts'

describe.skipIf(compiler === undefined)('2 real nodes, one with 2 GPUs', () => {
  let mesh: TestMesh
  let fake: FakeDriver
  let folder: string

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-nvml-'))
    fake = FakeDriver.buildIn(folder)
    await copyFile(fake.library, join(folder, 'libcuda.so.1'))
    const driver = {
      POPULI_NVML_LIBRARY: fake.library,
      FAKE_NVML_SCENARIO: fake.scenario,
      POPULI_GPU_LOOK_EVERY_MS: '500',
      // The test must not need `populi` in it.
      POPULI_COMMANDS_ENV: 'PATH=/usr/bin:/bin',
    }
    mesh = await TestMesh.form(['desk', 'laptop'], (name) => (name === 'desk' ? driver : {}))
  })

  afterAll(async () => {
    await mesh?.end()
    await rm(folder, { recursive: true, force: true })
  })

  beforeEach(async () => {
    fake.set([])
    // Placement reads the gossiped record, which lags behind the view of desk itself.
    for (const node of mesh.nodes)
      await expect
        .poll(async () =>
          JSON.parse(await node.cli(['gpus', '--json'])).flatMap(({ gpus }: { gpus: object[] }) => gpus),
        )
        .toMatchObject(Array(2).fill({ state: expect.stringMatching(/free|probation/) }))
  })

  async function test(options: string[] = [], at = 'desk') {
    const { findings, checked, notes } = JSON.parse(
      (await mesh.get(at).call(['doctor', '--test', '--json', ...options])).out,
    )
    const failures = findings
      .filter(({ code }: { code: string }) => code.startsWith('doctor.'))
      .map(({ message, hint }: Record<string, string>) => `${message}; ${hint}`)
    return { failures, checked: checked.join('\n'), notes: notes.join('\n') }
  }

  it('passes on a healthy machine, and the report says so', async () => {
    const report = join(folder, 'report.json')
    const { failures, checked } = await test(['--report', report])
    expect(failures).toEqual([])
    expect(checked.match(/attributed to its task and freed/g)).toHaveLength(2)
    expect(JSON.parse(await readFile(report, 'utf8')).tests).toEqual(
      ['files', 'cancel', 'gpu', 'gpu'].map((kind) => ({ kind, outcome: 'passed' })),
    )
  })

  it('proves another machine', async () => {
    const { failures, checked } = await test(['desk'], 'laptop')
    expect(failures).toEqual([])
    expect(checked.match(/on desk|attributed to its task and freed/g)).toHaveLength(4)
  })

  it('leaves a running task and its GPU alone', NIGHTLY, async () => {
    const desk = mesh.get('desk')
    const id = (await desk.cli(['submit', '--gpus', '1', '--', 'sleep', '600'])).trim()
    const task = async () => JSON.parse(await desk.cli(['task', id, '--json']))
    await expect.poll(task).toMatchObject({ state: 'running' })
    const { failures, checked, notes } = await test()
    expect(failures).toEqual([])
    expect(checked).toContain(DEVICES[0].name)
    expect(notes).toMatch(new RegExp(`${DEVICES[1].name}. was not tested, .*${id}`))
    expect(await task()).toMatchObject({ state: 'running', starts: 1 })
    await desk.cli(['cancel', id])
  })

  it('names a container that has NVML but no CUDA', async () => {
    const library = join(folder, 'libcuda.so.1')
    await rename(library, `${library}.away`)
    onTestFinished(() => rename(`${library}.away`, library))
    expect((await test()).failures).toEqual([expect.stringMatching(/cannot be loaded.*=compute,utility/)])
  })

  it.each([
    ['a fabric manager that does not run', 'fail cuInit 802', /cuInit returned 802.*fabricmanager/],
    ['a forbidding compute mode', 'fail cuDevicePrimaryCtxRetain 46', /returned 46.*--compute-mode/],
    ['a driver that shows no allocation', 'lists allocations 1', /neither its process nor its memory/],
    ['memory that is never freed', 'lists allocations 2', /does not see it freed/],
  ])('names %s', NIGHTLY, async (_, line, cause) => {
    fake.set([line])
    expect((await test()).failures[0]).toMatch(cause)
  })

  it('names a driver that reports the pid of another program', NIGHTLY, async () => {
    const other = spawn('cat')
    onTestFinished(() => void other.kill())
    fake.set([`lists allocations ${other.pid}`])
    expect((await test()).failures[0]).toContain(`takes ${other.pid} for a program of the owner`)
  })

  it('names a driver update that the node has not noticed yet', async () => {
    fake.set(['fail nvmlInit 18'])
    fake.replaceLibrary()
    expect((await test(['desk'], 'laptop')).failures[0]).toMatch(/driver of the node was updated.*restart/)
  })

  it('says in one line that a machine takes no tasks', async () => {
    await mesh.get('laptop').cli(['admin', 'maintenance', 'desk'])
    expect((await test(['desk'], 'laptop')).failures).toEqual([
      expect.stringMatching(/^[^\n\\]*maintenance[^\n\\]*$/),
    ])
  })
})
