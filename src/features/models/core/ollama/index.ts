/** Translates requests from ollama's API to OpenAI's, and the responses back (ADR 0094). */
export { buildShowAnswer, parseModelFacts, UNKNOWN_DETAILS } from './facts.ts'
export { type Translation, translate } from './requests.ts'
export { emptyAnswer } from './text-answer.ts'
export { type AnswerTiming, type AnswerTranslator, BadAnswer, errorTextOf } from './translator.ts'
