/** Installs the recorded packages with uv. Dependencies are not checked, because many environments at home contradict their own. */

import { join } from 'node:path'
import type { CudaBuild, PythonEnvironment } from '../../../../base/index.ts'
import { type BuildPlan, type GpuTarget, hasExtra, isPlannedTorch } from '../../core/build-plan.ts'
import { buildIndexVariables } from '../../core/credentials.ts'
import {
  dropBuildTag,
  isGpuRuntime,
  isOfTorch,
  isRocmRuntime,
  listAutoBackends,
  locateTorchIndex,
  readBuildTag,
  readTorchBuild,
  toBackend,
} from '../../core/gpu-builds.ts'
import {
  formatRequirement,
  isSeed,
  listPlatforms,
  type Package,
  parseDigest,
  UNLISTED,
} from '../../core/installed.ts'
import {
  findFailedPackage,
  isDiskFull,
  isGeneralFailure,
  listPackagesIn,
  summarizeFailure,
} from '../../core/installer-output.ts'
import { findInfos, matchesDigest } from '../home/installed-files.ts'
import { buildFailure, type Installer, type Result } from './installer.ts'

/** What an environment lacks, with the cause for each package. */
interface Shortfalls {
  readonly absent: Map<string, string>
  readonly withoutGpu: Map<string, string>
  readonly unverified: Map<string, string>
}

export interface BuildRequest extends Shortfalls {
  readonly installer: Installer
  readonly indexes: NonNullable<PythonEnvironment['indexes']>
  readonly target: GpuTarget | undefined
  readonly plan: BuildPlan
  /** The `site-packages` of the build. */
  readonly site: string
  /** That of home, such as `darwin-arm64`. */
  readonly platform: string
  /** Home has this machine's system and kind of processor. */
  readonly isSamePlatform: boolean
}

/** Such an index has one kind of build, and old versions of many other packages. */
const TORCH_INDEX = /\/whl\/(nightly\/|test\/)?(cpu|cu\d+|rocm[\d.]+)\/?$/

const ANY_NVIDIA: GpuTarget = { kind: 'nvidia', cards: [] }
const REPLACED = 'the file at its URL is not the one that you have installed; install it again'
const OTHER_CODE =
  'the index has other files under its version than you have; install it again, or name your index in requirements.txt'
/** A folder of the build. */
const COMPARED = 'compared'
const ALONE = ['--no-deps', '--index-strategy=unsafe-first-match']

/**
 * The options that make PyTorch's index the first and the default one, for a dry run or with `--no-deps`: it has namesakes of many other
 * packages. @returns `undefined` if it has none for this tag.
 */
function askTorchIndex(tag: string | undefined): string[] | undefined {
  const url = locateTorchIndex(tag)
  return url === undefined ? undefined : [`--index=${url}`, `--default-index=${url}`]
}

const findTorchVersion = (packages: readonly Package[]): string =>
  packages.find(({ name }) => name === 'torch')?.version ?? ''

/** Whether home has the package of the index or URL. */
type Verdict = 'same' | 'other' | { readonly doubt: string }

export class PipBuild {
  private readonly request: BuildRequest
  private readonly python: string

  constructor(request: BuildRequest) {
    this.request = request
    this.python = join(request.installer.prefix, 'bin/python')
  }

  /** @throws CodedError `environment.build_failed` */
  async install(packages: readonly Package[], overlapping: readonly string[] = []): Promise<void> {
    const { plan, isSamePlatform, absent, withoutGpu } = this.request
    const family = packages.some((one) => one.name === 'torch' && isOfTorch(one))
      ? packages.filter(isOfTorch)
      : []
    const isExact = isSamePlatform && plan.backends === undefined
    const isLeft = (one: Package): boolean =>
      family.includes(one) ||
      absent.has(one.name) ||
      plan.replaced?.includes(one.name) === true ||
      (family.length > 0 && !isSamePlatform && isGpuRuntime(one))
    const rest = packages.filter((one) => !isLeft(one))
    const tag = readBuildTag(findTorchVersion(family))
    const rocm = isExact && tag?.startsWith('rocm') ? rest.filter(isRocmRuntime) : []
    // The largest download runs beside the others if it needs no index of its own.
    const early = isExact && family.every(({ version }) => !readBuildTag(version)) ? family : []
    const most = rest.filter((one) => !overlapping.includes(one.name) && !rocm.includes(one))
    const left = await this.installMost([...early, ...most])
    const failed = left.filter((one) => !early.includes(one))
    const isInstalled = family.length === early.length && failed.length === left.length
    if (rocm.length > 0 && !(await this.installSameBuild(rocm, tag))) failed.push(...rocm)
    if (!isInstalled && !(isExact && (await this.installSameBuild(family, tag))))
      await this.chooseTorch(family, isExact ? readTorchBuild(packages) : undefined)
    for (const one of failed) await this.installAlone(one)
    // uv installs the packages of one call in any order.
    for (const name of overlapping)
      for (const one of await this.installMost(rest.filter((other) => other.name === name)))
        await this.installAlone(one)
    await this.removeOtherCode([...rest, ...family])
    if (!isSamePlatform) {
      const result = await this.resolve(await this.listInstalled(), [])
      if (!result.isOk) absent.set('the dependencies for Linux', summarizeFailure(result.output))
    }
    for (const extra of plan.extras ?? []) {
      const cause = await this.addExtra(extra)
      if (cause !== undefined) withoutGpu.set(extra.name.replace(/\[.*/, ''), cause)
    }
  }

  /**
   * A wheel may have been replaced since its installation at home, or have come from an index that is not known here. uv records no hash
   * that would show this before the download.
   */
  private async removeOtherCode(packages: readonly Package[]): Promise<void> {
    const { installer, site, absent, unverified } = this.request
    const infos = packages.some(({ digest }) => digest) ? await findInfos(site) : new Map<string, string>()
    for (const one of packages) {
      const { name, url, digest } = one
      const info = infos.get(name)
      const verdict = digest && info ? await this.compareWithOrigin(one, digest, info) : 'same'
      if (verdict === 'same') continue
      if (verdict !== 'other') unverified.set(name, verdict.doubt)
      // The patched seed of a distribution looks like a fork after its environment was copied.
      else if (isSeed(name) && url === undefined) unverified.set(name, 'yours has other files')
      else {
        const result = await installer.uv(['pip', 'uninstall', '--python', this.python, name])
        if (!result.isOk) throw buildFailure(result)
        absent.set(name, url === undefined ? OTHER_CODE : REPLACED)
      }
    }
    if (infos.size > 0) await installer.run(['rm', '-rf', COMPARED])
  }

  /** The wheel for the system of home decides. If there is none, home has built the package. @param info of the worker's installation. */
  private async compareWithOrigin(one: Package, digest: string, info: string): Promise<Verdict> {
    if (digest === UNLISTED) return { doubt: 'yours has no RECORD file' }
    if (await matchesDigest(info, digest, 'files')) return 'same'
    const platforms = one.url ? [] : listPlatforms(this.request.platform, parseDigest(digest).platformTag)
    let hasWheel = /^[^?#]*\.whl([?#]|$)/.test(one.url ?? '')
    for (const { platform, macos } of platforms) {
      const options = ['--only-binary=:all:', `--python-platform=${platform}`]
      const { found, doubt } = await this.installAside(one, options, macos)
      if (doubt) return { doubt }
      if (found && (await matchesDigest(found, digest, 'files'))) return 'same'
      if (found && (await matchesDigest(found, digest, 'tags'))) hasWheel = true
    }
    if (hasWheel) return 'other'
    if (!(await matchesDigest(info, digest, 'sources'))) {
      // The worker may have a wheel whose modules are not those of its source archive, as with psutil.
      const { found } = await this.installAside(one, [`--no-binary=${one.name}`])
      if (!found || !(await matchesDigest(found, digest, 'sources'))) return 'other'
    }
    return one.url?.includes('#sha256=') ? 'same' : { doubt: 'yours is another build of the same sources' }
  }

  /** Installs a package for a comparison, in the place of the last one. @returns its metadata folder, if the index has it. */
  private async installAside(
    one: Package,
    wanted: readonly string[],
    macos?: string,
  ): Promise<{ found?: string | undefined; doubt?: string }> {
    const { installer, site } = this.request
    const folder = join(installer.init.folder, COMPARED)
    const options = [...ALONE, ...wanted, `--prefix=${folder}`]
    const tag = isOfTorch(one) ? readBuildTag(one.version) : undefined
    await installer.run(['rm', '-rf', COMPARED])
    const variables = macos ? { MACOSX_DEPLOYMENT_TARGET: macos } : {}
    let result = await this.pip([one], options, tag !== undefined || !isOfTorch(one), variables)
    const index = askTorchIndex(tag)
    if (!result.isOk && index) result = await this.pip([one], [...options, ...index])
    if (result.isOk) return { found: (await findInfos(site.replace(installer.prefix, folder))).get(one.name) }
    if (!isGeneralFailure(result.output)) return {}
    // The build itself may not have needed the index of PyTorch.
    if (tag) return { doubt: summarizeFailure(result.output) }
    throw buildFailure(result)
  }

  /** @returns why it has failed, if so. uv passes over an extra that a version does not have. */
  private async addExtra(extra: Package): Promise<string | undefined> {
    const result = await this.resolve([extra], [])
    if (!result.isOk) return summarizeFailure(result.output)
    return hasExtra(await this.listInstalled(), extra)
      ? undefined
      : `${formatRequirement(extra)} has installed no CUDA libraries`
  }

  /** @returns the packages that had to be left out. */
  private async installMost(packages: readonly Package[]): Promise<readonly Package[]> {
    const failed: Package[] = []
    for (let rest = packages; rest.length > 0; rest = rest.filter((one) => !failed.includes(one))) {
      const result = await this.pip(rest, ['--no-deps'])
      if (result.isOk) break
      const cause = isGeneralFailure(result.output) ? undefined : findFailedPackage(result.output, rest)
      if (cause === undefined) throw buildFailure(result)
      failed.push(cause)
    }
    return failed
  }

  /** Its version may be on a later index, and an extension such as flash-attn needs the installed PyTorch for its build. */
  private async installAlone(one: Package): Promise<void> {
    const result = await this.pip([one], ALONE, true)
    const mayHelp = /No module named/.test(result.output)
    if (!result.isOk && !(mayHelp && (await this.pip([one], [...ALONE, '--no-build-isolation'], true)).isOk))
      this.request.absent.set(
        one.name,
        /Hash mismatch/.test(result.output) ? REPLACED : summarizeFailure(result.output),
      )
  }

  /** @param tag of the recorded PyTorch. */
  private async installSameBuild(packages: readonly Package[], tag: string | undefined): Promise<boolean> {
    const index = askTorchIndex(tag)
    return (
      (await this.pip(packages, ALONE, tag !== undefined)).isOk ||
      (index !== undefined && (await this.pip(packages, [...ALONE, ...index])).isOk)
    )
  }

  /** Takes the same version from the user's indexes if that build fits, and else from PyTorch's own. @param cuda the recorded build, if the plan keeps it. */
  private async chooseTorch(recorded: readonly Package[], cuda: CudaBuild | undefined): Promise<void> {
    const { plan, absent, withoutGpu } = this.request
    // Tasks with and without GPUs share the build of a recorded PyTorch for CUDA. One that no build serves gets that for the CPU.
    const target = cuda ? ANY_NVIDIA : withoutGpu.has('torch') ? undefined : this.request.target
    const family = recorded.map(dropBuildTag)
    const version = findTorchVersion(recorded)
    const own = cuda ? toBackend(cuda) : readBuildTag(version)
    const { backends = [target ? (own ?? 'auto') : 'cpu'] } = plan
    const tags = backends.flatMap((one) =>
      one === 'auto' && target ? listAutoBackends(version, target.kind) : one,
    )
    let fallback: (() => Promise<Result>) | undefined
    let cause = ''
    for (const tag of [undefined, ...tags.filter((one) => locateTorchIndex(one))]) {
      const index = askTorchIndex(tag)
      // Only ROCm has dependencies that must come from that index.
      const depth = tag === undefined || tag.startsWith('rocm') ? [] : ['--no-deps']
      let result = await this.resolve(family, [...(index ?? []), ...depth, '--dry-run'])
      const offered = listPackagesIn(result.output)
      const install = () => (index ? this.installOffered(offered, index) : this.resolve(family, []))
      if (result.isOk && isPlannedTorch([...offered, ...(await this.listInstalled())], plan, target)) {
        result = await install()
        if (result.isOk) return
        if (!index || isGeneralFailure(result.output)) throw buildFailure(result)
      } else if (result.isOk) fallback ??= install
      cause = result.isOk
        ? 'its index has no build that fits the card and driver'
        : summarizeFailure(result.output)
      if (index && isGeneralFailure(result.output)) break
    }
    if (fallback === undefined) return void absent.set('torch', cause)
    const result = await fallback()
    if (!result.isOk) throw buildFailure(result)
    if (target && !withoutGpu.has('torch')) withoutGpu.set('torch', cause)
  }

  /** Takes PyTorch's own packages from its index, and their dependencies from the user's. A failure leaves none of them. */
  private async installOffered(offered: readonly Package[], index: readonly string[]): Promise<Result> {
    const own = offered.filter((one) => isOfTorch(one) || isRocmRuntime(one))
    let result = await this.pip(own, [...ALONE, ...index])
    if (result.isOk) result = await this.resolve(own, [])
    if (!result.isOk)
      await this.request.installer.uv([
        'pip',
        'uninstall',
        '--python',
        this.python,
        ...own.map(({ name }) => name),
      ])
    return result
  }

  /** Installs packages with their dependencies, and changes no version that is installed. */
  private async resolve(packages: readonly Package[], options: readonly string[]): Promise<Result> {
    const { installer, absent } = this.request
    const kept = (await this.listInstalled()).filter(
      ({ name }) => !packages.some((one) => one.name.startsWith(`${name}[`)),
    )
    return this.pip(packages, [
      ...options,
      `--overrides=${installer.writeList(kept.map(formatRequirement))}`,
      `--excludes=${installer.writeList([...absent.keys()].filter((name) => !name.includes(' ')))}`,
    ])
  }

  private async listInstalled(): Promise<readonly Package[]> {
    const result = await this.request.installer.uv([
      'pip',
      'list',
      '--format=freeze',
      '--python',
      this.python,
    ])
    if (!result.isOk) throw buildFailure(result)
    return listPackagesIn(result.output)
  }

  private async pip(
    packages: readonly Package[],
    options: readonly string[],
    asksTorchIndex = false,
    variables: Readonly<Record<string, string>> = {},
  ): Promise<Result> {
    const { installer, indexes } = this.request
    const asked = indexes.filter(({ url }) => asksTorchIndex || !TORCH_INDEX.test(url))
    const list = installer.writeList(packages.map(formatRequirement))
    const result = await installer.uv(
      [
        'pip',
        'install',
        '--python',
        this.python,
        '--requirements',
        list,
        // The cache may have another build under the same name. Only PyPI never replaces a file.
        ...(indexes.length > 0 || packages.some(({ url }) => url?.startsWith('http')) ? ['--refresh'] : []),
        ...options,
      ],
      {
        ...buildIndexVariables(asked, installer.init.variables),
        ...variables,
      },
    )
    if (!result.isOk && isDiskFull(result.output)) throw buildFailure(result)
    return result
  }
}
