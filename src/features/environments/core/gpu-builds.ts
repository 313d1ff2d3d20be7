/** The table of the CUDA builds that PyTorch, JAX and TensorFlow have, and what recorded packages say of their own (ADR 0145). */

import {
  type CudaBuild,
  type CudaCard,
  type GpuBuilds,
  type GpuKind,
  hasBuildFor,
  readCudaMajor,
  runsOnCard,
} from '../../../base/index.ts'
import type { CondaPackage, Installed, Package } from './installed.ts'

/** The CUDA versions of PyTorch 2.x for x86-64, by x. From `generate_binary_build_matrix.py` in pytorch/test-infra. */
const TORCH_RELEASES = [
  { from: 0, to: 0, cudas: ['11.7', '11.8'] },
  { from: 1, to: 3, cudas: ['11.8', '12.1'] },
  { from: 4, to: 5, cudas: ['11.8', '12.1', '12.4'] },
  { from: 6, to: 6, cudas: ['11.8', '12.4', '12.6'] },
  { from: 7, to: 7, cudas: ['11.8', '12.6', '12.8'] },
  { from: 8, to: 8, cudas: ['12.6', '12.8', '12.9'] },
  { from: 9, to: 10, cudas: ['12.6', '12.8', '13.0'] },
  { from: 11, to: 11, cudas: ['12.6', '12.8', '13.0'] },
  { from: 12, to: 14, cudas: ['12.6', '13.0', '13.2'] },
  { from: 15, to: 15, cudas: ['13.2', '13.4'] },
  { from: 16, to: 16, cudas: ['13.2', '13.4', '13.5'] },
] as const

/**
 * Its ROCm versions, from the same file, each from a version of PyTorch on and with the best first. That is the newest, but 7.14 has
 * dropped the Vega cards.
 */
const ROCM_RELEASES = [
  { from: '2.16', rocms: ['10.2', '10.1'] },
  { from: '2.15', rocms: ['10.0', '7.14'] },
  { from: '2.14', rocms: ['7.2', '7.14'] },
  { from: '2.10', rocms: ['7.2', '7.1', '7.0'] },
  { from: '2.6', rocms: ['6.4', '6.3', '6.2.4', '6.1'] },
  { from: '2.3', rocms: ['6.2', '6.1', '6.0', '5.7'] },
  { from: '0', rocms: ['5.7', '5.6', '5.5', '5.4.2', '5.3', '5.2', '5.1.1'] },
] as const

/** PyTorch 1.x has one or two of these. */
const EARLIER_BACKENDS = ['cu117', 'cu116', 'cu115', 'cu113', 'cu111', 'cu110']

const [MAXWELL, VOLTA, TURING, HOPPER, BLACKWELL] = [5, 7, 7.5, 9, 10]
/** The oldest driver for each major version of CUDA. */
const DRIVERS: Readonly<Record<number, number>> = { 11: 450, 12: 525, 13: 580 }

const toNumbers = (version: string): number[] => version.split('.').map((one) => Number.parseInt(one, 10))

export function isAtLeast(version: string, least: string): boolean {
  const own = toNumbers(version)
  return (
    (toNumbers(least)
      .map((one, at) => (own[at] ?? 0) - one)
      .find(Boolean) ?? 0) >= 0
  )
}

/** The compute capabilities that a version of the CUDA toolkit supports. */
function describeToolkit(cuda: string): CudaBuild {
  if (isAtLeast(cuda, '12.8') || !cuda.includes('.'))
    return { cuda, from: isAtLeast(cuda, '13') ? TURING : MAXWELL }
  return { cuda, from: MAXWELL, below: isAtLeast(cuda, '11.8') ? BLACKWELL : HOPPER }
}

/** From CUDA 12.8 on, PyTorch leaves out the older cards (its RELEASE.md). */
function describeTorchBuild(version: string, cuda: string): CudaBuild {
  const hasVolta = !isAtLeast(cuda, '13') && isAtLeast(version, '2.8') && !isAtLeast(version, '2.11')
  return isAtLeast(cuda, '12.8') ? { cuda, from: hasVolta ? VOLTA : TURING } : describeToolkit(cuda)
}

/** @returns `undefined` for a version that the table lacks. */
export function listTorchBuilds(version: string): CudaBuild[] | undefined {
  const [major, minor = 0] = toNumbers(version)
  const release = TORCH_RELEASES.find(({ from, to }) => major === 2 && from <= minor && minor <= to)
  return release?.cudas.map((cuda) => describeTorchBuild(version, cuda))
}

/** The builds of a version that is newer than the table are assumed to be those of its last row. */
export const listLikelyTorchBuilds = (version: string): CudaBuild[] =>
  listTorchBuilds(version) ??
  (isAtLeast(version, '2') ? listTorchBuilds(`2.${TORCH_RELEASES.at(-1)?.to}`) : undefined) ??
  []

/** What `auto` in a plan stands for: the backends to try for an AMD card, or for a version before the table. */
export const listAutoBackends = (version: string, kind: GpuKind): string[] =>
  kind === 'amd'
    ? (ROCM_RELEASES.find(({ from }) => isAtLeast(version, from))?.rocms ?? []).map((one) => `rocm${one}`)
    : EARLIER_BACKENDS

/** The build tag of a backend is also the name of its index. */
export const toBackend = ({ cuda }: CudaBuild): string => `cu${cuda.replace('.', '')}`

/** A recorded tag comes from another machine. @returns `undefined` unless it has the form of one of PyTorch's backends. */
export const locateTorchIndex = (tag = ''): string | undefined =>
  /^(cpu|xpu|cu\d+|rocm\d+(\.\d+)+)$/.test(tag) ? `https://download.pytorch.org/whl/${tag}` : undefined

/** JAX and TensorFlow compile kernels for newer cards themselves. */
export const listExtraBuilds = ({ name, version }: Package): CudaBuild[] =>
  (name === 'jax' && isAtLeast(version, '0.7.2') ? ['12', '13'] : ['12']).map(describeToolkit)

export const findPackage = <One extends { name: string }>(
  all: readonly One[],
  pattern: RegExp,
): One | undefined => all.find(({ name }) => pattern.test(name))

/** Such as `cpu` of `2.5.1+cpu`. */
export const readBuildTag = (version = ''): string | undefined => version.split('+')[1]

export const dropBuildTag = (one: Package): Package => ({ ...one, version: one.version.replace(/\+.*/, '') })

/** These are compiled against one build of PyTorch. */
export const isOfTorch = ({ name, url }: Package): boolean =>
  url === undefined && /^torch(vision|audio|codec|text)?$/.test(name)

/** A build for ROCm needs these from its own index. */
export const isRocmRuntime = ({ name, url }: Package): boolean =>
  url === undefined && /^(rocm(-sdk-.+)?|(pytorch-)?triton-rocm)$/.test(name)

/** The libraries that a GPU build of PyTorch brings, and that another build must choose anew. */
export const isGpuRuntime = (one: Package): boolean =>
  isRocmRuntime(one) ||
  /^(nvidia-(cu(?!tlass)|nccl|nvjitlink|nvtx|nvshmem)|cuda-(toolkit|bindings|pathfinder)$|(pytorch-)?triton(-rocm)?$)/.test(
    one.name,
  )

export const isJaxPlugin = ({ name }: Package): boolean => /^jax-(cuda|rocm)/.test(name)

export const TENSORFLOW = /^tensorflow(-cpu|-macos)?$/

/** The packages from which the GPU build follows. */
export const isOfFramework = (one: Package): boolean =>
  isOfTorch(one) ||
  isGpuRuntime(one) ||
  isJaxPlugin(one) ||
  /^jax(lib)?$/.test(one.name) ||
  TENSORFLOW.test(one.name)

/** The builds on PyPI have no tag. Those before 1.13 contain their libraries, and count as builds for the CPU. */
export function readTorchBuild(packages: readonly Package[]): CudaBuild | undefined {
  const { version } = findPackage(packages, /^torch$/) ?? {}
  if (version === undefined) return undefined
  const tag = readBuildTag(version)
  // JAX or TensorFlow may have brought the libraries of another major version.
  const runtimes = packages.filter(({ name }) => name.startsWith('nvidia-cuda-runtime'))
  const own = runtimes
    .toSorted((one, other) => readCudaMajor(one.version) - readCudaMajor(other.version))
    .at(isAtLeast(version, '2.11') ? -1 : 0)
  const [, major, minor] =
    (tag === undefined ? /^(\d\d)\.(\d)/.exec(own?.version ?? '') : /^cu(\d\d)(\d)/.exec(tag)) ?? []
  return major === undefined ? undefined : describeTorchBuild(version, `${major}.${minor}`)
}

export function readJaxBuild(packages: readonly Package[]): CudaBuild | undefined {
  const [cuda] = /\d+/.exec(findPackage(packages, /^jax-cuda\d+-/)?.name ?? '') ?? []
  return cuda === undefined ? undefined : describeToolkit(cuda)
}

/** conda has the device in the name of a build. */
export const isCondaFramework = ({ name }: CondaPackage): boolean =>
  /^(pytorch|jaxlib|tensorflow)$/.test(name)

export const isCondaGpuBuild = ({ build }: CondaPackage): boolean => /cuda|gpu(?!_mps)/.test(build)

/** Such as `cuda126_mkl_py312`, or `py3.11_cuda12.1_cudnn9`. */
export function readCondaBuild({ build }: CondaPackage): CudaBuild | undefined {
  const [, major, minor] = /cuda(\d\d)\.?(\d)/.exec(build) ?? []
  return major === undefined ? undefined : describeToolkit(`${major}.${minor}`)
}

/** These hold an environment to one kind of build. */
export const isCondaBuildPin = ({ name }: CondaPackage): boolean =>
  /^(cpuonly|nomkl|libtorch|triton|cuda-version|pytorch-(cpu|gpu|cuda|mutex)|tensorflow-(cpu|gpu|base))$/.test(
    name,
  )

export interface Frameworks extends Pick<Installed, 'packages' | 'conda'> {
  /** The command installs its packages itself, so no other build can take their place. */
  readonly isFixed?: boolean | undefined
}

/** The builds that a task may get. PyTorch decides, because the others run wherever it does. @returns `undefined` if any card will do. */
export function listGpuBuilds({ packages, conda = [], isFixed }: Frameworks): GpuBuilds | undefined {
  const describe = (
    one: Pick<Package, 'name' | 'version'>,
    all: (CudaBuild | undefined)[],
  ): GpuBuilds | undefined => {
    const builds = [
      ...new Map(all.flatMap((build) => (build ? [[build.cuda, build] as const] : []))).values(),
    ]
    return builds.length > 0 ? { name: `${one.name} ${dropBuildTag(one).version}`, builds } : undefined
  }
  const ofConda = conda.find((one) => isCondaFramework(one) && readCondaBuild(one))
  if (ofConda) return describe(ofConda, [readCondaBuild(ofConda)])
  const torch = findPackage(packages, /^torch$/)
  if (torch) {
    const own = readTorchBuild(packages)
    const others = own ? listTorchBuilds(torch.version) : listLikelyTorchBuilds(torch.version)
    return describe(torch, [own, ...((isOfTorch(torch) && !isFixed && others) || [])])
  }
  const other = findPackage(packages, /^jax$/) ?? findPackage(packages, TENSORFLOW)
  return other && describe(other, isFixed ? [readJaxBuild(packages)] : listExtraBuilds(other))
}

/** How a card can get a build that it lacks. */
export function describeFix({ name, builds }: GpuBuilds, card: CudaCard): string {
  const majors = builds.flatMap((one) =>
    runsOnCard(one, { ...card, cuda: undefined }) ? readCudaMajor(one.cuda) : [],
  )
  const major = Math.min(...majors)
  const [framework = '', version = ''] = name.split(' ')
  const fitting = TORCH_RELEASES.filter(
    ({ to }) =>
      /torch$/.test(framework) && hasBuildFor({ name, builds: listLikelyTorchBuilds(`2.${to}`) }, card),
  )
  const [older, newer] = [
    fitting.findLast(({ to }) => isAtLeast(version, `2.${to + 1}`)),
    fitting.find(({ from }) => !isAtLeast(version, `2.${from}`)),
  ]
  const isElsewhere = fitting.some(
    ({ from, to }) => isAtLeast(version, `2.${from}`) && !isAtLeast(version, `2.${to + 1}`),
  )
  const other = isElsewhere
    ? 'its build for another CUDA version'
    : older
      ? `${framework} 2.${older.to}`
      : newer && `${framework} 2.${newer.from}`
  const fixes = [
    ...(majors.length > 0 ? [`update the driver to ${DRIVERS[major] ?? `one for CUDA ${major}`}`] : []),
    ...(other ? [`install ${other}`] : []),
  ]
  return fixes.join(', or ') || 'it needs another card'
}
