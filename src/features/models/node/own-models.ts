/** Manages this machine's model servers: advertises their models, and accepts or refuses each request for them. */

import { CodedError, LIMITS, MiB, type PeerId, type TaskId } from '../../../base/index.ts'
import { type StopTimer, sleep } from '../../../node/index.ts'
import {
  findFreeLoopbackPort,
  type ModelCall,
  type ModelResponseSink,
  type RequestCancellation,
  routeNeedsLoadedModel,
  type ServerModel,
  STOP_SERVER_PATH,
} from '../http/index.ts'
import type { ModelsConfig } from '../settings.ts'
import type { ModelsContext } from './context.ts'
import { DiscoveredModelServer } from './found-server.ts'
import { GpuSharing } from './gpu-sharing.ts'
import type { ModelOffer } from './messages.ts'
import type { LocalModelServer } from './own-server.ts'
import type { StartContext } from './started/context.ts'
import { LocalGpuHelper } from './started/hosted-helper.ts'
import { ServerMemoryQueue } from './started/memory-turns.ts'
import { OnDemandModelServer } from './started/started-server.ts'

export type RoutedModelCall = ModelCall & Pick<ModelOffer, 'server' | 'name'>

export const DEFAULT_SERVER_ADDRESSES = [11_434, 8080, 9931, 8000, 1234].map((port) => `127.0.0.1:${port}`)
/** Scans are rare, because servers log every request. A request for the model list or for an unknown model triggers a scan at once. */
const SCAN_EVERY_MS = 30_000
/** The longest time that a hung server can delay the model list. */
const SCAN_TIMEOUT_MS = 1000
/** GPU memory up to this size indicates an integrated GPU, which is no faster than the CPU. */
const BUILT_IN_GPU_MIB = 2048

export class LocalModelServers {
  /** Changes whenever the offers do. Other nodes see it in the node record, and then fetch the offers again. */
  version: number
  readonly sharing: GpuSharing
  private readonly context: ModelsContext
  private readonly servers: LocalModelServer[] = []
  private readonly memoryQueue = new ServerMemoryQueue(() => this.context.starts.memory())
  private readonly stopScans: StopTimer
  private announcedOffers = ''

  constructor(context: ModelsContext) {
    this.context = context
    this.version = context.clock.wall()
    this.sharing = new GpuSharing(context, this.servers, () => this.changed())
    context.gpus.models = this.sharing
    this.stopScans = context.scheduler.every(SCAN_EVERY_MS, () => {
      // An unrelated web server on a default port is not polled.
      for (const server of this.found)
        if (server.toleratesPolls && (server.isNamed || server.problem?.is !== 'stranger')) void server.scan()
    })
  }

  /** Applies new settings. Servers that are still configured are kept, with their open requests. */
  follow(config: ModelsConfig): void {
    const { context, memoryQueue, refresh: changed } = this
    memoryQueue.budgetMib = config.memoryMib
    const started = config.start.map((model) => {
      const known = this.started.find(({ id }) => id === model.name)
      known?.follow(model)
      return known ?? new OnDemandModelServer(context, model, memoryQueue, changed)
    })
    const found = (config.servers ?? DEFAULT_SERVER_ADDRESSES).map(
      (address) =>
        this.found.find(({ id }) => id === address) ?? new DiscoveredModelServer(context, address, changed),
    )
    for (const server of found) server.isNamed = config.servers !== undefined
    const before = this.servers.splice(0, this.servers.length, ...started, ...found, ...this.helpers)
    for (const server of before) if (!this.servers.includes(server)) server.retire()
    const keyFiles = new Map(Object.entries(config.keyFiles))
    for (const server of this.servers) server.keyFile = keyFiles.get(server.id)
    if (before.length > 0) changed()
  }

  /** @throws CodedError `models.refused` */
  helperPort(): Promise<number> {
    if (this.sharing.isClearing) throw this.refusal('its GPU is being cleared for other work')
    return findFreeLoopbackPort()
  }

  /** Registers a peer's task as a helper, which lends this machine's GPU to that peer's model server. `undefined` if the task is not running here. */
  helperFor(from: PeerId, taskId: TaskId): LocalGpuHelper | undefined {
    const running = (): ReturnType<StartContext['taskOf']> => this.context.starts.taskOf(from, taskId)
    if (running() === undefined) return undefined
    const known = this.helpers.find(({ task }) => task.id === taskId)
    if (known !== undefined) return known
    const onEnd = (): void => {
      this.servers.splice(this.servers.indexOf(helper), 1)
      this.refresh()
    }
    const helper = new LocalGpuHelper(this.context, { taskId, running, onEnd })
    this.servers.push(helper)
    this.refresh()
    return helper
  }

  private get started(): readonly OnDemandModelServer[] {
    return this.servers.filter((server) => server instanceof OnDemandModelServer)
  }

  /** Resolves once this machine's model servers have stopped using helper processes on other machines. */
  async leftHelpers(): Promise<void> {
    await Promise.all(this.started.map((server) => server.leftHelpers()))
  }

  private get helpers(): readonly LocalGpuHelper[] {
    return this.servers.filter((server) => server instanceof LocalGpuHelper)
  }

  /** The servers that have not reported their model names yet, usually because they are loading a model. */
  get loading(): readonly string[] {
    return this.found
      .filter(({ problem, isUnknown }) => isUnknown || problem?.is === 'loading')
      .map(({ id }) => id)
  }

  /** Faults of configured servers that need the owner's action. */
  lastingFaults(): readonly string[] {
    return this.found.flatMap(({ id, problem, isNamed, keyFile }) => {
      if (problem?.is === 'needs_key' && (isNamed || keyFile !== undefined))
        return `the model server at ${id} cannot be used: ${problem.why}`
      return problem?.is === 'absent' && isNamed
        ? `the model server at ${id} does not run; start it, or take it out of \`models.servers\` in populi.toml`
        : []
    })
  }

  private get found(): readonly DiscoveredModelServer[] {
    return this.servers.filter((server) => server instanceof DiscoveredModelServer)
  }

  async scan(): Promise<void> {
    await Promise.race([
      Promise.all(this.found.map((server) => server.scan())),
      sleep(this.context.scheduler, SCAN_TIMEOUT_MS),
    ])
  }

  offers(to: PeerId, isWanted: (name: string) => boolean = () => true): readonly ModelOffer[] {
    return this.servers
      .flatMap((server) =>
        server.models
          .filter(({ name }) => name.length <= LIMITS.modelNameCharsMax && isWanted(name))
          .map((model) => this.offerOf(server, model, to)),
      )
      .slice(0, LIMITS.modelsMax)
  }

  /** @throws CodedError `models.refused`, `models.server_failed`, or the reason of `cancel`. */
  async ask(
    from: PeerId,
    call: RoutedModelCall,
    sink: ModelResponseSink,
    cancel: RequestCancellation,
  ): Promise<void> {
    const server = this.servers.find(({ id }) => id === call.server)
    const model = server?.models.find(({ name }) => name === call.name)
    if (server === undefined || model === undefined)
      throw this.refusal('its server does not have the model any more')
    if (call.path === STOP_SERVER_PATH) return this.stopStarted(server, sink)
    const objection = routeNeedsLoadedModel(call.path)
      ? this.offerOf(server, model, from).objection
      : undefined
    if (objection !== undefined) throw this.refusal(objection.text)
    if (routeNeedsLoadedModel(call.path) && !model.isLoaded && this.sharing.clearFor(server))
      throw this.refusal('another model has to leave the GPU first')
    const answered = server.ask(from, model, call, sink, cancel).finally(() => this.sharing.giveWay(server))
    await (routeNeedsLoadedModel(call.path) ? this.context.awakeDuring(answered) : answered)
  }

  warnings(): readonly string[] {
    const count = this.servers.reduce((sum, { models }) => sum + models.length, 0)
    return [
      ...this.found.flatMap(({ id, problem, isNamed }) =>
        problem !== undefined && (isNamed || !['absent', 'stranger', 'unavailable'].includes(problem.is))
          ? [
              `the server at ${id} cannot be ${problem.is === 'needs_key' ? 'used' : 'asked for its models'}: ${problem.why}`,
            ]
          : [],
      ),
      ...(count > LIMITS.modelsMax
        ? [`this machine has ${count} models, and lists only the first ${LIMITS.modelsMax}`]
        : []),
    ]
  }

  stop(): void {
    this.stopScans()
    this.context.gpus.models = undefined
    this.sharing.stop()
    for (const server of this.servers) server.close()
  }

  /**
   * Handles `ollama stop`. The server must have been started by the node, because other servers would unload all their models.
   * The server must also be idle, because an open request may be hours of work.
   */
  private async stopStarted(server: LocalModelServer, sink: ModelResponseSink): Promise<void> {
    if (server.task === undefined || !server.isIdle) {
      const why =
        server.task === undefined ? 'the node has not started its server' : 'it is answering a request'
      throw new CodedError('models.cannot_stop', { model: server.id, node: this.context.self, why })
    }
    await server.unload()
    sink.head(200, 'application/json')
  }

  private offerOf(server: LocalModelServer, model: ServerModel, to: PeerId): ModelOffer {
    const { name, sizeBytes, entry, running, ollamaVersion, isUnlisted } = model
    const against = this.sharing.objectionTo(server, model)
    const isLastResort = against?.sparesOwner === true && to === this.context.transport.self
    return {
      name,
      sizeBytes,
      entry,
      running,
      ollamaVersion,
      isUnlisted,
      weights: server.weightsOf(model),
      isLastResort: isLastResort || server.isDoubtful,
      objection:
        against === undefined || isLastResort ? undefined : { reason: against.reason, text: against.text },
      server: server.id,
      kind: server.kind,
      state: server.stateOf(model),
      detail: server.detail?.slice(0, LIMITS.modelNameCharsMax),
      fitsGpu: this.fitsGpu(server, model),
      loadMs: server.loadMsOf(model),
      othersRequests: server.requestsFor(name, to),
    }
  }

  /** Whether at least half of the model fits in GPU memory, which is already faster than the CPU alone. */
  private fitsGpu({ task }: LocalModelServer, { sizeBytes = 0 }: ServerModel): boolean {
    const { gpus, others } = this.context.gpus.facts
    if (others.some(({ layer }) => layer === 'metal')) return true
    const mib = [
      ...(task?.needs.gpus === 0 ? [] : gpus),
      ...others.filter(({ layer }) => layer !== 'integrated'),
    ].reduce((sum, { memoryMib = 0 }) => sum + memoryMib, 0)
    // The weights of a started server may be split across machines, so only its stated need counts.
    const neededMib = task === undefined ? sizeBytes / MiB : (task.needs.min_vram_mib ?? 0)
    return mib > BUILT_IN_GPU_MIB && mib >= neededMib / 2
  }

  /** Refreshing the GPUs notifies `sharing`, which then calls `changed` on this object. */
  private readonly refresh = (): void => {
    if (this.context.gpus.models === this.sharing) this.context.gpus.refresh()
  }

  private changed(): void {
    const offers = this.offers(this.context.transport.self)
    const text = JSON.stringify(
      [offers, this.loading],
      ['weights', 'name', 'server', 'state', 'fitsGpu', 'isLastResort', 'objection', 'text'],
    )
    if (text === this.announcedOffers) return
    this.announcedOffers = text
    this.version += 1
    this.context.refreshRecord()
  }

  private refusal(why: string): CodedError {
    return new CodedError('models.refused', { node: this.context.self, why })
  }
}
