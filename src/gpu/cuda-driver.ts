import koffi from 'koffi'
import { tryOrUndefined } from '../base/index.ts'
import type { DriverSample } from './driver-sample.ts'
import { NVML_ERROR } from './nvml-codes.ts'
import { openNvml } from './nvml-library.ts'

/** From `cuda.h`. Other errors can come from the node's own environment, such as an empty `CUDA_VISIBLE_DEVICES`. */
const CUDA_ERROR_SYSTEM_DRIVER_MISMATCH = 803
const CUDA_ERROR_UNKNOWN = 999

export interface DriverLibraries {
  readonly nvmlLibrary: string
  readonly cudaLibrary: string
}

/** The probe's side of `CudaCheck`. It lists no devices, so its answer is `absent` unless the driver is broken. */
export function initialiseDriver({ nvmlLibrary, cudaLibrary }: DriverLibraries): DriverSample {
  const nvml = openNvml(nvmlLibrary)
  if (typeof nvml !== 'string' && nvml.call('nvmlInit') === NVML_ERROR.versionMismatch)
    return { state: 'outdated', reason: `nvmlInit returned ${NVML_ERROR.versionMismatch}` }
  const code: unknown = tryOrUndefined(() => koffi.load(cudaLibrary).func('cuInit', 'int', ['uint'])(0))
  const reason = `cuInit returned ${code}`
  if (code === CUDA_ERROR_SYSTEM_DRIVER_MISMATCH) return { state: 'outdated', reason }
  return { state: code === CUDA_ERROR_UNKNOWN ? 'unusable' : 'absent', reason }
}
