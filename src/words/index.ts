/**
 * words: three words that a person reads on one machine and types on another. It finds the words in typed text, and lets both machines agree on a key
 * that nobody gets who does not know them (docs/decisions/0051-three-words.md). Random numbers are handed in.
 */
export { SCALAR_BYTES, SESSION_BYTES } from './cpace.ts'
export { ShownWords } from './shown-words.ts'
export { TypedWords } from './typed-words.ts'
export { looksLikeWords, randomWords, readWords, type Words } from './word-text.ts'
