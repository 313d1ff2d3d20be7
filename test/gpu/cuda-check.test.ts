import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { silentLogger } from '../../src/base/index.ts'
import { CudaCheck } from '../../src/gpu/index.ts'
import { temporaryDirectory } from '../exec/world.ts'
import { compiler } from './fake-nvml/fake-driver.ts'

function createMachine(canSleep: boolean) {
  const folder = temporaryDirectory()
  const clocks = { bootMs: 0, awakeMs: 0 }
  const onChange = vi.fn()
  const cuda = new CudaCheck({
    nvmlLibrary: join(folder, 'libnvidia-ml.so.1'),
    everyMs: 120_000,
    canSleep: () => canSleep,
    logger: silentLogger,
    onChange,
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
  const countChecksAfterTask = async () => {
    await cuda.checkForTask()
    return onChange.mock.calls.length
  }
  return { cuda, clocks, answer, failureAfterMinute, countChecksAfterTask }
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
    answer(name, 0)
    expect(await failureAfterMinute('awake')).toBeUndefined()
    answer(name, code)
    expect(await failureAfterMinute('awake')).toBeUndefined()
    expect(await failureAfterMinute('awake')).toBe('gpu_driver_updated')
  })

  test('is tested once for many tasks, until its files change', async () => {
    const { cuda, answer, countChecksAfterTask } = createMachine(false)
    answer('cuInit', 0)
    expect([await countChecksAfterTask(), await countChecksAfterTask()]).toEqual([1, 1])
    answer('cuInit', 803)
    expect([await countChecksAfterTask(), cuda.failure]).toEqual([2, 'gpu_driver_updated'])
  })

  test('is tested again for a task after a resume, a critical error, or two minutes of a GPU that can sleep', async () => {
    const { cuda, clocks, answer, countChecksAfterTask } = createMachine(true)
    answer('cuInit', 0)
    expect(await countChecksAfterTask()).toBe(1)
    clocks.bootMs += 5000
    expect(await countChecksAfterTask()).toBe(2)
    cuda.forget()
    expect(await countChecksAfterTask()).toBe(3)
    clocks.bootMs += 120_000
    clocks.awakeMs += 120_000
    expect([await countChecksAfterTask(), await countChecksAfterTask()]).toEqual([4, 4])
  })

  test('wakes a GPU that can sleep only for a task', async () => {
    const { cuda, answer, failureAfterMinute } = createMachine(true)
    answer('cuInit', 803)
    for (let minute = 0; minute < 10; minute++) expect(await failureAfterMinute('awake')).toBeUndefined()
    await cuda.checkForTask()
    expect(cuda.failure).toBe('gpu_driver_updated')
  })
})
