/** Translates ollama's dialect for servers that speak OpenAI's: requests one way, and answers the other (ADR 0094). */
export { factsOf, showAnswer, UNKNOWN_DETAILS } from './facts.ts'
export { type Translation, translate } from './requests.ts'
export { emptyAnswer } from './text-answer.ts'
export { type AnswerTranslator, BadAnswer, errorTextOf, type Moment } from './translator.ts'
