/** The checks of the GPU drill that a fake driver can serve, with real PyTorch on the CPU. */
import { copyFileSync, existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { drillGpu } from '../../bootstrap/drill/gpu/run-gpu.ts'
import { CLI, NODE_FLAGS } from '../../bootstrap/testbeds/demo-node.ts'
import { compiler, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { nightlyIf } from '../nightly.ts'
import { ROOT } from '../slices.ts'

const TORCH_BIN = join(ROOT, 'node_modules/.cache/torch/bin')
const OPTIONS = { gpu: 0, minutes: 25, pack: undefined }

async function drill(only: readonly string[]) {
  const fake = FakeDriver.build()
  const folder = dirname(fake.library)
  fake.keepsCalls = false
  fake.write(['device GPU-11111111-aaaa 25769803776 0 NVIDIA', 'set 0 utilization 1 0'])
  copyFileSync(fake.library, join(folder, 'libcuda.so.1'))
  vi.stubEnv('POPULI_NVML_LIBRARY', fake.library)
  vi.stubEnv('PATH', `${TORCH_BIN}:${process.env['PATH']}`)
  const report = join(folder, 'report.json')
  const lines: string[] = []
  const code = await drillGpu({ ...OPTIONS, only, report }, [process.execPath, ...NODE_FLAGS, CLI], (line) =>
    lines.push(line),
  )
  expect(code, lines.join('\n')).toBe(0)
  return JSON.parse(readFileSync(report, 'utf8')).verdicts.map(({ outcome }: { outcome: string }) => outcome)
}

const canRun = compiler !== undefined && existsSync(TORCH_BIN)
const timeout = (OPTIONS.minutes + 1) * 60_000

test.runIf(canRun)(
  '2 real nodes: the main line and a preempted training give the results by hand',
  { timeout },
  async () => {
    expect(await drill(['without the mount', 'preemption'])).toEqual(['ok', 'ok'])
  },
)

test('2 real nodes: the other checks and the measurements pass', {
  ...nightlyIf(canRun),
  timeout,
}, async () => {
  const only = ['with the mount', 'cancel', 'doctor', 'owner', 'unused', 'sweep', 'first kernel']
  expect(await drill(only)).toEqual(only.map(() => 'ok'))
})
