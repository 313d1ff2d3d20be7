import { CodedError } from '../../../base/index.ts'
import type { StopTimer } from '../../../node/index.ts'
import { canAnswerSoon } from '../../../placement/index.ts'
import { ModelProxy, unknownModelError } from '../http/index.ts'
import type { PullHandler } from '../http/pull.ts'
import type { ModelsConfig } from '../settings.ts'
import type { ModelsView, ModelView } from '../spec.ts'
import { formatServerObjections, MeshModelCatalogue, type RankedModelServer } from './catalogue.ts'
import type { ModelsContext } from './context.ts'
import { LocalModelServers } from './own-models.ts'
import { PeerModelRequestHandler } from './peer-request-handler.ts'
import { Router } from './router.ts'

/** How often the model lists of wakeable machines are checked. Only a changed list causes network traffic. */
const WAKEABLE_POLL_MS = 5000

export class ModelProxyRuntime {
  config: ModelsConfig
  readonly own: LocalModelServers
  readonly served: PeerModelRequestHandler
  readonly proxy: ModelProxy
  private token: string | undefined
  private readonly catalogue: MeshModelCatalogue
  private readonly router: Router
  private readonly stopPolling: StopTimer

  constructor(context: ModelsContext, config: ModelsConfig, pull: PullHandler | undefined) {
    this.config = config
    this.own = new LocalModelServers(context)
    this.served = new PeerModelRequestHandler(context, this.own)
    this.catalogue = new MeshModelCatalogue(context, this.own)
    this.router = new Router(context, {
      own: this.own,
      catalogue: this.catalogue,
      waitMs: () => this.config.waitMs,
    })
    this.proxy = new ModelProxy(this.router, context.mayBeGuest, pull)
    this.stopPolling = context.scheduler.every(WAKEABLE_POLL_MS, () => {
      if (this.config.enabled) this.catalogue.peers.updateWakeable()
    })
  }

  /** An error message for each proxy address that could not be bound. The node keeps running without those. */
  get failures(): readonly string[] {
    return this.proxy.listeners.failures.map(({ message, hint }) => `${message}; ${hint}`)
  }

  /** Applies new settings. Open requests end only if the proxy or sharing that they use is switched off. Calls must not overlap. */
  async follow(config: ModelsConfig, token: string | undefined): Promise<void> {
    this.config = config
    this.token = token
    if (!config.share) this.served.refuse()
    if (!config.enabled) this.proxy.close(new CodedError('models.off'))
    this.own.follow(config)
    this.catalogue.follow(config)
    await this.listen()
    void this.own.scan()
  }

  /** Opens the addresses that are not open yet. */
  listen(): Promise<void> {
    const { enabled, listen, origins } = this.config
    return this.proxy.follow(enabled ? listen : [], { origins, token: this.token })
  }

  stop(reason: CodedError): void {
    this.stopPolling()
    this.proxy.close(reason)
    this.router.stop()
    this.served.stop()
    this.own.stop()
  }

  /** @throws CodedError `models.unknown` */
  async view(model: string | undefined): Promise<ModelsView> {
    const { catalogue } = this
    const { enabled, share } = this.config
    await catalogue.scan()
    const verdicts = catalogue
      .rank(model === undefined ? {} : { model })
      .filter(({ candidate }) => model !== undefined || candidate.offer.isUnlisted !== true)
    const models = verdicts.map((verdict) => viewOf(verdict, catalogue.mayBeRestarting(verdict)))
    if (model === undefined) models.sort((one, other) => one.name.localeCompare(other.name, 'en'))
    else if (models.length === 0) throw unknownModelError(model, catalogue.listed())
    const warnings = [
      ...this.failures,
      ...this.own.warnings(),
      ...catalogue.peers.warnings(),
      ...catalogue.variantWarnings(verdicts),
    ]
    return {
      enabled,
      share,
      urls: this.proxy.listeners.urls,
      models,
      waiting: this.router.waiting,
      warnings,
    }
  }
}

function viewOf(verdict: RankedModelServer, mayBeRestarting: boolean): ModelView {
  const { node, offer, fitsGpu, openRequests, hasFailed } = verdict.candidate
  const { name, kind, state, detail, sizeBytes } = offer
  return {
    name,
    node: node.nodeId,
    server: kind,
    state,
    sizeBytes,
    fitsGpu,
    openRequests,
    hasFailed,
    ...(detail !== undefined && { detail }),
    reasons: verdict.objections,
    why: formatServerObjections(verdict),
    mayWait: mayBeRestarting || (verdict.objections.length > 0 && canAnswerSoon(verdict)),
  }
}
