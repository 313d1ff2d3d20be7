import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { silentLogger } from '../../src/base/index.ts'
import { CudaCheck } from '../../src/gpu/index.ts'
import { temporaryDirectory } from '../exec/world.ts'
import { compiler } from './fake-nvml/fake-driver.ts'

test.skipIf(compiler === undefined)('CUDA is tested after a resume, and again until it works', async () => {
  const folder = temporaryDirectory()
  const answer = (code: number) =>
    execFileSync(compiler ?? 'cc', ['-shared', '-xc', '-o', join(folder, 'libcuda.so.1'), '-'], {
      input: `int cuInit(unsigned flags) { return ${code}; }`,
    })
  const clocks = { bootMs: 0, awakeMs: 0 }
  const cuda = new CudaCheck({
    nvmlLibrary: join(folder, 'libnvidia-ml.so.1'),
    logger: silentLogger,
    onChange: () => undefined,
    readClocks: () => clocks,
  })
  const failsAfterMinute = async (state: 'awake' | 'asleep') => {
    clocks.bootMs += 60_000
    if (state === 'awake') clocks.awakeMs += 60_000
    await cuda.checkIfDue()
    return cuda.hasFailed
  }
  answer(999)
  expect(await failsAfterMinute('awake')).toBe(false)
  expect(await failsAfterMinute('asleep')).toBe(true)
  answer(0)
  expect(await failsAfterMinute('awake')).toBe(false)
})
