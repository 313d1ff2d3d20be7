/** Translates requests from ollama's API to OpenAI's, and the responses back (ADR 0094). */
export { factsOf, showAnswer, UNKNOWN_DETAILS } from './facts.ts'
export { type Translation, translate } from './requests.ts'
export { emptyAnswer } from './text-answer.ts'
export { type AnswerTranslator, BadAnswer, errorTextOf, type Moment } from './translator.ts'
