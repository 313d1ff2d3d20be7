/** Decides how a worker's build differs from the recorded packages, so that its frameworks can use the task's GPUs (ADR 0145). */

import {
  type CudaBuild,
  type CudaCard,
  type GpuKind,
  readCudaMajor,
  runsOnCard,
} from '../../../base/index.ts'
import {
  describeFix,
  type Frameworks,
  findPackage,
  isAtLeast,
  isCondaFramework,
  isCondaGpuBuild,
  isGpuRuntime,
  isJaxPlugin,
  isOfTorch,
  listExtraBuilds,
  listGpuBuilds,
  listLikelyTorchBuilds,
  listTorchBuilds,
  readBuildTag,
  readCondaBuild,
  readJaxBuild,
  readTorchBuild,
  TENSORFLOW,
  toBackend,
} from './gpu-builds.ts'
import type { Package } from './installed.ts'

/** The GPUs that a task gets. */
export interface GpuTarget {
  readonly kind: GpuKind
  readonly cards: readonly CudaCard[]
}

/** An empty plan installs the recorded packages. Tasks with equal plans share a build. */
export interface BuildPlan {
  /** PyTorch is chosen anew: the backends that fit, such as `cu126`, the best first. Stored builds have `auto` in their keys. */
  readonly backends?: readonly string[]
  /** The recorded packages that give way to those of another build. */
  readonly replaced?: readonly string[]
  /** Such as `jax[cuda12]`. */
  readonly extras?: readonly Package[]
  /** The frameworks of conda that are solved anew, for this version of CUDA. */
  readonly conda?: { readonly names: readonly string[]; readonly cuda: string | undefined }
  /** The frameworks that cannot use the GPUs, each with the cause. */
  readonly withoutGpu?: readonly (readonly [name: string, cause: string])[]
}

const NO_ROCM = 'it is no build for ROCm'
/** CUDA 13 has dropped the cards before Turing. */
const [TURING, LAST_FOR_OLD_CARDS] = [7.5, '12.6']

const fits = (build: CudaBuild | undefined, { kind, cards }: GpuTarget): boolean =>
  kind === 'nvidia' && build !== undefined && cards.every((card) => runsOnCard(build, card))

/** Whether the PyTorch among these packages is made for the target. Without a target, that is a build for the CPU. */
function isTorchFor(packages: readonly Package[], target: GpuTarget | undefined): boolean {
  const isRocm = readBuildTag(findPackage(packages, /^torch$/)?.version)?.startsWith('rocm') === true
  if (target === undefined) return !isRocm && readTorchBuild(packages) === undefined
  return target.kind === 'amd' ? isRocm : fits(readTorchBuild(packages), target)
}

/** Whether the build that an index offers serves a plan. One that the table lacks is judged by its own metadata. */
export function isPlannedTorch(
  packages: readonly Package[],
  { backends }: BuildPlan,
  target: GpuTarget | undefined,
): boolean {
  const build = readTorchBuild(packages)
  const isKnown = listTorchBuilds(findPackage(packages, /^torch$/)?.version ?? '') !== undefined
  const hasMajor = (one: string): boolean => one.startsWith(`cu${readCudaMajor(build?.cuda)}`)
  return (
    isTorchFor(packages, target) &&
    (target?.kind !== 'nvidia' || !isKnown || backends?.some(hasMajor) !== false)
  )
}

/** Whether JAX or TensorFlow has the CUDA libraries that its extra installs. */
export const hasExtra = (packages: readonly Package[], { name }: Package): boolean =>
  name.startsWith('jax')
    ? packages.some(isJaxPlugin)
    : findPackage(packages, /^tensorflow$/) !== undefined &&
      findPackage(packages, /^nvidia-cudnn-cu1[12]$/) !== undefined

/** @param isSamePlatform the packages were recorded on this machine's system and kind of processor. */
export function planBuild(
  recorded: Frameworks,
  isSamePlatform: boolean,
  target: GpuTarget | undefined,
): BuildPlan {
  if (target === undefined) return {}
  const planner = new Planner(recorded, isSamePlatform, target)
  planner.planConda()
  planner.planExtras(planner.planTorch())
  return planner.plan
}

class Planner {
  plan: BuildPlan = {}
  private readonly recorded: Frameworks
  private readonly isSamePlatform: boolean
  private readonly target: GpuTarget
  private readonly others: readonly Package[]

  constructor(recorded: Frameworks, isSamePlatform: boolean, target: GpuTarget) {
    this.recorded = recorded
    this.isSamePlatform = isSamePlatform
    this.target = target
    this.others = [/^jax$/, TENSORFLOW].flatMap((name) => findPackage(recorded.packages, name) ?? [])
  }

  private giveUp(name: string, cause: string): void {
    this.plan = { ...this.plan, withoutGpu: [...(this.plan.withoutGpu ?? []), [name, cause]] }
  }

  private replace(is: (one: Package) => boolean): void {
    const names = this.recorded.packages.filter(is).map(({ name }) => name)
    if (names.length > 0) this.plan = { ...this.plan, replaced: [...(this.plan.replaced ?? []), ...names] }
  }

  private describeLack(): string {
    const [wanted, { kind, cards }] = [listGpuBuilds(this.recorded), this.target]
    if (kind === 'amd') return NO_ROCM
    const card = cards.find((one) => !wanted?.builds.some((build) => runsOnCard(build, one)))
    if (wanted === undefined) return 'it is a build for the CPU, which the command installs itself'
    return card
      ? `no build of this version fits its card and driver; ${describeFix(wanted, card)}`
      : 'no build fits all of its cards'
  }

  planConda(): void {
    const { recorded, target, isSamePlatform } = this
    const names = (recorded.conda ?? []).flatMap((one) => {
      const build = readCondaBuild(one)
      const isKept =
        isSamePlatform && isCondaGpuBuild(one) && (target.kind === 'amd' || !build || fits(build, target))
      return isCondaFramework(one) && !isKept ? one.name : []
    })
    if (target.kind === 'amd') for (const name of names) this.giveUp(name, NO_ROCM)
    if (target.kind === 'amd' || names.length === 0) return
    const { cuda } = target.cards[0] ?? {}
    const isCapped =
      target.cards.some((one) => Number(one.computeCapability) < TURING) &&
      isAtLeast(cuda ?? '0', LAST_FOR_OLD_CARDS)
    this.plan = { ...this.plan, conda: { names, cuda: isCapped ? LAST_FOR_OLD_CARDS : cuda } }
  }

  /** @returns the CUDA build that PyTorch will have. */
  planTorch(): CudaBuild | undefined {
    const { recorded, target, isSamePlatform } = this
    const [torch, own] = [findPackage(recorded.packages, /^torch$/), readTorchBuild(recorded.packages)]
    if (torch === undefined || (isSamePlatform && isTorchFor(recorded.packages, target))) return own
    // Nobody knows what a user's own build without a tag has.
    if (!isOfTorch(torch) && (own === undefined || fits(own, target))) return own
    const published = listLikelyTorchBuilds(torch.version)
    const builds = this.rank(published.filter((one) => fits(one, target)))
    const isHopeless = target.kind === 'nvidia' && published.length > 0 && builds.length === 0
    if (recorded.isFixed || isHopeless || !isOfTorch(torch)) {
      this.giveUp('torch', this.describeLack())
      return own
    }
    // The table has no cards for ROCm, or for a version before it.
    this.plan = { ...this.plan, backends: builds.length > 0 ? builds.map(toBackend) : ['auto'] }
    // The libraries beside a build for the CPU are those of another package.
    const hasRuntime = own !== undefined || readBuildTag(torch.version)?.startsWith('rocm') === true
    this.replace((one) => isOfTorch(one) || (hasRuntime && isGpuRuntime(one)))
    return builds[0]
  }

  /** Two major versions of cuDNN and NCCL overwrite each other, so PyTorch takes the one that the others can have. */
  private rank(builds: readonly CudaBuild[]): CudaBuild[] {
    const jax = readJaxBuild(this.recorded.packages)
    const listOwn = (one: Package): CudaBuild[] =>
      one.name === 'jax' && jax && fits(jax, this.target) ? [jax] : listExtraBuilds(one)
    const common = builds.filter((build) =>
      this.others.every((one) => listOwn(one).some((own) => hasSameMajor(own, build))),
    )
    // A newer minor version than the driver's runs too, but cannot compile kernels at run time.
    const isNative = ({ cuda }: CudaBuild): boolean => isAtLeast(this.target.cards[0]?.cuda ?? cuda, cuda)
    const all = common.length > 0 ? common : builds
    const ranked = [...new Set([...all.filter(isNative).toReversed(), ...all])]
    return ranked.filter((one) => this.others.length === 0 || hasSameMajor(one, ranked[0] ?? one))
  }

  planExtras(torch: CudaBuild | undefined): void {
    const { recorded, target } = this
    const lacksRuntime = recorded.packages.some(
      (one) => isGpuRuntime(one) && this.plan.replaced?.includes(one.name),
    )
    let chosen = torch
    // TensorFlow has fewer builds, so it chooses first.
    for (const one of this.others.toReversed()) {
      const [isJax, jax] = [one.name === 'jax', readJaxBuild(recorded.packages)]
      const isUnfit = isJax && jax !== undefined && target.kind === 'nvidia' && !fits(jax, target)
      if (hasExtra(recorded.packages, one) && !isUnfit && !lacksRuntime) continue
      const builds = listExtraBuilds(one).filter((build) => fits(build, target))
      const build = builds.find((own) => chosen === undefined || hasSameMajor(own, chosen))
      if (recorded.isFixed || builds.length === 0) this.giveUp(one.name, this.describeLack())
      else if (build === undefined)
        this.giveUp(
          one.name,
          `it needs CUDA ${builds[0]?.cuda}, whose libraries would overwrite those of PyTorch's CUDA ${chosen?.cuda}`,
        )
      else {
        if (isJax && !(jax && hasSameMajor(jax, build)))
          this.replace((other) => isJaxPlugin(other) || (isUnfit && !chosen && isGpuRuntime(other)))
        const name = isJax ? `jax[cuda${build.cuda}]` : 'tensorflow[and-cuda]'
        this.plan = { ...this.plan, extras: [...(this.plan.extras ?? []), { name, version: one.version }] }
        chosen = build
      }
    }
  }
}

const hasSameMajor = (one: CudaBuild, other: CudaBuild): boolean =>
  readCudaMajor(one.cuda) === readCudaMajor(other.cuda)

/** Tells a compiler of CUDA code the machine's cards, which the build cannot see. PTX serves a card that comes later. */
export function listArchitectureVariables(cards: readonly CudaCard[]): Record<string, string> {
  const all = [...new Set(cards.flatMap(({ computeCapability }) => computeCapability ?? []))].sort(
    (one, other) => Number(one) - Number(other),
  )
  return all.length === 0
    ? {}
    : { TORCH_CUDA_ARCH_LIST: `${all.join(';')}+PTX`, CUDAARCHS: all.join(';').replaceAll('.', '') }
}
