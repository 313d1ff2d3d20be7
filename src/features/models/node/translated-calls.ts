/** Serves ollama API requests from non-ollama servers. Translation happens on this node, so the server's machine sees only its native API. */

import { CodedError, LIMITS } from '../../../base/index.ts'
import {
  type AnswerTiming,
  buildLoadOrUnloadAnswer,
  buildOllamaShowResponse,
  parseModelFacts,
  type TranslatedOllamaRequest,
  translateOllamaRequest,
} from '../core/ollama/index.ts'
import {
  DISCARDING_SINK,
  type ModelCall,
  type ModelResponseSink,
  type ParsedModelRequest,
  parseBoundedBody,
  parseSmallJson,
  type RequestCancellation,
  STOP_SERVER_PATH,
  TranslatedAnswer,
} from '../http/index.ts'
import type { ModelLocation } from './catalogue.ts'

export interface ModelServerLink {
  readonly place: ModelLocation
  ask(call: ModelCall, sink: ModelResponseSink): Promise<void>
}

/** Whether the server is from `[models.start]`. Such a server is identified by its model name instead of an address. */
export const isStartedByNode = ({ offer }: ModelLocation): boolean => offer.server === offer.name

/** Whether the server has loaded its model or is starting up. */
export const isLoadedOrStarting = ({ offer }: ModelLocation): boolean =>
  ['loaded', 'starting', 'waiting', 'fetching'].includes(offer.state)

export type RequestWithModel = ParsedModelRequest & { readonly model: string }

/** @throws CodedError why this server cannot take the request, `models.bad_answer`, or the errors of `link.ask`. */
export async function sendTranslatedRequest(
  request: RequestWithModel,
  link: ModelServerLink,
  toClient: ModelResponseSink,
  cancel: RequestCancellation,
): Promise<void> {
  const translation = await translationFor(request, link)
  const { call } = translation
  const server = `the server for ${link.place.offer.name} on ${link.place.node.nodeId}`
  const answer = new TranslatedAnswer({
    translation,
    toClient,
    server,
    abort: (reason) => cancel.fire(reason),
  })
  if (call !== undefined)
    await link.ask({ path: call.path, body: Buffer.from(JSON.stringify(call.body)) }, answer)
  const failure = answer.finish()
  if (failure !== undefined) throw failure
}

async function translationFor(
  { path, body, model, unloads }: RequestWithModel,
  link: ModelServerLink,
): Promise<TranslatedOllamaRequest> {
  const { offer, node } = link.place
  const isLoaded = offer.state === 'loaded'
  if (unloads) {
    await stop(model, link)
    return answered((now) =>
      buildLoadOrUnloadAnswer(model, path === '/api/chat' ? 'message' : 'response', 'unload', now),
    )
  }
  if (path === '/api/show') {
    // Editors call `/api/show` for every listed model, so the call must not start a server.
    const props =
      isLoaded && offer.objection === undefined ? await propsOf(link).catch(() => undefined) : undefined
    return answered(
      () => `${JSON.stringify(buildOllamaShowResponse(model, parseModelFacts(offer.entry, props)))}\n`,
    )
  }
  const translation = translateOllamaRequest(path, await parseBoundedBody(body), {
    model,
    name: offer.name,
    kind: offer.kind,
    isLoaded,
  })
  // llama-server silently ignores tools if its chat template does not support them.
  if (translation.hasTools === true && parseModelFacts(undefined, await propsOf(link)).hasTools === false)
    throw new CodedError('models.no_tools', { model, node: node.nodeId })
  return translation
}

const answered = (end: (now: AnswerTiming) => string): TranslatedOllamaRequest => ({
  call: undefined,
  answer: { part: () => '', end },
})

async function stop(model: string, link: ModelServerLink): Promise<void> {
  const { node } = link.place
  if (!isLoadedOrStarting(link.place)) return
  if (isStartedByNode(link.place))
    return link.ask({ path: STOP_SERVER_PATH, body: Buffer.from('{}') }, DISCARDING_SINK)
  const why = 'its server is no ollama, and the node has not started it'
  throw new CodedError('models.cannot_stop', { model, node: node.nodeId, why })
}

/** Fetches llama-server's `/props`. Returns `undefined` if the server does not provide them. */
async function propsOf(link: ModelServerLink): Promise<unknown> {
  const { kind, name } = link.place.offer
  // Also try any server that the node started: its command may be a script or container that wraps llama-server.
  if (kind !== 'llama-server' && !isStartedByNode(link.place)) return undefined
  const chunks: Buffer[] = []
  let bytes = 0
  const data: ModelResponseSink['data'] = (chunk) => {
    bytes += chunk.length
    if (bytes <= LIMITS.modelHeldBytesMax) chunks.push(chunk)
    return undefined
  }
  await link.ask(
    { path: '/props', body: Buffer.from(JSON.stringify({ model: name })) },
    { ...DISCARDING_SINK, data },
  )
  return parseSmallJson(Buffer.concat(chunks), [0, bytes])
}
