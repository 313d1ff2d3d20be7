/**
 * The HTTP layer for model servers and their clients, in OpenAI's and ollama's dialects. It does not decide which server answers. A node
 * loads this folder only when models are switched on.
 */
export { ModelProxy, type ModelService } from './address.ts'
export { parsedBody, valueAt } from './body-fields.ts'
export {
  type AnswerSink,
  type Body,
  BodyParts,
  CALL_PATHS,
  type CallPath,
  Cancel,
  DISCARD,
  drained,
  isEmbeddingPath,
  isOllamaPath,
  joinBodyPieces,
  lengthOf,
  type ModelCall,
  modelKey,
  piecesOf,
  RequestBudget,
  requiredFeatureForPath,
  runsModel,
  STOP_SERVER_PATH,
} from './call.ts'
export { BOUNDARY } from './form.ts'
export { type ListedModel, unknownModel } from './lists.ts'
export { freePort, ModelServer } from './model-server.ts'
export { type ParsedModelRequest, parseModelRequest, replaceModelInBody } from './question.ts'
export type { Reply } from './reply.ts'
export { fetchServerInventory, type Inventory, type NoInventory, type ServerModel } from './server-kinds.ts'
export { TranslatedAnswer } from './translated-answer.ts'
export { fingerprintOllamaModel, fingerprintWeightsFile } from './weights.ts'
