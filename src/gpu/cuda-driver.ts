import koffi from 'koffi'
import { tryOrUndefined } from '../base/index.ts'
import type { DriverSample } from './driver-sample.ts'

/** From `cuda.h`. Other errors can come from the node's own environment, such as an empty `CUDA_VISIBLE_DEVICES`. */
const CUDA_ERROR_UNKNOWN = 999

/** The probe's side of `CudaCheck`. It lists no devices, so its answer is `absent` unless CUDA is broken. */
export function initialiseCuda(library: string): DriverSample {
  const code: unknown = tryOrUndefined(() => koffi.load(library).func('cuInit', 'int', ['uint'])(0))
  return { state: code === CUDA_ERROR_UNKNOWN ? 'unusable' : 'absent', reason: `cuInit returned ${code}` }
}
