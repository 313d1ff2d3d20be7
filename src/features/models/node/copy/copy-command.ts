/** Coordinates `populi models copy` on the node where the user ran it, which may be the source, the target or neither. */

import { randomUUID } from 'node:crypto'
import {
  CodedError,
  invalidInput,
  LIMITS,
  type NodeId,
  type PeerId,
  parsePeerId,
  toCodedError,
} from '../../../../base/index.ts'
import { findMatchingName } from '../../../../base/values/index.ts'
import {
  createNoSuchNodeError,
  findOutboundAccessError,
  KEEP_CONNECTED_MS,
  sleep,
} from '../../../../node/index.ts'
import { normalizeModelName, unknownModelError } from '../../http/index.ts'
import type { CopyModelNotice, CopyModelRequest, ModelCopiesRequest, ModelCopiesView } from '../../spec.ts'
import { LIST_MODELS } from '../messages.ts'
import type { CopyContext } from './context.ts'
import { explainUncopyableModel } from './file-models.ts'
import {
  END_RECEIVE,
  LIST_COPIES,
  type ModelCopyStatus,
  OFFER_MODEL,
  RECEIVE_MODEL,
  type ReceiveRequest,
} from './messages.ts'
import { Ollama } from './ollama.ts'

const TIMEOUT_MS = 10_000
/** Long, because the source must first query its ollama, whose disk may be busy. */
const OFFER_TIMEOUT_MS = 90_000
const RETRY_MS = 1000

type Report = (notice: CopyModelNotice) => Promise<void>

interface Ends {
  readonly source: PeerId
  readonly target: PeerId
}

interface Holder {
  readonly peer: PeerId
  readonly name: string
  readonly isOllama: boolean
  readonly weights: string | undefined
}

/** Splits `MODEL@NODE`. Any other text after an `@` is a part of the name. */
export function splitModelAndNode(
  { names }: Pick<CopyContext, 'names'>,
  typed: string,
): { readonly model: string; readonly node: NodeId | undefined } {
  const at = typed.lastIndexOf('@')
  const node = at < 1 ? undefined : findMatchingName(typed.slice(at + 1), names())
  return { model: node === undefined ? typed : typed.slice(0, at), node }
}

export class CopyCommand {
  private readonly context: CopyContext

  constructor(context: CopyContext) {
    this.context = context
  }

  /** Answers the control call `copyModel`. */
  async run(
    { model: typed, to, replaces }: CopyModelRequest,
    report: Report,
    signal: AbortSignal,
  ): Promise<void> {
    const { rpc, nameOf, contacted } = this.context
    await contacted()
    const target = this.reach(to)
    const { model: wanted, node } = splitModelAndNode(this.context, typed)
    const source = node === undefined ? await this.chooseSource(wanted, target) : this.reach(node)
    const names = { from: nameOf(source) as NodeId, to: nameOf(target) as NodeId }
    if (source === target) {
      if (node !== undefined) throw invalidInput('node', to, 'another machine than the source')
      return report({ type: 'copied', model: wanted, ...names, bytes: 0, isUnchanged: true, differs: [] })
    }
    const { model } = await rpc.request(source, OFFER_MODEL, { model: wanted, to: target }, OFFER_TIMEOUT_MS)
    const request = { id: randomUUID(), model, from: source, replaces, hasBegun: false }
    try {
      const copied = await this.follow({ source, target }, request, report, signal)
      if (copied !== undefined) await report({ type: 'copied', model, ...names, ...copied })
    } finally {
      rpc.request(target, END_RECEIVE, { id: request.id }, TIMEOUT_MS).catch(() => undefined)
    }
  }

  /** Answers the control call `modelCopies`. It asks the targets, because a copy can outlive the node of its command. */
  async listOrCancel({ cancel }: ModelCopiesRequest): Promise<ModelCopiesView> {
    await this.context.contacted()
    if (cancel !== undefined) {
      const { model } = splitModelAndNode(this.context, cancel.model)
      const copies = await this.copiesTo(this.reach(cancel.to), model)
      if (copies.length === 0) throw new CodedError('models.no_copy', { model, node: cancel.to })
      return { copies, warnings: [] }
    }
    const warnings: string[] = []
    const lists = this.context
      .nodes()
      .filter(({ self, status }) => self || status === 'alive' || status === 'suspect')
      .map(({ peer, nodeId }) =>
        this.copiesTo(peer).catch((thrown: unknown) => {
          warnings.push(`copies to ${nodeId} are not listed: ${toCodedError(thrown).message}`)
          return []
        }),
      )
    return { copies: (await Promise.all(lists)).flat(), warnings }
  }

  private async copiesTo(target: PeerId, cancel?: string): Promise<ModelCopiesView['copies']> {
    const { rpc, nameOf } = this.context
    const to = nameOf(target) as NodeId
    const { copies } = await rpc.request(
      target,
      LIST_COPIES,
      cancel === undefined ? {} : { cancel },
      TIMEOUT_MS,
    )
    return copies.map((copy) => ({ ...copy, from: nameOf(parsePeerId(copy.from)), to }))
  }

  /** Resolves a node name, and checks that the node can take part in a copy. @throws CodedError `task.no_such_node`, or why it cannot. */
  private reach(typed: string): PeerId {
    const { names, peerOf } = this.context
    const peer = peerOf(findMatchingName(typed, names()) ?? typed)
    if (peer === undefined) throw createNoSuchNodeError(typed, names())
    const refusal = this.refusal(peer)
    if (refusal !== undefined) throw refusal
    return peer
  }

  /** Why a machine can be neither source nor target. */
  private refusal(peer: PeerId): CodedError | undefined {
    const { transport } = this.context
    if (peer === transport.self) return undefined
    const refusal = findOutboundAccessError(this.context, 'files', peer, false)
    if (refusal !== undefined) return refusal
    return transport.canReach(peer) ? undefined : this.context.rpc.buildUnreachableError(peer)
  }

  /** Picks the machine to copy from. @returns the target itself if only it has the model. @throws CodedError `models.unknown`, `models.ambiguous` */
  private async chooseSource(model: string, target: PeerId): Promise<PeerId> {
    const { nameOf, transport, readConfig, self } = this.context
    const all = await this.holders(model)
    const named = all.filter(({ name }) => normalizeModelName(name) === normalizeModelName(model))
    const others = named.filter(({ peer }) => peer !== target)
    const usable = others.filter(({ peer, isOllama }) => isOllama && this.refusal(peer) === undefined)
    const [first = others[0], ...rest] = usable
    if (first === undefined) {
      if (named.length > 0) return target
      const file = await explainUncopyableModel(readConfig(), model, { source: self, target: nameOf(target) })
      if (file !== undefined) return transport.self
      throw unknownModelError(
        model,
        all.map(({ name, peer }) => ({ name, node: nameOf(peer) })),
      )
    }
    const other = rest.find(({ weights }) => weights !== undefined && weights !== (first.weights ?? weights))
    if (other === undefined) return this.reach(nameOf(first.peer))
    const [one, two] = [nameOf(first.peer), nameOf(other.peer)]
    throw new CodedError('models.ambiguous', { model: first.name, one, other: two, target: nameOf(target) })
  }

  /** The models of this machine's ollama, followed by the models that other machines share. Rented machines are skipped, because the user must name them. */
  private async holders(model: string): Promise<readonly Holder[]> {
    const { context } = this
    const { rpc, transport, versionAt } = context
    const own = async (): Promise<readonly Holder[]> => {
      const found = await Ollama.find(context.readConfig())
      const holder = found.find((ollama) => ollama.nameOf(model) !== undefined)
      const weights = await holder?.weightsOf(model)
      return found.flatMap(({ names }) =>
        names.map((name) => ({ peer: transport.self, name, isOllama: true, weights })),
      )
    }
    const shared = async (peer: PeerId): Promise<readonly Holder[]> => {
      const listed = await rpc.request(peer, LIST_MODELS, { looks: true }, TIMEOUT_MS).catch(() => undefined)
      return (listed?.offers ?? []).map(({ name, kind, weights }) => ({
        peer,
        name,
        isOllama: kind === 'ollama',
        weights,
      }))
    }
    const sharing = context
      .nodes()
      .filter(({ self, status, surface }) => !self && status === 'alive' && surface !== 'cloud')
      // Query every connected machine: one that has just started sharing may not advertise that in its record yet.
      .filter(({ peer, connected }) => connected || versionAt(peer) !== undefined)
      .sort((one, other) => one.nodeId.localeCompare(other.nodeId, 'en'))
    return (await Promise.all([own(), ...sharing.map(({ peer }) => shared(peer))])).flat()
  }

  /** Polls the target. If the target was restarted, the poll starts the copy again. @returns `undefined` after Ctrl-C. */
  private async follow(
    { source, target }: Ends,
    request: ReceiveRequest,
    report: Report,
    signal: AbortSignal,
  ): Promise<ModelCopyStatus['copied']> {
    const { rpc, scheduler, nameOf } = this.context
    let heardAt: number | undefined
    let awaited: PeerId | undefined
    let isOffering = false
    while (!signal.aborted) {
      const answer = await this.poll(target, { ...request, hasBegun: heardAt !== undefined }, heardAt)
      if (answer?.error !== undefined) throw CodedError.fromShape(answer.error)
      const missing = answer === undefined ? target : answer.isWaiting ? source : undefined
      if (missing !== undefined && awaited === undefined)
        await report({ type: 'waiting', node: nameOf(missing) as NodeId })
      awaited = missing
      if (answer === undefined) continue
      heardAt = scheduler.now()
      if (!answer.isWaiting && answer.blobs.length > 0)
        await report({ type: 'progress', blobs: answer.blobs })
      if (answer.copied !== undefined) return answer.copied
      if (!answer.isWaiting || isOffering) continue
      // Request the offer again, because a restarted source has forgotten it.
      isOffering = true
      void rpc
        .request(source, OFFER_MODEL, { model: request.model, to: target }, OFFER_TIMEOUT_MS)
        .catch(() => undefined)
        .then(async () => {
          await sleep(scheduler, RETRY_MS)
          isOffering = false
        })
    }
    return undefined
  }

  /** @returns `undefined` if the target is unreachable but may be back soon. @param heardAt when the target last answered. */
  private async poll(
    target: PeerId,
    request: ReceiveRequest,
    heardAt: number | undefined,
  ): Promise<ModelCopyStatus | undefined> {
    const { rpc, scheduler, transport, files } = this.context
    if (target !== transport.self) transport.want(target, KEEP_CONNECTED_MS)
    try {
      const answer = await rpc.request(target, RECEIVE_MODEL, request, TIMEOUT_MS)
      if (answer.error?.code !== 'node.stopping' || target === transport.self) return answer
    } catch (thrown) {
      const error = toCodedError(thrown)
      const isOver = heardAt === undefined || scheduler.now() - heardAt > LIMITS.copySilenceMsMax
      if (isOver || !files().isLostLink(error)) throw error
    }
    await sleep(scheduler, RETRY_MS)
    return undefined
  }
}
