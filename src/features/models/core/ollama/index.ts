/** Translates requests from ollama's API to OpenAI's, and the responses back (ADR 0094). */
export { buildOllamaShowResponse, EMPTY_OLLAMA_DETAILS, parseModelFacts } from './facts.ts'
export { type TranslatedOllamaRequest, translateOllamaRequest } from './requests.ts'
export { buildLoadOrUnloadAnswer } from './text-answer.ts'
export {
  type AnswerTiming,
  type AnswerTranslator,
  BadModelResponseError,
  findServerErrorText,
} from './translator.ts'
