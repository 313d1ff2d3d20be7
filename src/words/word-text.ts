/** Three words as text: how they are chosen, and how they are read from what a person types. */
import { invalidInput } from '../base/index.ts'
import { findClosestWord } from '../base/values/index.ts'
import { ENGLISH } from './bip39-english.ts'

declare const checked: unique symbol
/** Three lowercase words from the word list, separated by spaces. */
export type JoinWords = string & { readonly [checked]: true }

const COUNT = 3
/** All words of the list differ in their first four letters, so a user may abbreviate a word to four letters. */
const LETTERS_MIN = 4
const SUGGESTED_MAX = 3
const SEPARATORS = /[\s\p{Pd}\p{Pi}\p{Pf}"',.;:_`]+/u
/** Input with more words than this is probably a sentence or a path. */
const WORD_COUNT_MAX = 6

/** @param random returns an unpredictable integer from 0 to `below` − 1. */
export function generateJoinWords(random: (below: number) => number): JoinWords {
  return Array.from({ length: COUNT }, () => ENGLISH[random(ENGLISH.length)]).join(' ') as JoinWords
}

/** Whether the input looks like the three join words, as opposed to an invite string or a file name. */
export function looksLikeJoinWords(text: string): boolean {
  const typed = wordsOf(text)
  return typed.length > 1 && typed.length <= WORD_COUNT_MAX && typed.every((word) => /^\p{L}+$/u.test(word))
}

/** Accepts upper case, other separators, and words abbreviated to at least four letters. @throws CodedError `input.invalid` */
export function parseJoinWords(text: string): JoinWords {
  const typed = wordsOf(text)
  if (typed.length !== COUNT)
    throw invalidInput(
      'words',
      typed.join(' '),
      'the three words that `populi invite` shows, such as tiger maple canoe',
    )
  return typed.map(wordMeant).join(' ') as JoinWords
}

const wordsOf = (text: string): readonly string[] =>
  text
    .toLowerCase()
    .split(SEPARATORS)
    .filter((word) => word !== '')

function wordMeant(typed: string): string {
  const found = ENGLISH.find(
    (word) => word === typed || (typed.length >= LETTERS_MIN && word.startsWith(typed)),
  )
  if (found !== undefined) return found
  const similar = similarTo(typed)
  const such = similar.length === 0 ? '' : `, such as ${similar.join(' or ')}`
  throw invalidInput('word', typed, `a word that \`populi invite\` shows${such}`)
}

function similarTo(typed: string): readonly string[] {
  const found: string[] = []
  while (found.length < SUGGESTED_MAX) {
    const next = findClosestWord(
      typed,
      ENGLISH.filter((word) => !found.includes(word)),
    )
    if (next === undefined) break
    found.push(next)
  }
  // Users rarely mistype the first letter, so only the closest suggestion may start with a different letter.
  return found.filter((word, index) => index === 0 || word[0] === typed[0])
}
