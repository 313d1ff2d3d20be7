import { findClosestWord } from './nearest.ts'
import { Refused, type ValueKind, wordKind } from './value.ts'

/** One of `words`, ignoring case. If several words differ only in case, the exact match wins. */
export function choiceKind<Word extends string>(words: readonly Word[]): ValueKind<Word> {
  return wordKind(`one of ${words.join(', ')}`, (text) => {
    const typed = text.toLowerCase()
    const chosen = words.find((word) => word === text) ?? words.find((word) => word.toLowerCase() === typed)
    if (chosen !== undefined) return chosen
    const meant = findClosestWord(typed, words)
    return new Refused(meant === undefined ? undefined : `did you mean ${meant}?`)
  })
}
