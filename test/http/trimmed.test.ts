import { expect, test } from 'vitest'
import { trimUnicodeWhitespace } from '../../src/http/trimmed.ts'

test('Unicode white space is trimmed, and a byte order mark is kept', () => {
  const texts = ['', ' \t', '\u0085a b\u3000', '\ufeffa ']
  expect(texts.map(trimUnicodeWhitespace)).toEqual(['', '', 'a b', '\ufeffa'])
})

test('a million spaces inside a text do not take quadratic time', () => {
  const text = `a${' '.repeat(1_000_000)}b`
  expect(trimUnicodeWhitespace(` ${text} `)).toBe(text)
})
