/**
 * The HTTP layer for model servers and their clients, in OpenAI's and ollama's dialects. It does not decide which server answers. A node
 * loads this folder only when models are switched on.
 */
export { ModelProxy, type ModelService } from './address.ts'
export { parseBoundedBody, parseSmallJson } from './body-fields.ts'
export {
  type AnswerSink,
  type Body,
  BodyParts,
  CALL_PATHS,
  type CallPath,
  Cancel,
  countBodyBytes,
  DISCARDING_SINK,
  isEmbeddingPath,
  isOllamaPath,
  joinBodyPieces,
  listBodyPieces,
  type ModelCall,
  normalizeModelName,
  RequestBudget,
  requiredFeatureForPath,
  runsModel,
  STOP_SERVER_PATH,
  waitForDrain,
} from './call.ts'
export { FORM_BOUNDARY_PATTERN } from './form.ts'
export { type ListedModel, unknownModelError } from './lists.ts'
export { freePort, ModelServerClient } from './model-server.ts'
export { type ParsedModelRequest, parseModelRequest, replaceModelInBody } from './question.ts'
export type { Reply } from './reply.ts'
export {
  fetchServerInventory,
  type Inventory,
  type NoInventoryReason,
  type ServerModel,
} from './server-kinds.ts'
export { TranslatedAnswer } from './translated-answer.ts'
export { fingerprintOllamaModel, fingerprintWeightsFile } from './weights.ts'
