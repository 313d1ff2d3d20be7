/** Finds the servers in the mesh that offer a model, and has the placement module rank them. */

import { LIMITS, REASONS, type Reason } from '../../../base/index.ts'
import { buildPlacementPolicy, parseKnownReason } from '../../../node/index.ts'
import {
  type Candidate,
  canAnswerSoon,
  compareModelVariants,
  type ModelCandidate,
  type ModelFingerprint,
  type ModelVerdict,
  pickReferenceServer,
  rankModelServers,
} from '../../../placement/index.ts'
import {
  isEmbeddingPath,
  isOllamaPath,
  type ListedModel,
  normalizeModelName,
  type ParsedModelRequest,
  routeNeedsLoadedModel,
} from '../http/index.ts'
import type { ModelsConfig } from '../settings.ts'
import type { ModelsContext } from './context.ts'
import type { ModelOffer } from './messages.ts'
import type { LocalModelServers } from './own-models.ts'
import { PeerModelListCache } from './peer-offers.ts'

export interface ModelLocation extends ModelCandidate {
  /** A unique key for the combination of machine, server and model. */
  readonly key: string
  readonly node: Candidate
  readonly offer: ModelOffer
}
export type RankedModelServer = ModelVerdict<ModelLocation>

/** How long a server is ranked last after it has failed. */
const FAILED_MS = 30_000

/** The objections that a restart of the server's machine causes. */
const RESTART_REASONS: readonly Reason[] = ['worker_not_alive', 'worker_not_connected', 'model_server_down']

export class MeshModelCatalogue {
  readonly peers: PeerModelListCache
  private readonly context: ModelsContext
  private readonly own: LocalModelServers
  private aliasNames: readonly string[] = []
  private aliases: ReadonlyMap<string, readonly string[]> = new Map()
  private readonly open = new Map<string, number>()
  private readonly failedUntil = new Map<string, number>()
  private readonly conversations = new Map<number | undefined, string>()
  /** Maps each response id from `/v1/responses` to the server that produced it. */
  private readonly responses = new Map<string | undefined, string>()

  constructor(context: ModelsContext, own: LocalModelServers) {
    this.context = context
    this.own = own
    this.peers = new PeerModelListCache(context)
  }

  follow({ aliases, waitMs }: ModelsConfig): void {
    this.peers.restartMs = waitMs
    this.aliasNames = Object.keys(aliases)
    this.aliases = new Map(
      Object.entries(aliases).map(([name, models]) => [normalizeModelName(name), models]),
    )
  }

  /** Polls every reachable server for its models. */
  async scan(): Promise<void> {
    await Promise.all([this.own.scan(), this.context.contacted().then(() => this.peers.scan())])
  }

  /** The servers for a request, the best one first. Without a model: all models of all servers. */
  rank(asked: Partial<ParsedModelRequest>, nodes = this.context.nodes()): readonly RankedModelServer[] {
    const { key, on } =
      asked.model === undefined ? { key: undefined, on: undefined } : splitModelName(asked.model, nodes)
    const wishes = this.aliases.get(key ?? '')?.map((name) => splitModelName(name, nodes)) ?? [{ key, on }]
    const isForVectors = asked.path !== undefined && isEmbeddingPath(asked.path)
    const wished = wishes.flatMap((wish, preference) => {
      const named = on ?? wish.on
      const isWanted = (name: string): boolean =>
        wish.key === undefined || normalizeModelName(name) === wish.key
      const all = nodes
        .filter(({ nodeId }) => named === undefined || nodeId === named)
        .flatMap((node) => {
          const offers = node.self ? this.own.offers(node.peer, isWanted) : this.peers.of(node, isWanted)
          return offers.map((offer) =>
            this.placeOf(node, offer, asked, { preference, isNamed: named !== undefined }),
          )
        })
      return isForVectors ? forVectors(all) : withVariants(all)
    })
    const alike = isForVectors && wishes.length > 1 ? excludeUnlikeFirst(wished) : wished
    const places = isForVectors && isOllamaPath(asked.path ?? '') ? ollamasIfAny(alike) : alike
    const author = places.filter(({ key }) => key === this.responses.get(asked.continues))
    return rankModelServers(author.length > 0 ? author : places, buildPlacementPolicy(this.context.config))
  }

  /** Whether a server is worth waiting for, because its machine was lost so recently that it may be restarting. */
  mayBeRestarting({ candidate, objections }: RankedModelServer): boolean {
    const others = objections.filter((reason) => !RESTART_REASONS.includes(reason))
    return (
      others.length < objections.length &&
      canAnswerSoon({ candidate, objections: others }) &&
      this.peers.mayBeRestarting(candidate.node.peer)
    )
  }

  /** The candidates for a request that names no model: the distinct models of all servers except ollama and LM Studio. */
  soleModels(): readonly string[] {
    const ranked = this.rank({})
    const usable = ranked.filter(canAnswerSoon)
    const all = (usable.length > 0 ? usable : ranked.filter((one) => this.mayBeRestarting(one)))
      .map(({ candidate }) => candidate.offer)
      .filter(({ ollamaVersion, kind }) => ollamaVersion === undefined && kind !== 'LM Studio')
    // Group by the weights' fingerprint, so that the aliases of one model count once.
    const byWeights = Map.groupBy(all, ({ weights, name }) => weights ?? normalizeModelName(name))
    return [...new Set([...byWeights.values()].flatMap(([first]) => first?.name ?? []))]
  }

  /** Describes each server that is loading a model, such as `desk: the server at 127.0.0.1:8080 is loading a model`. */
  loading(nodes: readonly Candidate[]): readonly string[] {
    return nodes.flatMap((node) =>
      (node.self ? this.own.loading : this.peers.loadingOn(node)).map(
        (server) => `${node.nodeId}: the server at ${server} is loading a model`,
      ),
    )
  }

  /** One warning for each name that refers to different models on different servers. */
  variantWarnings(verdicts: readonly RankedModelServer[]): readonly string[] {
    const places = verdicts.map(({ candidate }) => candidate)
    return [...Map.groupBy(places, ({ offer }) => normalizeModelName(offer.name))].flatMap(
      ([name, holders]) => {
        const others = holders.filter(({ isOtherVariant }) => isOtherVariant).map(({ node }) => node.nodeId)
        const usual = pickReferenceServer(holders.filter(({ isOtherVariant }) => !isOtherVariant))?.node
          .nodeId
        if (others.length === 0) return []
        return `${name} is another model on ${others.join(' and ')} than on ${usual}. That of ${usual} answers; the other one only while it cannot, and never for embeddings. To choose, ask for ${name}@${others[0]}`
      },
    )
  }

  /** Remembers which server produced a response, so that a later request can continue it there. */
  answered({ key }: ModelLocation, responseId: string): void {
    remember(this.responses, responseId, key)
  }

  /** The models that can answer a request soon. The names of models on rented machines end in `@machine`. */
  listed(model?: string): readonly ListedModel[] {
    const all = this.rank({}).filter(({ candidate }) => candidate.offer.isUnlisted !== true)
    const rented = all.flatMap(({ candidate: { node, offer } }) =>
      node.surface === 'cloud' ? [`${offer.name}@${node.nodeId}`] : [],
    )
    const listed = (verdicts: readonly RankedModelServer[], name?: string): readonly ListedModel[] =>
      verdicts.filter(canAnswerSoon).map(({ candidate: { node, offer } }) => ({
        ...offer,
        name: name ?? offer.name,
        node: node.nodeId,
        isAlias: name !== undefined,
      }))
    if (model !== undefined) {
      const found = this.rank({ model })
      const isPlain = found.every(
        ({ candidate }) => normalizeModelName(candidate.offer.name) === normalizeModelName(model),
      )
      return listed(found, isPlain ? undefined : model)
    }
    const named = [...this.aliasNames, ...rented].flatMap((model) => listed(this.rank({ model }), model))
    return [...named, ...listed(all)].sort((one, other) => one.name.localeCompare(other.name, 'en'))
  }

  began({ key }: ModelLocation, { conversation }: ParsedModelRequest): void {
    this.open.set(key, (this.open.get(key) ?? 0) + 1)
    if (conversation !== undefined) remember(this.conversations, conversation, key)
  }

  ended({ key }: ModelLocation, hasFailed: boolean): void {
    const left = (this.open.get(key) ?? 1) - 1
    if (left === 0) this.open.delete(key)
    else this.open.set(key, left)
    if (hasFailed) remember(this.failedUntil, key, this.context.scheduler.now() + FAILED_MS)
    else this.failedUntil.delete(key)
  }

  private placeOf(
    node: Candidate,
    offer: ModelOffer,
    { path, conversation }: Partial<ParsedModelRequest>,
    { preference, isNamed }: Pick<ModelLocation, 'preference' | 'isNamed'>,
  ): ModelLocation {
    const key = `${node.nodeId} ${offer.server} ${offer.name}`
    const { fitsGpu, isLastResort, loadMs, othersRequests } = offer
    const objection =
      path === undefined || routeNeedsLoadedModel(path) || isServerObjection(offer)
        ? offer.objection
        : undefined
    return {
      key,
      node,
      offer,
      preference,
      isNamed,
      fitsGpu,
      isLastResort,
      loadMs,
      isOtherVariant: false,
      objection: objection && (parseKnownReason(objection.reason) ?? 'worker_refuses_remote'),
      openRequests: othersRequests + (this.open.get(key) ?? 0),
      hasFailed: this.context.scheduler.now() < (this.failedUntil.get(key) ?? 0),
      knowsConversation: this.conversations.get(conversation) === key,
    }
  }
}

const isServerObjection = ({ objection }: ModelOffer): boolean =>
  objection?.reason.startsWith('model_server_') === true

/** The facts used to compare two models. Omits the size for a server that the node starts, where it is the configured memory. */
const factsOf = ({ offer }: ModelLocation): ModelFingerprint => ({
  weights: offer.weights,
  sizeBytes: offer.entry === undefined && offer.kind !== 'LM Studio' ? undefined : offer.sizeBytes,
})

/** Compares each server's model with the reference model of the same name, and passes the result to `judge`. */
function compared(
  places: readonly ModelLocation[],
  judge: (place: ModelLocation, sameness: ReturnType<typeof compareModelVariants>) => ModelLocation,
): readonly ModelLocation[] {
  if (places.length < 2) return places
  return [...Map.groupBy(places, ({ offer }) => normalizeModelName(offer.name)).values()].flatMap(
    (holders) => {
      // A rented machine can be the reference only if the request names it, because it is not used otherwise.
      const reference = pickReferenceServer(
        holders.filter(({ node, isNamed }) => isNamed || node.surface !== 'cloud'),
      )
      return holders.map((place) =>
        reference === undefined || place === reference
          ? place
          : judge(place, compareModelVariants(factsOf(reference), factsOf(place))),
      )
    },
  )
}

const withVariants = (places: readonly ModelLocation[]): readonly ModelLocation[] =>
  compared(places, (place, sameness) => ({ ...place, isOtherVariant: sameness === 'different' }))

/** For embeddings: excludes models that differ from the reference, and balances load only over those known to be identical. */
const forVectors = (places: readonly ModelLocation[]): readonly ModelLocation[] =>
  compared(places, (place, sameness) => ({
    ...place,
    isOtherVariant: sameness !== 'same',
    objection: sameness === 'different' ? 'model_differs' : place.objection,
  }))

/** Excludes an alias's later models from embeddings if they are known to differ from its first model. */
function excludeUnlikeFirst(places: readonly ModelLocation[]): readonly ModelLocation[] {
  const first = places.find(({ isOtherVariant }) => !isOtherVariant)
  return places.map((place) =>
    first !== undefined && compareModelVariants(factsOf(first), factsOf(place)) === 'different'
      ? { ...place, objection: 'model_differs' }
      : place,
  )
}

/** Uses only ollama servers if there are any, so that stored vectors still match when another server offers the same model name. */
function ollamasIfAny(places: readonly ModelLocation[]): readonly ModelLocation[] {
  const ollamas = places.filter(({ offer }) => offer.ollamaVersion !== undefined)
  return ollamas.length > 0 ? ollamas : places
}

/** Splits `model@machine`. Any other text after an `@` is a part of the name, as in LM Studio's `qwen3@q4_k_m`. */
function splitModelName(
  name: string,
  nodes: readonly Candidate[],
): { readonly key: string; readonly on: string | undefined } {
  const key = normalizeModelName(name)
  const at = key.lastIndexOf('@')
  const on = at < 0 ? undefined : nodes.find(({ nodeId }) => nodeId === key.slice(at + 1))?.nodeId
  return { key: on === undefined ? key : normalizeModelName(key.slice(0, at)), on }
}

function remember<Key, Value>(map: Map<Key, Value>, key: Key, value: Value): void {
  map.delete(key)
  map.set(key, value)
  const [oldest = key] = map.keys()
  if (map.size > LIMITS.modelMemoriesMax) map.delete(oldest)
}

/** Wording for model requests, because the default sentences for these reasons refer to tasks. */
const REQUEST_SENTENCES: Partial<Record<Reason, string>> = {
  worker_not_connected: 'the node cannot be reached',
  worker_suspect: 'the node did not answer a moment ago',
  maintenance: 'the node is in maintenance',
  work_type_by_name_only: 'the node is rented, so it answers only for MODEL@NODE',
}

/** A human-readable reason why a server cannot be used. */
export function formatServerObjections({
  candidate: { offer, node },
  objections,
}: RankedModelServer): string | undefined {
  if (objections.join() === 'worker_not_woken') return node.sleep?.notice
  if (objections.join() === 'worker_not_connected' && node.missingPath) return node.missingPath
  const sentenceOf = (reason: Reason): string | undefined =>
    offer.objection !== undefined &&
    reason === (parseKnownReason(offer.objection.reason) ?? 'worker_refuses_remote')
      ? offer.objection.text
      : (REQUEST_SENTENCES[reason] ?? REASONS[reason].sentence)
  return objections.map(sentenceOf).join(', and ') || undefined
}
