/** Allocates and fills memory on GPUs through the driver's own library, so it needs no toolkit. The signatures are those of `cuda.h`. */
import { MiB, tryOrUndefined } from '../base/index.ts'
import { findCudaLibrary } from './cuda-check.ts'

export const ALLOCATION_MIB = 64

/** The call that failed, with its `CUresult`. Both are absent if all worked. `dlopen` has no code. */
export interface Allocation {
  readonly call?: string | undefined
  readonly code?: number | undefined
}

/** The memory stays allocated until this process ends. */
export async function allocateOnGpus(nvmlLibrary: string | undefined, gpus: number): Promise<Allocation> {
  const { default: koffi } = await import('koffi')
  const library = tryOrUndefined(() => koffi.load(findCudaLibrary(nvmlLibrary)))
  if (library === undefined) return { call: 'dlopen' }
  let failure: Allocation | undefined
  const call = (name: string, parameters: string, ...args: readonly unknown[]): void => {
    const code: number = failure ? 0 : library.func(`int ${name}(${parameters})`)(...args)
    if (code !== 0) failure = { call: name, code }
  }
  const bytes = ALLOCATION_MIB * MiB
  call('cuInit', 'unsigned int', 0)
  for (let ordinal = 0; ordinal < gpus; ordinal++) {
    const [device, context, memory] = [[0], [null], [0]]
    call('cuDeviceGet', '_Out_ int *, int', device, ordinal)
    call('cuDevicePrimaryCtxRetain', '_Out_ void **, int', context, device[0])
    call('cuCtxSetCurrent', 'void *', context[0])
    call('cuMemAlloc_v2', '_Out_ uint64_t *, size_t', memory, bytes)
    call('cuMemsetD8_v2', 'uint64_t, uint8_t, size_t', memory[0], 1, bytes)
    call('cuCtxSynchronize', 'void')
  }
  return failure ?? {}
}
