/**
 * The HTTP layer for model servers and their clients, in OpenAI's and ollama's dialects. It does not decide which server answers. A node
 * loads this folder only when models are switched on.
 */

export {
  type Body,
  countBodyBytes,
  DISCARDING_SINK,
  isEmbeddingPath,
  isOllamaPath,
  joinBodyPieces,
  listBodyPieces,
  MODEL_API_PATHS,
  type ModelCall,
  type ModelResponseSink,
  normalizeModelName,
  RequestBodyCollector,
  RequestBudget,
  RequestCancellation,
  routeNeedsLoadedModel,
  STOP_SERVER_PATH,
  waitForDrain,
} from './call.ts'
export { FORM_BOUNDARY_PATTERN } from './form.ts'
export { parseBoundedBody, parseSmallJson } from './json-scanner.ts'
export { type ListedModel, unknownModelError } from './lists.ts'
export { ModelProxy, type ModelService } from './model-proxy.ts'
export { findFreeLoopbackPort, ModelServerClient } from './model-server.ts'
export { type ParsedModelRequest, parseModelRequest, replaceModelInBody } from './question.ts'
export type { ProxyResponseWriter } from './response-writer.ts'
export {
  fetchServerInventory,
  type ModelServerInventory,
  type NoInventoryReason,
  type ServerModel,
} from './server-kinds.ts'
export { TranslatedAnswer } from './translated-answer.ts'
export { fingerprintOllamaModel, fingerprintWeightsFile } from './weights.ts'
