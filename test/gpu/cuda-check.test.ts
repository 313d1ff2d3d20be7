import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { silentLogger } from '../../src/base/index.ts'
import { CudaCheck } from '../../src/gpu/index.ts'
import { temporaryDirectory } from '../exec/world.ts'
import { compiler } from './fake-nvml/fake-driver.ts'

function createMachine(canSleep: boolean) {
  const folder = temporaryDirectory()
  const clocks = { bootMs: 0, awakeMs: 0 }
  const cuda = new CudaCheck({
    nvmlLibrary: join(folder, 'libnvidia-ml.so.1'),
    everyMs: 120_000,
    canSleep: () => canSleep,
    logger: silentLogger,
    onChange: () => undefined,
    readClocks: () => clocks,
  })
  const answer = (name: 'cuInit' | 'nvmlInit_v2', code: number) => {
    const library = join(folder, name === 'cuInit' ? 'libcuda.so.1' : 'libnvidia-ml.so.1')
    execFileSync(compiler ?? 'cc', ['-shared', '-xc', '-o', library, '-'], {
      input: `int ${name}() { return ${code}; }`,
    })
  }
  const failureAfterMinute = async (state: 'awake' | 'asleep') => {
    clocks.bootMs += 60_000
    if (state === 'awake') clocks.awakeMs += 60_000
    await cuda.checkIfDue()
    return cuda.failure
  }
  return { cuda, answer, failureAfterMinute }
}

describe.skipIf(compiler === undefined)('the driver in a new process', () => {
  test('is tested after a resume, and again until it works', async () => {
    const { answer, failureAfterMinute } = createMachine(true)
    answer('cuInit', 999)
    expect(await failureAfterMinute('awake')).toBeUndefined()
    expect(await failureAfterMinute('asleep')).toBe('gpu_cuda_failed')
    answer('cuInit', 0)
    expect(await failureAfterMinute('awake')).toBeUndefined()
  })

  test.each([
    ['nvmlInit_v2', 18],
    ['cuInit', 803],
  ] as const)('shows an update without a task, if %s gives %i', async (name, code) => {
    const { answer, failureAfterMinute } = createMachine(false)
    answer(name, code)
    expect(await failureAfterMinute('awake')).toBeUndefined()
    expect(await failureAfterMinute('awake')).toBe('gpu_driver_updated')
  })

  test('wakes a GPU that can sleep only for a task', async () => {
    const { cuda, answer, failureAfterMinute } = createMachine(true)
    answer('cuInit', 803)
    for (let minute = 0; minute < 10; minute++) expect(await failureAfterMinute('awake')).toBeUndefined()
    await cuda.check()
    expect(cuda.failure).toBe('gpu_driver_updated')
  })
})
