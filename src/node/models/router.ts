/** Takes a request from server to server until one of them answers. */
import { CodedError, toCodedError } from '../../base/index.ts'
import {
  bodyFor,
  type Cancel,
  type ListedModel,
  type ModelService,
  modelKey,
  needsOllama,
  type Question,
  type Reply,
  unknownModel,
} from '../../models/index.ts'
import { mayAnswer } from '../../placement/index.ts'
import { type Catalogue, type Place, type Verdict, whyNot } from './catalogue.ts'
import { type ModelsContext, pause } from './context.ts'
import type { OwnModels } from './own-models.ts'
import { PeerCalls } from './peer-calls.ts'

/** How often a waiting request looks for a server. This sends nothing while no offer changes. */
const RETRY_MS = 100

interface RouterInit {
  readonly own: OwnModels
  readonly catalogue: Catalogue
  readonly waitMs: number
}

export class Router implements ModelService {
  /** Requests that wait for a server. */
  waiting = 0
  private readonly context: ModelsContext
  private readonly init: RouterInit
  private readonly peers: PeerCalls

  constructor(context: ModelsContext, init: RouterInit) {
    this.context = context
    this.init = init
    this.peers = new PeerCalls(context)
  }

  async list(): Promise<readonly ListedModel[]> {
    await this.init.catalogue.look()
    return this.init.catalogue.listed()
  }

  async answer(question: Question, reply: Reply, cancel: Cancel): Promise<void> {
    const { catalogue, waitMs } = this.init
    const { scheduler } = this.context
    const waitsUntil = scheduler.now() + waitMs
    const failed = new Set<string>()
    /** A server that has refused is asked again after a pause. */
    const refused = new Set<string>()
    let [lastError, hasLooked]: [CodedError | undefined, boolean] = [undefined, false]
    let losses = 0
    for (;;) {
      const nodes = this.context.nodes()
      await catalogue.peers.update(nodes)
      const all = catalogue.rank(question, nodes)
      const left = all.filter(
        ({ candidate }) => understands(candidate, question) && !failed.has(candidate.key),
      )
      const next = left.find(
        ({ candidate, objections }) => objections.length === 0 && !refused.has(candidate.key),
      )?.candidate
      if (next !== undefined) {
        if (left.length > 1) catalogue.peers.recount(left.map(({ candidate }) => candidate.node))
        lastError = await this.attempt(next, question, reply, cancel)
        if (lastError === undefined) return
        if (reply.hasBegun || cancel.reason !== undefined) throw lastError
        // A connection that was lost once may have been replaced already, as after a sleep of this machine.
        const isFirstLoss = lastError.code === 'models.machine_lost' && losses++ === 0
        const tried = lastError.code === 'models.refused' || isFirstLoss ? refused : failed
        tried.add(next.key)
      } else if (!hasLooked) {
        // The model may have been downloaded a moment ago.
        hasLooked = true
        await catalogue.look()
      } else if (left.some(mayAnswer) && scheduler.now() < waitsUntil) {
        this.waiting += 1
        await cancel.race(pause(scheduler, RETRY_MS)).finally(() => {
          this.waiting -= 1
        })
        refused.clear()
      } else throw lastError ?? this.noServer(question, all)
    }
  }

  stop(): void {
    this.peers.stop()
  }

  /** @returns why the server has not answered. */
  private async attempt(
    place: Place,
    question: Question,
    reply: Reply,
    cancel: Cancel,
  ): Promise<CodedError | undefined> {
    const { catalogue, own } = this.init
    const {
      node,
      offer: { server, name, ollamaVersion },
    } = place
    // ollama reads names as the mesh does, so a long body need not be written again for it.
    const isSameName = ollamaVersion !== undefined && modelKey(name) === modelKey(question.model)
    const call = {
      server,
      name,
      path: question.path,
      body: isSameName ? question.body : bodyFor(question, name),
    }
    let error: CodedError | undefined
    catalogue.began(place, question)
    try {
      await (node.self ? own : this.peers).ask(node.peer, call, reply.from(node.nodeId), cancel)
      if (!reply.finish())
        error = new CodedError('models.server_failed', { server, why: 'it answered with an error' })
    } catch (thrown) {
      error = toCodedError(thrown)
    }
    const hasFailed = error !== undefined && error.code !== 'models.refused' && cancel.reason === undefined
    catalogue.ended(place, hasFailed)
    if (hasFailed)
      this.context.logger.warn(
        { model: name, on: node.nodeId, why: error?.message },
        'a model server has not answered',
      )
    if (error?.code !== 'models.server_failed') return error
    return CodedError.fromShape({ ...error.toShape(), message: `on ${node.nodeId}, ${error.message}` })
  }

  private noServer(question: Question, all: readonly Verdict[]): CodedError {
    const { model, path } = question
    if (all.length === 0) return unknownModel(model, this.init.catalogue.listed())
    const fitting = all.filter(({ candidate }) => understands(candidate, question))
    if (fitting.length === 0) return new CodedError('models.needs_ollama', { model, path })
    const why = fitting.map((verdict) => `${verdict.candidate.node.nodeId}: ${whyNot(verdict)}`).join('; ')
    return new CodedError('models.unavailable', { model, why })
  }
}

const understands = ({ offer }: Place, { path }: Question): boolean =>
  !needsOllama(path) || offer.ollamaVersion !== undefined
