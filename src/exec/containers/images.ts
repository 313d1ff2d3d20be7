/** Finds images, and pulls those that are missing. Tasks that need the same image share one pull. */

import { randomUUID } from 'node:crypto'
import { CodedError, type ExecutionId, LIMITS, tryOrUndefined } from '../../base/index.ts'
import { isWsl } from '../../os/index.ts'
import {
  type Execution,
  type ExecutionSpec,
  type ImageBuild,
  type ImageRequest,
  NO_DEADLINE,
  type OutputReader,
  type ResolvedImage,
} from '../execution.ts'
import { qualifyImageName } from './arguments.ts'
import type { ContainerEngine, EngineCliRunner } from './engine.ts'
import { chooseGpuEngine } from './gpu-engine.ts'
import { type ContainerAccount, formatImageUserWarning } from './image-user.ts'
import { checkNamedPaths } from './named-paths.ts'
import {
  extractEngineError,
  IMAGE_BUILD_FORMAT,
  IMAGE_INSPECT_FORMAT,
  isUnknownImage,
  PullProgress,
  parseImageBuild,
  parseImageInspection,
  parsePullError,
} from './pull-progress.ts'

const REPORT_MS = 500
/** The terminal of a pull must be wide enough for the engine's progress bar and byte counts. */
const TERMINAL = { columns: 200, rows: 200, streams: ['stdout', 'stderr'] } as const

type Report = (pull: { image: string; engine: string; line: string }) => void

interface ImagesInit {
  /** The name of this node, for the commands in hints. */
  readonly node: string
  readonly account: (engine: ContainerEngine, signal: AbortSignal) => Promise<ContainerAccount>
  readonly engine: () => ContainerEngine | undefined
  /** Docker, if the node may use it and it has NVIDIA's hook. */
  readonly gpuDocker: () => ContainerEngine | undefined
  readonly call: EngineCliRunner
  /** Runs a pull under the guardian, so that the pull cannot outlive the node. */
  readonly run: (spec: ExecutionSpec, reader: OutputReader) => Execution
}

interface SharedPull {
  readonly execution: Execution
  readonly done: Promise<void>
  readonly listeners: Set<(line: string) => void>
}

export class ContainerImagePuller {
  /** The engine's current failure, if any. The engine is rechecked until it recovers. */
  problem: CodedError | undefined
  onProblem: (() => void) | undefined
  readonly checkPaths = checkNamedPaths
  readonly showsAllGpus = isWsl
  private recheck: NodeJS.Timeout | undefined
  private readonly init: ImagesInit
  private readonly pulls = new Map<string, SharedPull>()

  constructor(init: ImagesInit) {
    this.init = init
  }

  get node(): string {
    return this.init.node
  }

  /** Pulls the image if it is missing. @param report gets progress lines, starting with an empty one. @throws CodedError */
  async fetch(request: ImageRequest, report: Report, signal: AbortSignal): Promise<ResolvedImage> {
    const { image, alwaysPulls, hasNvidiaGpus } = request
    const usual = this.init.engine()
    if (usual === undefined) throw new CodedError('container.no_engine')
    const engine =
      hasNvidiaGpus && usual.name === 'podman'
        ? await chooseGpuEngine(usual, this.init.gpuDocker(), this.init.call)
        : usual
    const known = await this.findLocal(engine, image, signal)
    if (known !== undefined && !alwaysPulls) return known
    await this.pull(engine, image, (line) => report({ image, engine: engine.name, line }), signal)
    const pulled = await this.inspect(engine, qualifyImageName(image), signal)
    if (pulled === undefined)
      throw parsePullError({ engine: engine.name, image }, 'it was removed right after its pull')
    return pulled
  }

  /** When an image in the engine's store was built, and whether it comes from no registry. */
  async findBuild(image: string, engine = this.init.engine()): Promise<ImageBuild | undefined> {
    const isQualified = qualifyImageName(image) === image && !image.startsWith('localhost/')
    if (engine === undefined || isQualified) return undefined
    return await this.findNewestBuild(engine, image)
  }

  /** An image that podman has built as `app` arrives in Docker as `localhost/app`, beside an older `app`. */
  private async findNewestBuild(
    engine: ContainerEngine,
    image: string,
  ): Promise<(ImageBuild & { readonly name: string }) | undefined> {
    const names = engine.name === 'docker' ? [image, `localhost/${image}`] : [image]
    const builds = await Promise.all(
      names.map(async (name) => {
        const argv = [engine.path, 'image', 'inspect', IMAGE_BUILD_FORMAT, name] as const
        const { isOk, stdout } = await this.init.call(argv, LIMITS.enginePrepareMsMax)
        const build = isOk ? tryOrUndefined(() => parseImageBuild(engine.name, stdout)) : undefined
        return build ? { ...build, name } : []
      }),
    )
    return builds.flat().sort((one, other) => other.createdUnixMs - one.createdUnixMs)[0]
  }

  private async findLocal(
    engine: ContainerEngine,
    image: string,
    signal: AbortSignal,
  ): Promise<ResolvedImage | undefined> {
    const isRenamed = engine.name === 'docker' && qualifyImageName(image) !== image
    return this.inspect(
      engine,
      (isRenamed && (await this.findNewestBuild(engine, image))?.name) || image,
      signal,
    )
  }

  private async inspect(
    { name, path }: ContainerEngine,
    image: string,
    signal: AbortSignal,
  ): Promise<ResolvedImage | undefined> {
    const argv = [path, 'image', 'inspect', IMAGE_INSPECT_FORMAT, image] as const
    const { isOk, stdout, stderr } = await this.init.call(argv, LIMITS.enginePrepareMsMax, signal)
    signal.throwIfAborted()
    if (isOk) return { ...parseImageInspection(stdout), engine: { name, path } }
    if (isUnknownImage(stderr)) return undefined
    if (/reference format|must be lowercase/.test(stderr))
      throw parsePullError({ engine: name, image }, stderr)
    const failure = new CodedError('container.engine_failed', {
      engine: name,
      said: extractEngineError(stderr),
    })
    // Mark the engine as broken only if it fails a health check too. One bad image must not disable containers for all tasks.
    if (!(await this.works())) this.setProblem(failure)
    throw failure
  }

  async checkUser(image: ResolvedImage, isGuest: boolean, signal: AbortSignal): Promise<string> {
    const { user } = await this.init.account(image.engine, signal)
    return formatImageUserWarning(image, user, isGuest)
  }

  stop(): void {
    clearTimeout(this.recheck)
    this.onProblem = undefined
  }

  private async works(): Promise<boolean> {
    const path = this.init.engine()?.path
    return path === undefined || (await this.init.call([path, 'ps', '--quiet'], LIMITS.engineEndMsMax)).isOk
  }

  private setProblem(problem: CodedError | undefined): void {
    this.problem = problem
    this.onProblem?.()
    clearTimeout(this.recheck)
    if (problem === undefined || this.onProblem === undefined) return
    const again = async (): Promise<void> => this.setProblem((await this.works()) ? undefined : problem)
    this.recheck = setTimeout(() => void again(), LIMITS.engineCheckMsMin).unref()
  }

  private async pull(
    engine: ContainerEngine,
    image: string,
    listener: (line: string) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const key = `${engine.name} ${image}`
    const pull = this.pulls.get(key) ?? this.begin(engine, image)
    this.pulls.set(key, pull)
    const left = Promise.withResolvers<void>()
    const leave = (): void => left.reject(signal.reason)
    signal.addEventListener('abort', leave)
    pull.listeners.add(listener)
    listener('')
    try {
      await Promise.race([pull.done, left.promise])
    } finally {
      signal.removeEventListener('abort', leave)
      pull.listeners.delete(listener)
      if (pull.listeners.size === 0) this.pulls.delete(key)
      if (pull.listeners.size === 0 && signal.aborted) pull.execution.end('no task needs the image')
    }
  }

  private begin({ name, path }: ContainerEngine, image: string): SharedPull {
    const progress = new PullProgress()
    const decoder = new TextDecoder()
    // Force the `docker://` transport for podman, which would treat a name such as `dir:/home/image` as a local path.
    const source = `${name === 'podman' ? 'docker://' : ''}${qualifyImageName(image)}`
    const execution = this.init.run(
      {
        executionId: `pull-${randomUUID()}` as ExecutionId,
        argv: [path, 'pull', source],
        cwd: '/',
        env: { TERM: 'xterm' },
        deadline: NO_DEADLINE,
        terminal: TERMINAL,
      },
      async (_, chunk) => progress.take(decoder.decode(chunk, { stream: true })),
    )
    const listeners = new Set<(line: string) => void>()
    let [shown, silentMs] = ['', 0]
    const timer = setInterval(() => {
      const { line } = progress
      silentMs = line === shown ? silentMs + REPORT_MS : 0
      shown = line
      if (silentMs === 0) for (const listener of listeners) listener(line)
      else if (silentMs === LIMITS.pullSilenceMsMax) execution.end('the pull makes no progress')
    }, REPORT_MS)
    const done = execution.ended.then(({ exitCode, error }) => {
      clearInterval(timer)
      if (exitCode === 0) return
      const isStalled = silentMs >= LIMITS.pullSilenceMsMax
      const said = isStalled
        ? `it made no progress for ${LIMITS.pullSilenceMsMax / 60_000} minutes`
        : progress.lastLine
      throw parsePullError({ engine: name, image, node: this.init.node }, error?.message ?? said)
    })
    return { execution, done, listeners }
  }
}
