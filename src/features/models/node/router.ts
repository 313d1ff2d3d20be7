/** Tries a request on one server after another until one of them answers. */

import { CodedError, invalidInput, type Reason, toCodedError } from '../../../base/index.ts'
import { sleep } from '../../../node/index.ts'
import { type Candidate, canAnswerSoon } from '../../../placement/index.ts'
import {
  DISCARDING_SINK,
  isOllamaPath,
  joinBodyPieces,
  type ListedModel,
  type ModelCall,
  type ModelResponseSink,
  type ModelService,
  normalizeModelName,
  type ParsedModelRequest,
  type ProxyResponseWriter,
  parseModelRequest,
  type RequestCancellation,
  replaceModelInBody,
  unknownModelError,
} from '../http/index.ts'
import {
  formatServerObjections,
  type MeshModelCatalogue,
  type ModelLocation,
  type RankedModelServer,
} from './catalogue.ts'
import type { ModelsContext } from './context.ts'
import type { LocalModelServers } from './own-models.ts'
import { RemoteModelClient } from './remote-model-client.ts'
import {
  isLoadedOrStarting,
  isStartedByNode,
  type ModelServerLink,
  type RequestWithModel,
  sendTranslatedRequest,
} from './translated-calls.ts'

/** How often a waiting request checks for a usable server. The check reads cached data, so it is cheap. */
const RETRY_MS = 100
/** How often a restarted machine is made to poll its servers while requests wait for one of them. */
const RESCAN_MS = 1000
/** A shutdown can stop a model server before its node. A request waits this long to see whether the node follows. */
const SHUTDOWN_MS = 3000

/** Only the start of a response is searched for its id, because servers put the id before the text. */
const ID_WITHIN_BYTES = 4096
const OVERLOADED = [429, 503]
/** A node that is stopping or starting causes these errors while it is connected. */
const LOSSES: readonly string[] = ['models.machine_lost', 'node.stopping']
const REFUSALS: readonly string[] = ['models.refused', 'models.cannot_stop']

interface RouterInit {
  readonly own: LocalModelServers
  readonly catalogue: MeshModelCatalogue
  readonly waitMs: () => number
}

export class Router implements ModelService {
  /** The number of requests that are waiting for a server. */
  waiting = 0
  private readonly context: ModelsContext
  private readonly init: RouterInit
  private readonly peers: RemoteModelClient
  private rescansAt = 0

  constructor(context: ModelsContext, init: RouterInit) {
    this.context = context
    this.init = init
    this.peers = new RemoteModelClient(context)
  }

  async list(model?: string): Promise<readonly ListedModel[]> {
    await this.init.catalogue.scan()
    return this.init.catalogue.listed(model)
  }

  async answer(
    request: ParsedModelRequest,
    reply: ProxyResponseWriter,
    cancel: RequestCancellation,
  ): Promise<void> {
    const model = request.model ?? (await this.soleModel())
    const { path, boundary } = request
    const full =
      request.model === undefined
        ? await parseModelRequest(path, joinBodyPieces(replaceModelInBody(request, model)), boundary)
        : request
    const asked = { ...full, model }
    if (!asked.unloads || !(await this.unloadEverywhere(asked, reply, cancel)))
      await this.route(asked, reply, cancel)
  }

  private async route(
    request: RequestWithModel,
    reply: ProxyResponseWriter,
    cancel: RequestCancellation,
  ): Promise<void> {
    const { catalogue, waitMs } = this.init
    const { scheduler } = this.context
    let waitsUntil = scheduler.now() + waitMs()
    const tries = new Tries()
    let hasScanned = false
    let hasWoken = false
    for (;;) {
      const nodes = this.context.nodes()
      await catalogue.peers.update(nodes)
      const all = catalogue.rank(request, nodes)
      const left = all.filter(({ candidate }) => !tries.hasFailed(candidate))
      const next = left.find(
        ({ candidate, objections }) => objections.length === 0 && !tries.hasRefused(candidate),
      )?.candidate
      if (next !== undefined) {
        if (left.length > 1) catalogue.peers.recount(left.map(({ candidate }) => candidate.node))
        const error = await this.attempt(next, request, reply, cancel)
        if (error === undefined) return
        if (reply.hasBegun || cancel.reason !== undefined) throw error
        // A long answer may have used up the waiting time before its machine was lost.
        if (tries.isFirstLoss(error)) waitsUntil = scheduler.now() + waitMs()
        tries.add(next, error, reply.status)
      } else if (!hasScanned) {
        // Rescan once before waiting or failing: the model may have just been downloaded.
        hasScanned = true
        await catalogue.scan()
      } else if (!request.unloads && this.wakeFor(left)) {
        hasWoken = true
        await this.pause(cancel)
        // Restart the request's timeout, because waking a machine has a separate timeout.
        waitsUntil = scheduler.now() + waitMs()
        tries.forgetRefusals()
      } else if (
        scheduler.now() < waitsUntil &&
        // Keep waiting after waking a machine, because its node may come up before its model server.
        (all.length === 0
          ? hasWoken || catalogue.loading(nodes).length > 0
          : this.awaitsRestart(request, left) ||
            left.some(isAwakeAndMayAnswer) ||
            (!request.unloads && tries.awaitsShutdown(all, scheduler.now())))
      ) {
        await this.pause(cancel)
        tries.forgetRefusals()
      } else if (left.some(({ objections }) => objections.includes('model_server_loading'))) {
        reply.dropDeclined()
        throw this.noServer(request, all)
      } else throw tries.lastError ?? this.noServer(request, all)
    }
  }

  /** Wakes one machine with the model, unless another one is loading it. @returns whether the request waits for a sleeping machine. */
  private wakeFor(left: readonly RankedModelServer[]): boolean {
    const only = (reason: Reason): readonly Candidate[] =>
      left.filter(({ objections }) => objections.join() === reason).map(({ candidate }) => candidate.node)
    const asleep = only('worker_asleep')
    if (asleep.some(({ sleep }) => sleep?.state === 'waking')) return true
    if (asleep[0] === undefined || only('model_server_loading').length > 0) return false
    this.context.wake(asleep[0].peer)
    return true
  }

  /** Whether the request waits for a machine that may be restarting. If so, the servers are polled again. */
  private awaitsRestart({ unloads }: RequestWithModel, left: readonly RankedModelServer[]): boolean {
    const { catalogue } = this.init
    if (unloads || !left.some((server) => catalogue.mayBeRestarting(server))) return false
    const now = this.context.scheduler.now()
    if (now >= this.rescansAt) {
      this.rescansAt = now + RESCAN_MS
      void catalogue.peers.scan()
    }
    return true
  }

  private async pause(cancel: RequestCancellation): Promise<void> {
    this.waiting += 1
    await cancel.race(sleep(this.context.scheduler, RETRY_MS)).finally(() => {
      this.waiting -= 1
    })
  }

  /** @throws CodedError `input.invalid` */
  private async soleModel(): Promise<string> {
    const { catalogue } = this.init
    await catalogue.peers.update(this.context.nodes())
    if (catalogue.soleModels().length !== 1) await catalogue.scan()
    const [model, ...others] = catalogue.soleModels()
    if (model !== undefined && others.length === 0) return model
    const accepts =
      'a name that `populi models` lists; it can be left out only if servers other than ollama and LM Studio offer exactly one model'
    throw invalidInput('model', '', accepts)
  }

  /** Unloads a model on all machines. @returns false if it was not loaded anywhere. @throws CodedError if a machine fails to unload it. */
  private async unloadEverywhere(
    request: RequestWithModel,
    reply: ProxyResponseWriter,
    cancel: RequestCancellation,
  ): Promise<boolean> {
    await this.init.catalogue.scan()
    const loaded = this.init.catalogue
      .rank(request)
      .map(({ candidate }) => candidate)
      .filter((place) => canUnload(place) && (place.node.self || place.node.connected))
    const errors: CodedError[] = []
    for (const place of loaded) {
      const isForClient = place === loaded.at(-1) && errors.length === 0
      const error = await this.attempt(place, request, reply, cancel, isForClient)
      if (error !== undefined) errors.push(error)
    }
    if (errors[0] !== undefined) throw errors[0]
    return loaded.length > 0
  }

  stop(): void {
    this.peers.stop()
  }

  /** @param isForClient if false, the response body is discarded and only its status is checked. @returns the error, if the attempt failed. */
  private async attempt(
    place: ModelLocation,
    request: RequestWithModel,
    reply: ProxyResponseWriter,
    cancel: RequestCancellation,
    isForClient = true,
  ): Promise<CodedError | undefined> {
    const { catalogue, own } = this.init
    const { node } = place
    const { server, name, ollamaVersion } = place.offer
    // `hasFailed` lowers the server's rank, so it is tracked apart from `error`, which also covers translation errors.
    let [error, hasFailed]: [CodedError | undefined, boolean] = [undefined, false]
    let status = 200
    const ask: ModelServerLink['ask'] = async (call, sink) => {
      const head: ModelResponseSink['head'] = (received, contentType) => {
        status = received
        // Only an overload status counts as a server failure, because servers also answer a bad request with 500 or 404.
        hasFailed = OVERLOADED.includes(received)
        sink.head(received, contentType)
      }
      const observed: ModelResponseSink = { head, data: (chunk) => sink.data(chunk) }
      try {
        await (node.self ? own : this.peers).ask(node.peer, { server, name, ...call }, observed, cancel)
      } catch (thrown) {
        hasFailed = !REFUSALS.includes(toCodedError(thrown).code) && cancel.reason === undefined
        throw thrown
      }
    }
    const toClient = isForClient
      ? this.recordingResponseId(place, request, reply.from(node.nodeId))
      : DISCARDING_SINK
    catalogue.began(place, request)
    try {
      if (ollamaVersion === undefined && isOllamaPath(request.path)) {
        await sendTranslatedRequest(request, { place, ask }, toClient, cancel)
      } else await ask(callFor(request, place), toClient)
    } catch (thrown) {
      error = toCodedError(thrown)
    }
    if (error === undefined && !(isForClient ? reply.finish() : status === 200))
      error = new CodedError('models.server_failed', { server, why: `it answered ${status}` })
    catalogue.ended(place, hasFailed)
    if (hasFailed)
      this.context.logger.warn(
        { model: name, on: node.nodeId, why: error?.message },
        'a model server has not answered',
      )
    if (error?.code !== 'models.server_failed') return error
    return CodedError.fromShape({ ...error.toShape(), message: `on ${node.nodeId}, ${error.message}` })
  }

  /** Remembers which server has given an answer to `/v1/responses`, for `previous_response_id`. */
  private recordingResponseId(
    place: ModelLocation,
    { path }: ParsedModelRequest,
    sink: ModelResponseSink,
  ): ModelResponseSink {
    if (path !== '/v1/responses') return sink
    let beginning: string | undefined = ''
    const data: ModelResponseSink['data'] = (chunk) => {
      if (beginning !== undefined) {
        beginning += chunk.toString('latin1', 0, ID_WITHIN_BYTES)
        const id = /"id": ?"([^"]{1,256})"/.exec(beginning)?.[1]
        if (id !== undefined) this.init.catalogue.answered(place, id)
        if (id !== undefined || beginning.length >= ID_WITHIN_BYTES) beginning = undefined
      }
      return sink.data(chunk)
    }
    return { head: sink.head, data }
  }

  private noServer(request: RequestWithModel, all: readonly RankedModelServer[]): CodedError {
    const { model } = request
    const loading = this.init.catalogue.loading(this.context.nodes())
    if (all.length === 0 && loading.length > 0)
      return new CodedError('models.unavailable', { model, why: loading.join('; ') })
    if (all.length === 0)
      return unknownModelError(
        model,
        this.init.catalogue.listed(),
        this.init.catalogue.peers.listMissingPaths(this.context.nodes()),
      )
    const why = all
      .map((verdict) => `${verdict.candidate.node.nodeId}: ${formatServerObjections(verdict)}`)
      .join('; ')
    return new CodedError('models.unavailable', { model, why })
  }
}

/** The failed and refused attempts of one request. */
class Tries {
  lastError: CodedError | undefined
  private readonly failed = new Set<string>()
  /** The servers that refused this request temporarily. They are tried again after a pause. */
  private readonly refused = new Set<string>()
  private readonly excused = new Set<string>()
  private hasLost = false
  private stoppedAt: number | undefined

  /** Whether a server on another machine has just been found stopped. It then gets one more try, in case its machine restarts. */
  awaitsShutdown(all: readonly RankedModelServer[], now: number): boolean {
    const stopped = all.filter(
      ({ candidate, objections }) => !candidate.node.self && objections.includes('model_server_down'),
    )
    if (stopped.length === 0) return false
    if (this.stoppedAt === undefined) for (const { candidate } of stopped) this.failed.delete(candidate.key)
    this.stoppedAt ??= now
    return now < this.stoppedAt + SHUTDOWN_MS
  }

  isFirstLoss({ code }: CodedError): boolean {
    return !this.hasLost && LOSSES.includes(code)
  }

  add({ key }: ModelLocation, error: CodedError, status: number | undefined): void {
    this.lastError = error
    const isLost = LOSSES.includes(error.code)
    this.hasLost ||= isLost
    // 503 gets one retry, because it may mean that a model is loading.
    const isExcused = status === 503 && !this.excused.has(key)
    if (isExcused) this.excused.add(key)
    const tried = error.code === 'models.refused' || isLost || isExcused ? this.refused : this.failed
    tried.add(key)
  }

  hasFailed({ key }: ModelLocation): boolean {
    return this.failed.has(key)
  }

  hasRefused({ key }: ModelLocation): boolean {
    return this.refused.has(key)
  }

  forgetRefusals(): void {
    this.refused.clear()
  }
}

const isAwakeAndMayAnswer = (verdict: RankedModelServer): boolean =>
  verdict.candidate.node.sleep === undefined && canAnswerSoon(verdict)

const canUnload = (place: ModelLocation): boolean =>
  place.offer.running !== undefined || (isStartedByNode(place) && isLoadedOrStarting(place))

function callFor(request: RequestWithModel, { offer: { name, ollamaVersion } }: ModelLocation): ModelCall {
  const { path, boundary } = request
  // ollama normalizes names as the mesh does, so a large body need not be rewritten.
  const isSameName =
    ollamaVersion !== undefined && normalizeModelName(name) === normalizeModelName(request.model)
  const body = isSameName ? request.body : replaceModelInBody(request, name)
  return boundary === undefined ? { path, body } : { path, body, boundary }
}
