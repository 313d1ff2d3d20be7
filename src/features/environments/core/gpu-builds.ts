/** Decides which builds of PyTorch, JAX and TensorFlow can use a worker's GPU. */

import type { GpuKind } from '../../../base/index.ts'
import type { CondaPackage, Package } from './installed.ts'

/** The GPUs that a task will get. `cuda` is the newest version of CUDA that its driver and card can run, such as `12.4`. */
export interface GpuTarget {
  readonly kind: GpuKind
  readonly cuda?: string | undefined
  readonly driver?: string | undefined
}

/** CUDA 13 has dropped the cards before Turing, and PyTorch has done so after its builds for 12.6. */
const LAST_FOR_OLD_CARDS = { cuda: '12.6', driver: '560.28.03' }
const TURING = 7.5

export function chooseNvidiaTarget(
  driver: Omit<GpuTarget, 'kind'>,
  capabilities: readonly number[],
): GpuTarget {
  const isCapped =
    capabilities.some((one) => one < TURING) && Number(driver.cuda) > Number(LAST_FOR_OLD_CARDS.cuda)
  return { kind: 'nvidia', ...(isCapped ? LAST_FOR_OLD_CARDS : driver) }
}

/** These are compiled against one build of PyTorch. */
export const isOfTorch = ({ name, url }: Package): boolean =>
  url === undefined && /^torch(vision|audio|codec|text)?$/.test(name)

/** The libraries that a GPU build of PyTorch brings, and that another build must choose anew. */
export const isGpuRuntime = ({ name }: Package): boolean =>
  /^(nvidia-(cu(?!tlass)|nccl|nvjitlink|nvtx|nvshmem)|cuda-(toolkit|bindings|pathfinder)$|(pytorch-)?triton(-rocm)?$)/.test(
    name,
  )

/** Such as `cpu` of `2.5.1+cpu`. */
export const readBuildTag = (version = ''): string | undefined => version.split('+')[1]

export const dropBuildTag = (one: Package): Package => ({ ...one, version: one.version.replace(/\+.*/, '') })

const findPackage = (packages: readonly Package[], pattern: RegExp): Package | undefined =>
  packages.find(({ name }) => pattern.test(name))

/** Whether the PyTorch among these packages is made for the target. Without a target, that is a build for the CPU. */
export function isTorchFor(packages: readonly Package[], target: GpuTarget | undefined): boolean {
  const tag = readBuildTag(findPackage(packages, /^torch$/)?.version) ?? ''
  // The builds on PyPI have no tag. Those before 1.13 contain their libraries, and count as builds for the CPU.
  const runtime = tag === '' ? findPackage(packages, /^nvidia-cuda-runtime/)?.version : undefined
  const cuda = Number.parseInt(/^cu(\d\d)\d/.exec(tag)?.[1] ?? runtime ?? '0', 10)
  if (target === undefined) return cuda === 0 && !tag.startsWith('rocm')
  if (target.kind === 'amd') return tag.startsWith('rocm')
  return cuda > 0 && cuda <= Number.parseInt(target.cuda ?? '99', 10)
}

/** The extras with which JAX and TensorFlow get their CUDA libraries, if they lack them. */
export function listMissingExtras(packages: readonly Package[]): readonly Package[] {
  const jax = findPackage(packages, /^jax-(cuda|rocm)/) ? undefined : findPackage(packages, /^jax$/)
  const tensorflow = findPackage(packages, /^tensorflow(-cpu|-macos)?$/)
  const hasCudnn = findPackage(packages, /^nvidia-cudnn-cu1[12]$/) && tensorflow?.name === 'tensorflow'
  return [
    ...(jax ? [{ name: 'jax[cuda12]', version: jax.version }] : []),
    ...(tensorflow && !hasCudnn ? [{ name: 'tensorflow[and-cuda]', version: tensorflow.version }] : []),
  ]
}

/** conda has the device in the name of a build. */
export const isCondaFramework = ({ name }: CondaPackage): boolean =>
  /^(pytorch|jaxlib|tensorflow)$/.test(name)

export const isCondaGpuBuild = ({ build }: CondaPackage): boolean => /cuda|gpu/.test(build)

/** These hold an environment to the builds for the CPU. */
export const isCondaCpuPin = ({ name }: CondaPackage): boolean =>
  /^(cpuonly|nomkl|libtorch|pytorch-(cpu|mutex)|tensorflow-(cpu|base))$/.test(name)
