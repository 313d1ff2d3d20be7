import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { BEFORE_0_6, SINCE_0_5 } from '../../bootstrap/testbeds/released/releases.ts'
import { PATIENT } from '../e2e/support/conditions.ts'
import { compiler, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { isShortRun } from '../nightly.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const TESTED = isShortRun() ? SINCE_0_5.slice(0, 1) : SINCE_0_5

describe.skipIf(compiler === undefined).each(TESTED)('3 real nodes, two of version $version', (release) => {
  let released: ReleasedMachines
  let desk: Machine
  let laptop: Machine

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    const fake = FakeDriver.buildIn(released.folder)
    fake.write([`device GPU-1 ${24 * 2 ** 30} 0 NVIDIA GeForce RTX 4090`])
    const env = { POPULI_NVML_LIBRARY: fake.library, FAKE_NVML_SCENARIO: fake.scenario }
    desk = released.add('desk', TODAY, 0, env)
    laptop = released.add('laptop')
    await formMesh(released.add('attic', undefined, 0, env), [desk, laptop], () => undefined)
  }, 600_000)

  afterAll(() => released?.end())

  it.each(['desk', 'attic'])(
    'endless sweeps of both versions get turns on the GPU of %s',
    async (worker) => {
      const log = join(released.folder, `${worker}.turns`)
      writeFileSync(log, '')
      const options = ['--keeper', 'here', '--on', worker, '--gpus', '1', '--array', '1-10000']
      for (const one of [desk, laptop])
        await one.cli(['submit', ...options, '--', 'sh', '-c', `echo ${one.name} >> ${log}`])
      await expect
        .poll(() => readFileSync(log, 'utf8').split('laptop\ndesk').length, PATIENT)
        .toBeGreaterThan(2)
      for (const one of [desk, laptop]) await one.cli(['cancel', '--all', '--yes'])
    },
    600_000,
  )

  if (!BEFORE_0_6.includes(release)) {
    it('an older worker gets a task that names its model', async () => {
      const words = ['run', '--on', 'attic', '--gpu-model', '4090', '--', 'printenv', 'CUDA_VISIBLE_DEVICES']
      expect(await desk.cli(words)).toBe('GPU-1\n')
    })

    const knowsPreemption = !/^0\.[56]\./.test(release.version)
    it.each(
      knowsPreemption
        ? []
        : [
            ['task', 'desk'],
            ['worker', 'attic'],
          ],
    )('an older %s is not preempted', async (_, worker) => {
      const owner = worker === 'desk' ? laptop : desk
      const options = ['--keeper', 'here', '--on', worker, '--gpus', '1']
      const folder = mkdtempSync(join(released.folder, 'project-'))
      const script = `until [ -e ${folder}.go ]; do sleep 0.1; done`
      const id = (
        await owner.cli(['submit', ...options, '--checkpoint', 'ck', '--', 'sh', '-c', script], '', folder)
      ).trim()
      const show = async (one: Machine, task: string) => JSON.parse(await one.cli(['task', '--json', task]))
      await expect.poll(() => show(owner, id), PATIENT).toMatchObject({ starts: 1 })
      const urgent = await desk.submit([...options, '--preempt'], 'true')
      await expect
        .poll(() => show(desk, urgent), PATIENT)
        .toMatchObject({ state: 'queued', reason: expect.any(String) })
      if (worker === 'desk')
        await expect.poll(() => desk.cli(['explain', urgent]), PATIENT).toMatch(/finds\s+no\s+task/)
      writeFileSync(`${folder}.go`, '')
      await desk.cli(['wait', urgent])
      await owner.cli(['wait', id])
      expect(await show(owner, id)).toMatchObject({ state: 'completed', starts: 1 })
    })
    return
  }

  it.each([
    ['worker', ['run', '--on', 'attic']],
    ['keeper', ['submit', '--on', 'desk', '--keeper', 'attic']],
  ])('an older %s runs a command without its Python environment, and that is said', async (_, words) => {
    const folder = mkdtempSync(join(released.folder, 'project-'))
    mkdirSync(join(folder, 'venv/lib/python3.12/site-packages'), { recursive: true })
    writeFileSync(join(folder, 'venv/pyvenv.cfg'), 'version = 3.12.1')
    const { code, err } = await desk.call(
      [...words, '--files', '--environment', 'venv', '--', 'true'],
      '',
      folder,
    )
    expect([code, err]).toEqual([
      0,
      expect.stringContaining('attic needs an update for your Python environment'),
    ])
  })

  it('an older worker gets no task that names a model', async () => {
    await expect(desk.cli(['run', '--on', 'attic', '--gpu-model', '4090', '--', 'true'])).rejects.toThrow(
      'does not know the option gpu-model, so it needs an update',
    )
  })

  it('an older keeper cannot replace a task that waits, and the refusal says so', async () => {
    const first = await desk.submit(['--keeper', 'laptop', '--on', 'attic'], 'sleep 600')
    const second = await desk.submit(['--keeper', 'laptop', '--after', first], 'true')
    expect(await desk.call(['retry', second])).toMatchObject({
      code: 4,
      err: expect.stringContaining('laptop needs an update'),
    })
    expect((await desk.call(['retry', first])).code).toBe(4)
    await desk.cli(['cancel', first])
  })
})
