import { setTimeout as pause } from 'node:timers/promises'
import { CodedError, type ExecutionId, LIMITS, type Logger, present } from '../../base/index.ts'
import { isFolderMountedInProcess } from '../../os/index.ts'
import type { Execution, ExecutionSpec, OutputReader } from '../execution.ts'
import type { GuardianClient } from '../guardian-client.ts'
import type { LeftoverExecution } from '../leftovers.ts'
import { guardianEnvironment, MARKER_VARIABLE_PREFIX } from '../markers.ts'
import { ContainerCleanup } from './container-cleanup.ts'
import { type ContainerContext, ContainerExecution } from './container-execution.ts'
import {
  type ContainerEngine,
  createEngineCliRunner,
  type EngineCliRunner,
  type EngineName,
  findContainerEngines,
  findProgramOnPath,
} from './engine.ts'
import { ContainerImagePuller } from './images.ts'
import { buildContainerName, containerGatePath, GATE_MOUNT_PATH } from './places.ts'
import { extractEngineError } from './pull-progress.ts'
import { TaskStartedContainers, writeEngineWrapperScripts } from './task-started-containers.ts'
import { removeNamedVolumes } from './volumes.ts'

/** How long the engine lookup is cached, and so how soon a newly installed engine is found. */
const SEARCH_EVERY_MS = 2000
/** How long a stopping node waits for containers to be removed. The remaining ones are removed at the next start. */
const STOP_WAIT_MS = 3000

interface ContainersInit {
  readonly node: string
  readonly guardian: GuardianClient
  readonly setting: EngineName | 'auto' | 'off'
  /** `CommandDefaults.env`, so that the engine sees the same environment whether the node or the guardian calls it. */
  readonly env: Readonly<Record<string, string>>
  readonly logger: Logger
}

export class ContainerRunner {
  readonly images: ContainerImagePuller
  private readonly init: ContainersInit
  private readonly env: NodeJS.ProcessEnv
  private readonly stopped = new AbortController()
  private readonly call: EngineCliRunner
  private readonly running = new Map<ExecutionId, Execution>()
  private found:
    | { readonly at: number; readonly engines: readonly ContainerEngine[]; readonly hasWrappers: boolean }
    | undefined
  private parts: { readonly removal: ContainerCleanup; readonly started: TaskStartedContainers } | undefined
  private retry: NodeJS.Timeout | undefined
  private isDockerRootless: boolean | undefined

  constructor(init: ContainersInit) {
    this.init = init
    // Drop the marker variables, so that podman's long-lived per-user process is not mistaken for a leftover.
    const inherited = Object.entries(guardianEnvironment(process.env, '')).filter(
      ([name]) => !name.startsWith(MARKER_VARIABLE_PREFIX),
    )
    this.env = { ...Object.fromEntries(inherited), ...init.env }
    this.call = createEngineCliRunner(this.env, this.stopped.signal)
    const run: ContainerContext['run'] = (spec, reader) => init.guardian.run(spec, reader)
    this.images = new ContainerImagePuller({
      node: init.node,
      account: (engine, signal) => this.account(engine, signal),
      engine: () => this.engine,
      gpuDocker: () => this.gpuDocker,
      call: this.call,
      run,
    })
  }

  get engine(): ContainerEngine | undefined {
    return this.search().engines[0]
  }

  private get gpuDocker(): ContainerEngine | undefined {
    const hasHook = findProgramOnPath(this.env, 'nvidia-container-runtime-hook') !== undefined
    return this.search().engines.find(({ name }) => hasHook && name === 'docker')
  }

  /**
   * Cleans up containers of the node's previous run. Call after the guardian has started.
   * @returns the leftover executions; each counts as terminated only once its containers have stopped.
   */
  async start(leftovers: readonly LeftoverExecution[]): Promise<readonly LeftoverExecution[]> {
    const {
      guardian: { directory, owner },
      logger,
    } = this.init
    const removal = new ContainerCleanup({
      directory,
      owner,
      logger,
      call: this.call,
      onLeft: () => this.sweepLater(),
    })
    const started = new TaskStartedContainers(directory, owner, this.call)
    this.parts = { removal, started }
    for (const id of this.init.guardian.inheritedExecutions) removal.keep(buildContainerName(owner, id))
    this.found = undefined
    await Promise.all([
      ...removal.left.map((name) => removal.repairOwners(name)),
      ...this.endedAmong(started).map((id) => started.end(id)),
    ])
    void this.sweep()
    const unproven = this.endedAmong(started).map((id) => ({
      executionId: id as ExecutionId,
      quiet: false,
      processes: [],
    }))
    const rest = leftovers.filter(({ executionId }) => !started.has(executionId))
    return [...rest, ...unproven]
  }

  /** Ends all running executions, and waits briefly for their containers to be removed. Call after the guardian has stopped. */
  async stop(): Promise<void> {
    for (const execution of this.running.values()) execution.end('the node stops')
    await Promise.race([this.parts?.removal.settled, pause(STOP_WAIT_MS, undefined, { ref: false })])
    clearTimeout(this.retry)
    this.images.stop()
    this.stopped.abort()
  }

  /** @throws CodedError `container.no_engine`, and see `GuardianClient.run`. */
  run(spec: ExecutionSpec, reader: OutputReader): Execution {
    const { guardian } = this.init
    const { engines, hasWrappers } = this.search()
    const { removal } = present(this.parts, 'the start of the containers')
    if (spec.container === undefined)
      return hasWrappers && spec.isIsolated !== true
        ? this.runWrapped(spec, reader)
        : guardian.run(spec, reader)
    // For an existing container, use the engine that created it, because the engine setting may have changed since.
    const engine =
      (spec.isResumed || spec.container.inside
        ? removal.engineOf(buildContainerName(guardian.owner, spec.container.inside ?? spec.executionId))
        : spec.container.resolved?.engine) ?? engines[0]
    if (engine === undefined && spec.isResumed === true) return guardian.run(spec, reader)
    if (engine === undefined) throw new CodedError('container.no_engine')
    const context: ContainerContext = {
      engine,
      removal,
      call: this.call,
      directory: guardian.directory,
      owner: guardian.owner,
      run: (client, onOutput) => guardian.run(client, onOutput),
      account: (signal) => this.account(engine, signal),
    }
    return this.track(new ContainerExecution(context, spec, spec.container, reader))
  }

  async removeVolumes(key: string): Promise<void> {
    const { engine, call } = this
    if (engine === undefined) throw new CodedError('container.no_engine')
    for (const used of new Set([engine, this.gpuDocker ?? engine]))
      await removeNamedVolumes({ engine: used, call, owner: this.init.guardian.owner }, key)
  }

  isProcessInContainerOf(execution: ExecutionId, pid: number): boolean {
    const { directory, owner } = this.init.guardian
    return isFolderMountedInProcess(
      pid,
      containerGatePath(directory, buildContainerName(owner, execution)),
      GATE_MOUNT_PATH,
    )
  }

  private runWrapped(spec: ExecutionSpec, reader: OutputReader): Execution {
    const execution = this.init.guardian.run({ ...spec, hasWrappers: true }, reader)
    const { executionId, started: begun } = execution
    const { started } = present(this.parts, 'the start of the containers')
    const ended = execution.ended.then(async (end) => {
      if (!end.quiet) this.sweepLater()
      // The guardian normally stops the containers that the command started. If the guardian died, stop them here.
      if (end.cause !== 'guardian-lost' || (await started.end(executionId))) return end
      this.sweepLater()
      return { ...end, quiet: false }
    })
    return this.track({
      executionId,
      started: begun,
      ended,
      extend: (deadline) => execution.extend(deadline),
      end: (reason) => execution.end(reason),
      interrupt: () => execution.interrupt?.(),
    })
  }

  private track(execution: Execution): Execution {
    this.running.set(execution.executionId, execution)
    void execution.ended.then(() => this.running.delete(execution.executionId))
    return execution
  }

  private search(): NonNullable<ContainerRunner['found']> {
    const at = performance.now()
    if (this.found === undefined || at - this.found.at > SEARCH_EVERY_MS)
      this.found = {
        at,
        engines: findContainerEngines(this.init.setting, this.env),
        hasWrappers: this.writeWrappers(),
      }
    return this.found
  }

  private writeWrappers(): boolean {
    const { guardian, logger } = this.init
    try {
      return (
        this.parts !== undefined && writeEngineWrapperScripts(guardian.directory, guardian.owner, this.env)
      )
    } catch (err) {
      logger.warn({ err }, 'containers that tasks start themselves may outlive them')
      return this.found?.hasWrappers === true
    }
  }

  /** Chooses the container's user. A rootless engine maps the account to root. Otherwise the image lacks the uid, so USER and HOME are set. */
  private async account(
    { name, path }: ContainerEngine,
    signal: AbortSignal,
  ): ReturnType<ContainerContext['account']> {
    const [uid, gid] = [process.getuid?.() ?? 0, process.getgid?.() ?? 0]
    if (name === 'docker' && uid !== 0 && this.isDockerRootless === undefined) {
      const { isOk, stdout, stderr } = await this.call(
        [path, 'info', '--format={{json .SecurityOptions}}'],
        LIMITS.enginePrepareMsMax,
        signal,
      )
      if (!isOk)
        throw new CodedError('container.engine_failed', { engine: name, said: extractEngineError(stderr) })
      this.isDockerRootless = stdout.includes('name=rootless')
    }
    if (name === 'podman' || uid === 0 || this.isDockerRootless === true) return { user: '0:0', env: {} }
    return { user: `${uid}:${gid}`, env: { HOME: '/tmp', USER: 'populi', LOGNAME: 'populi' } }
  }

  private endedAmong({ executions }: TaskStartedContainers): readonly string[] {
    const running = new Set<string>([...this.running.keys(), ...this.init.guardian.inheritedExecutions])
    return executions.filter((id) => !running.has(id))
  }

  private sweepLater(): void {
    if (this.stopped.signal.aborted) return
    this.retry ??= setTimeout(() => {
      this.retry = undefined
      void this.sweep()
    }, LIMITS.engineRetryMsMin).unref()
  }

  private async sweep(): Promise<void> {
    const { removal, started } = present(this.parts, 'the start of the containers')
    try {
      const ended = this.endedAmong(started)
      const done = await Promise.all([removal.sweep(), ...ended.map((id) => started.end(id))])
      if (!done.every(Boolean)) this.sweepLater()
    } catch (err) {
      this.init.logger.warn({ err }, 'containers of ended tasks could not be removed')
    }
  }
}
