/** The source's side of copies. An admin makes an offer, which lets one node read the files of one model and nothing else. */

import {
  CodedError,
  checkLimit,
  LIMITS,
  type NodeId,
  type PeerId,
  parsePeerId,
} from '../../../../base/index.ts'
import {
  ACCESS_CHECK_MS,
  findAdminOrderAccessError,
  findOutboundAccessError,
  KEEP_CONNECTED_MS,
  type StopTimer,
} from '../../../../node/index.ts'
import type { ServedTreeAccess } from '../../../files/process/index.ts'
import type { CopyContext } from './context.ts'
import { explainUncopyableModel } from './file-models.ts'
import {
  GET_MODEL_DEFINITION,
  OFFER_MODEL,
  type OllamaModelDefinition,
  RENEW_MODEL_OFFER,
  SERVE_BLOB,
} from './messages.ts'
import { Ollama } from './ollama.ts'
import { readModelDefinition } from './ollama-store.ts'

interface Offer {
  by: PeerId
  recipe: OllamaModelDefinition
  expiresAt: number
  readonly to: PeerId
  /** The ids under which the files process serves its blobs. */
  readonly served: Set<string>
  readonly stopChecks: StopTimer
  readonly letSleep: () => void
}

export class ModelCopySender {
  private readonly context: CopyContext
  private readonly offers = new Map<string, Offer>()

  constructor(context: CopyContext) {
    this.context = context
    const { rpc } = context
    rpc.handle(OFFER_MODEL, async ({ model, to }, by) => ({
      model: await this.offer(model, parsePeerId(to), by),
    }))
    rpc.handle(GET_MODEL_DEFINITION, ({ model }, to) => this.renew(to, model).recipe)
    rpc.handle(SERVE_BLOB, ({ model, digest }, to) => this.serve(to, model, digest))
    rpc.handle(RENEW_MODEL_OFFER, ({ model, isOver }, to) => {
      if (isOver) this.withdraw(keyOf(to, model))
      else this.renew(to, model)
      return {}
    })
  }

  stop(): void {
    for (const key of [...this.offers.keys()]) this.withdraw(key)
  }

  private async offer(typed: string, to: PeerId, by: PeerId): Promise<string> {
    const { context } = this
    const refusal = this.refusal({ by, to }, false)
    if (refusal !== undefined) throw refusal
    const config = context.readConfig()
    for (const ollama of await Ollama.find(config)) {
      const model = ollama.nameOf(typed)
      if (model === undefined) continue
      this.keep(keyOf(to, model), { by, to, recipe: await readModelDefinition(ollama, model, context.self) })
      return model
    }
    const other = await explainUncopyableModel(config, typed, {
      source: context.self,
      target: context.nameOf(to),
    })
    throw other ?? new CodedError('models.not_there', { node: context.self, model: typed })
  }

  private keep(key: string, made: Pick<Offer, 'by' | 'to' | 'recipe'>): void {
    const { scheduler, awakeDuring } = this.context
    const expiresAt = scheduler.now() + LIMITS.copyUnaskedMsMax
    const known = this.offers.get(key)
    if (known !== undefined)
      return void Object.assign(known, made, { expiresAt: Math.max(expiresAt, known.expiresAt) })
    checkLimit(
      'the number of models that one machine sends at a time',
      this.offers.size + 1,
      LIMITS.modelCopiesMax,
    )
    const ended = Promise.withResolvers<void>()
    void awakeDuring(ended.promise)
    const stopChecks = scheduler.every(ACCESS_CHECK_MS, () => this.check(key))
    this.offers.set(key, { ...made, expiresAt, served: new Set(), stopChecks, letSleep: ended.resolve })
  }

  /** Extends an offer's expiry after rechecking access. @throws CodedError `models.not_offered`, or the access error. */
  private renew(to: PeerId, model: string): Offer {
    const offer = this.offers.get(keyOf(to, model))
    if (offer === undefined) throw new CodedError('models.not_offered', { node: this.context.self, model })
    const refusal = this.refusal(offer, true)
    if (refusal !== undefined) throw refusal
    offer.expiresAt = this.context.scheduler.now() + LIMITS.copySilenceMsMax
    return offer
  }

  private async serve(to: PeerId, model: string, digest: string): Promise<ServedTreeAccess> {
    const { files, events, nameOf, self } = this.context
    const offer = this.renew(to, model)
    const blob = offer.recipe.blobs.find((one) => one.digest === digest)
    if (blob === undefined) throw new CodedError('models.changed', { source: self, model })
    const key = keyOf(to, model)
    const served = await files().client.serve({ kind: 'path', path: blob.path, reader: key })
    if (offer.served.size === 0)
      events.record({
        kind: 'link',
        type: 'link:files_read',
        node: nameOf(to) as NodeId,
        detail: { name: model },
      })
    offer.served.add(served.id)
    if (this.offers.get(key) !== offer) this.stopServing(offer)
    return served
  }

  private check(key: string): void {
    const { scheduler, transport } = this.context
    const offer = this.offers.get(key)
    if (offer === undefined || scheduler.now() > offer.expiresAt) this.withdraw(key)
    // The offer is kept, so that the target's next request returns why its transfer ended.
    else if (this.refusal(offer, true) !== undefined) this.stopServing(offer)
    else transport.want(offer.to, KEEP_CONNECTED_MS)
  }

  /** Returns why sending the model is not allowed, if so. The local user may send one even if model sharing is off. */
  private refusal({ by, to }: Pick<Offer, 'by' | 'to'>, isOpen: boolean): CodedError | undefined {
    const { context } = this
    const { self: owner } = context.transport
    if (by === owner) return findOutboundAccessError(context, 'files', to, isOpen)
    if (!context.isSharing()) return new CodedError('models.not_shared', { node: context.self })
    if (!context.remote.remoteExecute) return new CodedError('switch.remote_off', { node: context.self })
    return (
      findAdminOrderAccessError(context, 'files', { user: by, owner }, isOpen) ??
      findAdminOrderAccessError(context, 'files', { user: to, owner }, isOpen)
    )
  }

  private withdraw(key: string): void {
    const offer = this.offers.get(key)
    if (offer === undefined) return
    this.offers.delete(key)
    offer.stopChecks()
    offer.letSleep()
    this.stopServing(offer)
  }

  private stopServing({ served }: Offer): void {
    // Errors are ignored, because a files process that has exited serves nothing anyway.
    for (const id of served)
      this.context
        .files()
        .client.stopServing(id)
        .catch(() => undefined)
    served.clear()
  }
}

const keyOf = (to: PeerId, model: string): string => `${to} ${model}`
