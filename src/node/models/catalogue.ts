/** Finds the servers of the mesh for the name of a model, and lets placement put them in order. */
import { LIMITS, REASONS, type Reason } from '../../base/index.ts'
import { type ListedModel, modelKey, type Question, runsModel } from '../../models/index.ts'
import {
  type Candidate,
  type ModelCandidate,
  type ModelVerdict,
  mayAnswer,
  rankModels,
} from '../../placement/index.ts'
import type { ModelsConfig } from '../config/index.ts'
import { knownReason } from '../submitter/candidates.ts'
import { policyOf } from '../submitter/placing.ts'
import type { ModelsContext } from './context.ts'
import type { Offer } from './messages.ts'
import type { OwnModels } from './own-models.ts'
import { PeerOffers } from './peer-offers.ts'

export interface Place extends ModelCandidate {
  /** Names the model, its server and its machine. */
  readonly key: string
  readonly node: Candidate
  readonly offer: Offer
}
export type Verdict = ModelVerdict<Place>

/** For this long after a failure, a server is asked last. */
const FAILED_MS = 30_000

export class Catalogue {
  readonly peers: PeerOffers
  private readonly context: ModelsContext
  private readonly own: OwnModels
  private readonly aliasNames: readonly string[]
  private readonly aliases: ReadonlyMap<string, readonly string[]>
  private readonly open = new Map<string, number>()
  private readonly failedUntil = new Map<string, number>()
  private readonly conversations = new Map<number | undefined, string>()

  constructor(context: ModelsContext, own: OwnModels, { aliases }: ModelsConfig) {
    this.context = context
    this.own = own
    this.peers = new PeerOffers(context)
    this.aliasNames = Object.keys(aliases)
    this.aliases = new Map(Object.entries(aliases).map(([name, models]) => [modelKey(name), models]))
  }

  /** Asks every server that can be reached. */
  async look(): Promise<void> {
    await Promise.all([this.own.look(), this.peers.look()])
  }

  /** The servers for a request, the best one first. Without a model: all models of all servers. */
  rank(asked: Partial<Question>, nodes = this.context.nodes()): readonly Verdict[] {
    const { key, on } =
      asked.model === undefined ? { key: undefined, on: undefined } : wishOf(asked.model, nodes)
    const wishes = this.aliases.get(key ?? '')?.map((name) => wishOf(name, nodes)) ?? [{ key, on }]
    const places = wishes.flatMap((wish, preference) => {
      const named = on ?? wish.on
      const isWanted = (name: string): boolean => wish.key === undefined || modelKey(name) === wish.key
      return nodes
        .filter(({ nodeId }) => named === undefined || nodeId === named)
        .flatMap((node) => {
          const offers = node.self ? this.own.offers(node.peer, isWanted) : this.peers.of(node, isWanted)
          return offers.map((offer) =>
            this.placeOf(node, offer, asked, { preference, isNamed: named !== undefined }),
          )
        })
    })
    return rankModels(places, policyOf(this.context.config))
  }

  /** The names for which a request can expect an answer. Those of rented machines end in `@machine`. */
  listed(): readonly ListedModel[] {
    const all = this.rank({})
    const rented = all.flatMap(({ candidate: { node, offer } }) =>
      node.surface === 'cloud' ? [`${offer.name}@${node.nodeId}`] : [],
    )
    const listed = (verdicts: readonly Verdict[], name?: string): readonly ListedModel[] =>
      verdicts
        .filter(mayAnswer)
        .map(({ candidate: { node, offer } }) => ({ ...offer, name: name ?? offer.name, node: node.nodeId }))
    const named = [...this.aliasNames, ...rented].flatMap((model) => listed(this.rank({ model }), model))
    return [...named, ...listed(all)].sort((one, other) => one.name.localeCompare(other.name, 'en'))
  }

  began({ key }: Place, { conversation }: Question): void {
    this.open.set(key, (this.open.get(key) ?? 0) + 1)
    if (conversation !== undefined) remember(this.conversations, conversation, key)
  }

  ended({ key }: Place, hasFailed: boolean): void {
    const left = (this.open.get(key) ?? 1) - 1
    if (left === 0) this.open.delete(key)
    else this.open.set(key, left)
    if (hasFailed) remember(this.failedUntil, key, this.context.scheduler.now() + FAILED_MS)
    else this.failedUntil.delete(key)
  }

  private placeOf(
    node: Candidate,
    offer: Offer,
    { path, conversation }: Partial<Question>,
    { preference, isNamed }: Pick<Place, 'preference' | 'isNamed'>,
  ): Place {
    const key = `${node.nodeId} ${offer.server} ${offer.name}`
    const { fitsGpu, isLastResort, loadMs, othersRequests } = offer
    const objection = path === undefined || runsModel(path) ? offer.objection : undefined
    return {
      key,
      node,
      offer,
      preference,
      isNamed,
      fitsGpu,
      isLastResort,
      loadMs,
      objection: objection && (knownReason(objection.reason) ?? 'worker_refuses_remote'),
      openRequests: othersRequests + (this.open.get(key) ?? 0),
      hasFailed: this.context.scheduler.now() < (this.failedUntil.get(key) ?? 0),
      knowsConversation: this.conversations.get(conversation) === key,
    }
  }
}

/** Splits `model@machine`. Any other text after an `@` is a part of the name, as in LM Studio's `qwen3@q4_k_m`. */
function wishOf(
  name: string,
  nodes: readonly Candidate[],
): { readonly key: string; readonly on: string | undefined } {
  const key = modelKey(name)
  const at = key.lastIndexOf('@')
  const on = at < 0 ? undefined : nodes.find(({ nodeId }) => nodeId === key.slice(at + 1))?.nodeId
  return { key: on === undefined ? key : modelKey(key.slice(0, at)), on }
}

function remember<Key, Value>(map: Map<Key, Value>, key: Key, value: Value): void {
  map.delete(key)
  map.set(key, value)
  const [oldest = key] = map.keys()
  if (map.size > LIMITS.modelMemoriesMax) map.delete(oldest)
}

/** The sentences of these reasons speak of tasks. */
const FOR_REQUESTS: Partial<Record<Reason, string>> = {
  worker_not_connected: 'the node cannot be reached',
  worker_suspect: 'the node did not answer a moment ago',
  maintenance: 'the node is in maintenance',
  work_type_by_name_only: 'the node is rented, so it answers only for MODEL@NODE',
}

/** Why a server cannot be asked, for people. */
export function whyNot({ candidate: { offer, objection }, objections }: Verdict): string | undefined {
  const sentenceOf = (reason: Reason): string | undefined =>
    reason === objection ? offer.objection?.text : (FOR_REQUESTS[reason] ?? REASONS[reason].sentence)
  return objections.map(sentenceOf).join(', and ') || undefined
}
