/** Everything that runs while models are switched on, for one state of the settings. */
import { decode, encode, type PeerId, toCodedError } from '../../base/index.ts'
import { ModelAddress, unknownModel } from '../../models/index.ts'
import { mayAnswer } from '../../placement/index.ts'
import type { ModelsConfig } from '../config/index.ts'
import type { ModelsView, ModelView } from '../control/views/models-view.ts'
import { Catalogue, type Verdict, whyNot } from './catalogue.ts'
import type { ModelsContext } from './context.ts'
import { clearRequest, listRequest } from './messages.ts'
import { OwnModels } from './own-models.ts'
import { Router } from './router.ts'
import { ServedCalls } from './served-calls.ts'

export class RunningModels {
  readonly config: ModelsConfig
  readonly own: OwnModels
  readonly served: ServedCalls
  readonly address: ModelAddress
  /** Addresses that could not be opened. The node goes on without them. */
  readonly failures: string[] = []
  private readonly catalogue: Catalogue
  private readonly router: Router

  constructor(context: ModelsContext, config: ModelsConfig, token: string | undefined) {
    this.config = config
    this.own = new OwnModels(context, config)
    this.served = new ServedCalls(context, this.own)
    this.catalogue = new Catalogue(context, this.own, config)
    this.router = new Router(context, { own: this.own, catalogue: this.catalogue, waitMs: config.waitMs })
    this.address = new ModelAddress(this.router, { origins: config.origins, token })
  }

  async start(): Promise<void> {
    for (const address of this.config.enabled ? this.config.listen : [])
      await this.address.listen(address).catch((thrown) => {
        const { message, hint } = toCodedError(thrown)
        this.failures.push(`${message}; ${hint}`)
      })
    void this.own.look()
  }

  stop(): void {
    this.address.close()
    this.router.stop()
    this.served.stop()
    this.own.stop()
  }

  /** Answers `models.list`. */
  async listFor(peer: PeerId, request: Uint8Array): Promise<Uint8Array> {
    if (decode(listRequest, request, 'request for models').looks) await this.own.look()
    return encode({ offers: this.own.offers(peer) })
  }

  /** Answers `models.clear`. */
  clear(request: Uint8Array): void {
    this.own.sharing.clear(decode(clearRequest, request, 'request for GPUs').uuids)
  }

  /** @throws CodedError `models.unknown` */
  async view(model: string | undefined): Promise<ModelsView> {
    const {
      catalogue,
      config: { enabled, share },
    } = this
    await catalogue.look()
    const models = catalogue.rank(model === undefined ? {} : { model }).map(viewOf)
    if (model === undefined) models.sort((one, other) => one.name.localeCompare(other.name, 'en'))
    else if (models.length === 0) throw unknownModel(model, catalogue.listed())
    const warnings = [...this.failures, ...this.own.warnings(), ...catalogue.peers.warnings()]
    return { enabled, share, urls: this.address.urls, models, waiting: this.router.waiting, warnings }
  }
}

function viewOf(verdict: Verdict): ModelView {
  const { node, offer, fitsGpu, openRequests, hasFailed } = verdict.candidate
  const { name, kind, state, sizeBytes } = offer
  return {
    ...{ name, node: node.nodeId, server: kind, state, sizeBytes, fitsGpu, openRequests, hasFailed },
    reasons: verdict.objections,
    why: whyNot(verdict),
    mayWait: verdict.objections.length > 0 && mayAnswer(verdict),
  }
}
