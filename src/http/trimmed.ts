/**
 * White space of Unicode, which the old server trims. JavaScript's `trim` differs: it leaves U+0085 and removes U+FEFF.
 */
const EDGES = /^[\p{White_Space}]+|[\p{White_Space}]+$/gu

export function trimUnicodeWhitespace(text: string): string {
  const [first = 0, last = 0] = [text.charCodeAt(0), text.charCodeAt(text.length - 1)]
  const isPlain = first > 0x20 && first < 0x80 && last > 0x20 && last < 0x80
  return isPlain ? text : text.replace(EDGES, '')
}
