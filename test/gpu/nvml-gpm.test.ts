import { expect, it } from 'vitest'
import { TensorActivitySampler } from '../../src/gpu/tensor-activity.ts'

it('the request for metrics is as large as the structure that the newest NVML declares', () => {
  let bytes = 0
  const call = (name: string, ...args: readonly (Uint8Array | Uint32Array)[]): number => {
    if (name === 'nvmlGpmQueryDeviceSupport') args[1]?.fill(1)
    if (name === 'nvmlGpmMetricsGet') bytes = args[0]?.byteLength ?? 0
    return 0
  }
  const gpm = new TensorActivitySampler({ call } as never)
  gpm.tensorActive(1n as never)
  gpm.tensorActive(1n as never)
  // `sizeof(c_nvmlGpmMetricsGet_t)` in NVIDIA's nvidia-ml-py, with 477 metrics.
  expect(bytes).toBeGreaterThanOrEqual(19_104)
})
