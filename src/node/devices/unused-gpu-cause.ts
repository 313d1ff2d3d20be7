/**
 * Names the package that most likely keeps a command on the CPU. The libraries that it has loaded tell that better than its recorded
 * environment: the worker may have installed another build, pixi and images have no record, and an installed package may be unused.
 */
import type { GpuKind } from '../../base/index.ts'

interface Cause {
  /** A library that every build of the package loads. */
  readonly loaded: RegExp
  /** A library that only its builds for GPUs load. */
  readonly forGpu: RegExp
  readonly text: string
}

/** Frameworks come first, because programs often use the later packages beside one. */
const CAUSES: readonly Cause[] = [
  {
    loaded: /\/libtorch_cpu\.so/,
    forGpu: /\/libtorch_(cuda|hip)\.so/,
    text: 'its torch is a build for the CPU. Install one for the GPU: conda-forge calls it pytorch-gpu, and pixi also needs `cuda` in `[system-requirements]`',
  },
  {
    loaded: /\/jaxlib\//,
    forGpu: /\/jax_(cuda|rocm)\d+_plugin\/|\/jaxlib\/(cuda|rocm)\//,
    text: 'its jax has no plugin for the GPU. Install one, such as `jax[cuda12]`',
  },
  {
    loaded: /\/onnxruntime\/capi\//,
    forGpu: /\/libonnxruntime_providers_(cuda|tensorrt|rocm|migraphx)\.so/,
    text: 'its onnxruntime has loaded no provider for the GPU. For NVIDIA, install onnxruntime-gpu in its place, and name `CUDAExecutionProvider` in `providers`',
  },
  {
    loaded: /\/faiss\/_swigfaiss/,
    forGpu: /\/faiss_gpu|\/lib(cublas|hipblas)/,
    text: 'its faiss is faiss-cpu. Install faiss-gpu in its place',
  },
]

/** @param libraries the paths of the files that the command has mapped. @returns the cause and its fix, if one is known. */
export function explainUnusedGpu(
  libraries: readonly string[],
  { kind, cuda }: { readonly kind: GpuKind | undefined; readonly cuda: string | undefined },
): string | undefined {
  const has = (pattern: RegExp): boolean => libraries.some((path) => pattern.test(path))
  const hasTorch = has(/\/libtorch_cuda\.so/)
  const versions = libraries.map((path) => /\/(?:jax_cuda|libcudart(?:-\w+)?\.so\.)(\d+)/.exec(path)?.[1])
  const needed = Math.max(0, ...new Set(versions.map((version) => Number(version ?? 0))))
  const name = has(/\/jax_cuda\d+_plugin\//) ? 'its jax' : hasTorch ? 'its torch' : 'one of its libraries'
  if (kind === 'amd' && needed > 0)
    return `${name} is a build for CUDA, and the GPU is AMD's. Install one for ROCm`
  const supported = Number.parseInt(cuda ?? '', 10)
  if (needed > supported)
    return `${name} is a build for CUDA ${needed}, and the driver runs at most CUDA ${cuda}. Update the driver, or install a build for CUDA ${supported}`
  const cause = CAUSES.find(({ loaded, forGpu }) => has(loaded) && !has(forGpu))?.text
  if (cause !== undefined || !hasTorch) return cause
  return 'its torch is a build for CUDA, so check that the program selects the device `cuda`, and not only `mps` or `cpu`, and does not set `CUDA_VISIBLE_DEVICES`'
}
