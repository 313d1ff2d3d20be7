/** The environment of one attempt or preparation: it is built before the copy is filled, and activated afterwards. */

import { existsSync, lstatSync, mkdirSync, readdirSync, renameSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import {
  CodedError,
  describeFileError,
  type ExecutionId,
  formatNoticeLines,
  LAYER_MARKER,
  type Notice,
  notice,
  type PythonEnvironment,
  toCodedError,
  tryOrUndefined,
} from '../../../base/index.ts'
import { findProgram } from '../../../exec/index.ts'
import { type AttemptStep, executionIdOf, type StepInit, type StepOutput } from '../../../node/index.ts'
import { type Command, NO_FILE_PROGRESS } from '../../../task/index.ts'
import { type Activation, activate, activationSchema, type CommandChange } from '../core/activation.ts'
import { type GpuTarget, planBuild } from '../core/build-plan.ts'
import { addUvIndexes } from '../core/credentials.ts'
import {
  describeDifference,
  type Installed,
  installedSchema,
  isOfSystem,
  type LocalPackages,
  localPackagesSchema,
} from '../core/installed.ts'
import { isDiskFull } from '../core/installer-output.ts'
import { type EnvironmentBuilder, OWN } from './build/builder.ts'
import { findPrivatePart, findReplacedCode, type WorkerPackage } from './fallback.ts'
import { readLocked } from './gpu-needs.ts'
import { ACTIVATION_GUARD, writeLayer } from './layer.ts'
import { unpack } from './packing.ts'
import { type Entry, type EntryUser, type EnvironmentStore, hashOf } from './store.ts'

const REPORT_MS = 250
const NO_LOCAL_PACKAGES: LocalPackages = { files: [], sources: [], absent: [] }

interface TaskEnvironmentInit extends Pick<StepInit, 'record' | 'signal' | 'report'> {
  readonly command: Command
  readonly environment: PythonEnvironment
  readonly store: EnvironmentStore
  readonly builder: EnvironmentBuilder
  readonly node: string
  /** The name under which `populi files --on` lists it. */
  readonly name: string
  readonly variant: string
  readonly chooseTarget: () => GpuTarget | undefined
  /** Whether uv in the command gets the downloads of the builds. */
  readonly sharesCache: boolean
  readonly activations: Map<ExecutionId, Activation>
  readonly now: () => number
  readonly readSearchPath: () => string
  /** Evicts at least this many copies and caches, and more if space is short. */
  readonly evict: (count: number) => Promise<unknown>
  /** Those of the worker's own Python. @returns `undefined` if they cannot be listed. */
  readonly listOwnPackages: () => Promise<readonly WorkerPackage[] | undefined>
}

export class TaskEnvironment {
  private readonly init: TaskEnvironmentInit
  private readonly user: EntryUser
  private installed: Installed | undefined
  private local = NO_LOCAL_PACKAGES
  private entry: Entry | undefined
  private readonly last: string[] = []
  private uv = ''
  private cache: string | undefined
  /** The packages of `uv.lock` in whose place the build has others. */
  private unsynced: readonly string[] = []
  private lockNotices: readonly Notice[] = []
  private failure: readonly Notice[] | undefined
  private layer: string | undefined
  private advice: string | undefined
  private hasBuilt = false

  constructor(init: TaskEnvironmentInit) {
    this.init = init
    let reportedAt = Number.NEGATIVE_INFINITY
    const report: EntryUser['report'] = (line) => {
      if (line === '' ? this.hasBuilt : init.now() - reportedAt < REPORT_MS) return
      if (line !== '') reportedAt = init.now()
      this.hasBuilt = true
      const ofTools = this.installed ? undefined : init.environment.tools?.[0]
      const engine = ofTools ?? (this.installed?.conda ? 'micromamba' : 'uv')
      init.report({ ...NO_FILE_PROGRESS, pull: { image: 'your Python environment', engine, line } })
    }
    this.user = { signal: init.signal, report, variant: init.variant, held: new Set() }
  }

  listSteps(): readonly AttemptStep[] {
    const { store, activations, record } = this.init
    const build: AttemptStep = {
      phase: 'fetch',
      prepare: () => this.build().finally(() => store.release(this.user)),
      start: () =>
        this.build().then(
          () => ({}),
          (thrown: unknown) => this.giveUp(thrown),
        ),
    }
    const activation: AttemptStep = {
      phase: 'install',
      start: ({ copy }) => this.activate(copy?.folder),
      resume: ({ environment }) => {
        const saved = tryOrUndefined(() => activationSchema.parse(JSON.parse(environment ?? '')))
        if (saved === undefined) return
        this.layer = saved.layer
        this.advice = saved.advice
        for (const folder of [saved.entries, saved.layer ?? []].flat()) store.hold(this.user, folder)
        activations.set(executionIdOf(record), saved)
      },
      cleanUp: ({ cause, exitCode, advice }, end) => {
        activations.delete(executionIdOf(record))
        store.release(this.user)
        if (this.cache !== undefined) void store.settleCache(this.cache)
        if (this.layer !== undefined && !store.isHeld(this.layer)) void store.remove(this.layer)
        // The command may have failed for what it lacks, and the user may remove the cause.
        if (cause === 'exited' && exitCode !== 0 && this.entry?.notices.some(isShortfall))
          store.discard(this.entry.folder)
        const isGravest = advice === undefined || this.advice === 'environment_not_built'
        return end && this.advice && isGravest ? Promise.resolve({ advice: this.advice }) : undefined
      },
    }
    return [build, activation]
  }

  private async build(): Promise<void> {
    const { store, evict } = this.init
    try {
      await this.requireEntries()
    } catch (thrown) {
      if (!isDiskFull(toCodedError(thrown).message) && (thrown as NodeJS.ErrnoException).code !== 'ENOSPC')
        throw thrown
      await evict(Number.MAX_SAFE_INTEGER)
      store.forgetFailures()
      // The downloads of a build that cannot fit must not stay on a full disk.
      await this.requireEntries().catch((again: unknown) => evict(1).then(() => Promise.reject(again)))
    }
    if (this.hasBuilt) evict(0).catch(() => undefined)
  }

  private async requireEntries(): Promise<void> {
    const { environment, builder, store, name, readSearchPath, sharesCache } = this.init
    const { packages, local, tools = [], python, uvIndexes, indexes = uvIndexes } = environment
    const target = this.init.chooseTarget()
    this.last.length = 0
    const lacks = (program: string): boolean => !tryOrUndefined(() => findProgram(program, readSearchPath()))
    this.installed = packages === undefined ? undefined : unpack(installedSchema, packages)
    this.local = local === undefined ? NO_LOCAL_PACKAGES : unpack(localPackagesSchema, local)
    // These come first, because `uv run` can do without a build that fails.
    for (const tool of tools.filter(lacks)) this.last.push(await builder.requireTool(tool, this.user))
    if (sharesCache && tools.includes('uv')) this.cache = await store.holdCache(OWN, this.user)
    const locked = readLocked(environment)
    const {
      backends,
      extras,
      replaced = [],
      withoutGpu = [],
    } = locked ? planBuild(locked, process.arch === 'x64', target) : {}
    // uv installs its lock file over a build that has only what the GPU needs.
    if (backends ?? extras) this.installed ??= locked
    this.lockNotices = withoutGpu.flatMap(([packages, cause]) =>
      notice('environment.no_gpu', { node: this.init.node, packages, cause }),
    )
    if (this.installed !== undefined) {
      this.entry = await builder.requirePackages(this.installed, { indexes, name }, target, this.user)
      this.unsynced = replaced
      builder.holdPython(this.installed.python, this.user)
      if (this.local.sources.length > 0) this.uv = join(await builder.requireTool('uv', this.user), 'uv')
    }
    if (python !== undefined && lacks(`python${python.version}`))
      this.last.push(await builder.requirePython(python.version, this.user))
  }

  /**
   * A task that worked before its environment was recorded still runs, unless the worker's packages would pass for the user's own.
   * @throws CodedError `environment.required`
   */
  private async giveUp(thrown: unknown): Promise<StepOutput> {
    const { signal, node, environment, listOwnPackages } = this.init
    signal.throwIfAborted()
    const { code, details, message } = toCodedError(thrown)
    const cause =
      code === 'environment.build_failed'
        ? String(details['reason'])
        : code === 'internal'
          ? describeFileError(thrown)
          : message
    let difference = ''
    if (environment.packages !== undefined && this.entry === undefined) {
      const refuseFor = (part: string | undefined): void => {
        if (part !== undefined) throw new CodedError('environment.required', { node, cause, part })
      }
      refuseFor(findPrivatePart(environment, cause))
      if (this.installed !== undefined) {
        const found = await listOwnPackages()
        refuseFor(await findReplacedCode(this.installed, this.local, found))
        if (found?.length) difference = describeDifference(this.installed, found)
      }
    }
    this.failure = notice('environment.not_built', { node, cause, difference })
    return {}
  }

  private activate(copy: string | undefined): StepOutput {
    const { environment, command, store, activations, record } = this.init
    const {
      inside,
      prefix,
      python,
      launcher,
      script,
      homePath,
      lock,
      uvProjects,
      builtFolders = [],
    } = environment
    const folders = builtFolders.flatMap(({ path, name }) => [path, name])
    // A guest's other commands could swap a folder on the way for a link.
    const inCopy = copy && inside && /^(?!\.\.?$)[^/]+$/.test(inside) ? join(copy, inside) : undefined
    if (inCopy && existsSync(join(inCopy, LAYER_MARKER)) && !store.isHeld(inCopy)) void store.remove(inCopy)
    const notices = this.listNotices()
    if (notices.some(isShortfall))
      this.advice = this.failure ? 'environment_not_built' : 'environment_differs'
    const activation: Activation = {
      advice: this.advice,
      first: copy && inside && command.files?.setup ? [join(copy, inside, 'bin')] : [],
      searchPath: this.init.readSearchPath(),
      last: this.last,
      variables: python && !python.isPinned ? { UV_PYTHON: python.version } : {},
      ...(this.entry && this.installed && this.addLayer(this.entry, this.installed, copy, inCopy)),
      entries: [...this.user.held].filter((one) => one !== this.layer && one !== this.cache),
    }
    if (this.cache) activation.variables['UV_CACHE_DIR'] = join(this.cache, 'uv')
    const skipped = this.unsynced.flatMap((name) => ['--no-install-package', name])
    if (skipped.length > 0) activation.variables['UV_NO_SYNC'] = '1'
    activations.set(executionIdOf(record), activation)
    const { sources } = this.entry ? this.local : NO_LOCAL_PACKAGES
    const listInstall = ({ path, stamp, isEditable }: LocalPackages['sources'][number]): string[] => [
      join(copy ?? '', path),
      isEditable ? '--editable' : '',
      join(
        copy ?? '',
        '.cache/populi',
        `${hashOf(path)}-${hashOf([stamp, this.entry?.folder, this.layer])}.tar`,
      ),
    ]
    const change = {
      launcher,
      script,
      // A layer is new for each task.
      prune:
        uvProjects && !activation.variables['UV_PROJECT_ENVIRONMENT']
          ? { projects: uvProjects, sharingKey: command.files?.shared ?? '' }
          : undefined,
      sync:
        lock && skipped.length + folders.length > 0
          ? { options: [...lock.flags, ...lock.options, ...skipped], folders }
          : undefined,
      homePaths: [
        prefix ?? [],
        homePath ?? [],
        inside ? relative(`/${command.files?.inside ?? ''}`, `/${inside}`) : [],
      ].flat(),
      installs: copy && sources.length > 0 ? [this.uv, ...sources.flatMap(listInstall)] : undefined,
    }
    const output = buildActivationOutput(activation, change)
    return {
      ...output,
      wrap: (asked) => {
        // The activation is stored, so it cannot have the addresses of indexes.
        const adapted = output.wrap({ ...asked, env: addUvIndexes(environment, asked.env) })
        // A program that is missing must not hide the notice, which is printed only after a start.
        return this.failure ? withEnvProgram(adapted) : adapted
      },
      notices: formatNoticeLines(notices),
      saved: { environment: JSON.stringify(activation) },
    }
  }

  private listNotices(): readonly Notice[] {
    const { node, environment } = this.init
    const { scriptPath, unsentVariables: names } = environment
    if (this.entry === undefined) return [...(this.failure ?? []), ...this.lockNotices]
    return [
      ...(this.failure ?? []),
      ...this.entry.notices,
      ...this.lockNotices.filter(({ text }) => !this.entry?.notices.some((one) => one.text === text)),
      ...notice('environment.incomplete', { node, packages: [...this.local.absent, ...this.listUnusable()] }),
      ...notice('environment.other_path', { node, path: scriptPath }),
      ...notice('environment.unsent_variables', { names, first: names?.[0] }),
    ]
  }

  /** The compiled modules of editable packages that cannot be imported here. Many packages then fall back to Python code without a word. */
  private listUnusable(): string[] {
    const { extensions = [] } = this.init.environment
    const platform = this.installed?.platform
    if (platform === undefined || platform === `${process.platform}-${process.arch}`) return []
    const { setup } = this.init.command.files ?? {}
    return setup && !setup.isAutomatic
      ? []
      : extensions.map(
          (path) => `${path} (it is compiled for ${platform}; a setup can compile it on the worker)`,
        )
  }

  /** The layer takes the place that the environment has at home, so that scripts find it, and not one that an earlier task has made there. */
  private addLayer(
    entry: Entry,
    installed: Installed,
    copy: string | undefined,
    inCopy: string | undefined,
  ): Partial<Activation> {
    const { store, record, environment } = this.init
    const { isOfUv, isInterpreter, sites, locked, otherActivations } = environment
    const [base, isConda] = [join(entry.folder, 'env'), installed.conda !== undefined]
    const beside = store.locateLayer(copy ?? executionIdOf(record))
    const isStale = inCopy && !isConda && !store.isHeld(inCopy) && existsSync(join(inCopy, 'pyvenv.cfg'))
    if (isStale) void store.remove(inCopy)
    const isFree =
      inCopy && !isConda && (store.isHeld(inCopy) || !lstatSync(inCopy, { throwIfNoEntry: false }))
    const layer = isFree ? inCopy : beside
    // The members in a shared copy share their layer too.
    if (!store.isHeld(layer)) {
      if (existsSync(beside)) void store.remove(beside)
      mkdirSync(dirname(beside), { recursive: true })
      writeLayer(beside, {
        base,
        isConda,
        python: installed.python,
        usesSystem: isInterpreter && sites?.folders.some(isOfSystem),
        files: this.local.files,
        otherActivations,
        folder: copy ?? '',
        layer,
      })
      if (layer !== beside) renameSync(beside, layer)
    }
    this.layer = layer
    store.hold(this.user, layer)
    // uv would replace a layer whose Python has another patch version than `.python-version`.
    const forUv = (isOfUv || locked) && {
      UV_PROJECT_ENVIRONMENT: layer,
      UV_PYTHON: installed.python,
    }
    const forBash = otherActivations && { BASH_ENV: join(layer, ACTIVATION_GUARD) }
    // `#!/usr/bin/python3` starts the worker's own Python, which must not get the worker's `~/.local`.
    const forOthers = isInterpreter && { PYTHONUSERBASE: layer }
    if (!isConda)
      return {
        layer,
        prefix: layer,
        first: [join(layer, 'bin')],
        variables: { VIRTUAL_ENV: layer, ...forUv, ...forOthers, ...forBash },
      }
    const scripts = tryOrUndefined(() => readdirSync(join(base, 'etc/conda/activate.d'))) ?? []
    return {
      layer,
      prefix: base,
      first: [join(layer, 'bin'), join(base, 'bin')],
      variables: { CONDA_PREFIX: base, PYTHONUSERBASE: layer, ...forBash },
      hasScripts: scripts.some((name) => name.endsWith('.sh')),
    }
  }
}

/** A package that could not be compared explains no failure, and another build would not change that. */
const isShortfall = ({ code }: Notice): boolean => code !== 'environment.unverified'

const withEnvProgram = (command: Command): Command => ({
  ...command,
  argv: ['/usr/bin/env', '--', ...command.argv],
})

export function buildActivationOutput(
  activation: Activation,
  change?: CommandChange,
): StepOutput & Required<Pick<StepOutput, 'wrap'>> {
  const { entries, layer } = activation
  return {
    wrap: (command) => ({
      ...command,
      ...(activate(command, activation, change) as Pick<Command, 'argv' | 'env'>),
    }),
    mounts: [
      ...entries.map((path) => ({ path, isReadOnly: true })),
      // A layer in the copy is mounted with that.
      ...(layer !== undefined && dirname(layer).endsWith('/environments/layers') ? [{ path: layer }] : []),
    ],
  }
}
