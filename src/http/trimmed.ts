import type { LegacyErrorResponse } from '../contract/index.ts'
import { Refused } from './reply.ts'

/** Unicode whitespace, as the legacy server trims it. JavaScript's `trim` differs: it keeps U+0085 and removes U+FEFF. */
const WHITE_SPACE = /\p{White_Space}/u

/** Scans from both ends, because a pattern such as `\s+$` takes quadratic time on white space inside the text. */
export function trimUnicodeWhitespace(text: string): string {
  let start = 0
  let end = text.length
  while (start < end && WHITE_SPACE.test(text.charAt(start))) start += 1
  while (start < end && WHITE_SPACE.test(text.charAt(end - 1))) end -= 1
  return text.slice(start, end)
}

/** Returns the trimmed text. @throws Refused with `blank` if the text is only white space. */
export function requireText(given: string, blank: LegacyErrorResponse): string {
  const text = trimUnicodeWhitespace(given)
  if (text === '') throw new Refused(blank)
  return text
}
