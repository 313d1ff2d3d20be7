/**
 * words: three words that a user reads on one machine and types on another. This module parses them and uses them as the password of a
 * key exchange (docs/decisions/0051-three-words.md). The caller supplies all randomness.
 */
export { SCALAR_BYTES, SESSION_BYTES } from './cpace.ts'
export { WordExchangeResponder } from './shown-words.ts'
export { WordExchangeInitiator } from './typed-words.ts'
export { generateJoinWords, type JoinWords, looksLikeJoinWords, parseJoinWords } from './word-text.ts'
