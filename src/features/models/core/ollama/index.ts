/** Translates requests from ollama's API to OpenAI's, and the responses back (ADR 0094). */
export { buildShowAnswer, parseModelFacts, UNKNOWN_DETAILS } from './facts.ts'
export { type Translation, translateOllamaRequest } from './requests.ts'
export { buildLoadOrUnloadAnswer } from './text-answer.ts'
export { type AnswerTiming, type AnswerTranslator, BadAnswer, findServerErrorText } from './translator.ts'
