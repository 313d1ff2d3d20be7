import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { ENGLISH } from '../../src/words/bip39-english.ts'
import { generateJoinWords, looksLikeJoinWords, parseJoinWords } from '../../src/words/index.ts'

test('the list is that of BIP-39', () => {
  const file = `${ENGLISH.join('\n')}\n`
  const hash = createHash('sha256').update(file).digest('hex')
  expect(hash).toBe('2f5eed53a4727b4bf8880d8f3f199efc90e58503646d9ff8eff3a2ed3b24dbda')
  expect(new Set(ENGLISH.map((word) => word.slice(0, 4))).size).toBe(2048)
})

test('three words are drawn from the whole list', () => {
  const drawn = [0, 2047, 5]
  expect(generateJoinWords((below) => (below === 2048 ? (drawn.shift() ?? 0) : 0))).toBe('abandon zoo absent')
})

test.each([
  'tiger maple canoe',
  'Tiger  MAPLE\tCanoe ',
  'tiger, maple, canoe.',
  'tiger-maple-canoe',
  '"tiger maple canoe"',
  'tige mapl cano',
])('%j means tiger maple canoe', (typed) => {
  expect(looksLikeJoinWords(typed)).toBe(true)
  expect(parseJoinWords(typed)).toBe('tiger maple canoe')
})

test.each([
  ['tigr maple canoe', 'invalid word "tigr": expected a word that `populi invite` shows, such as tiger'],
  ['tiger maple cano3', 'invalid word "cano3"'],
  ['tig maple canoe', 'invalid word "tig"'],
  ['tiger maple qqqqqqqq', 'expected a word that `populi invite` shows'],
  ['tiger maple', 'invalid words "tiger maple": expected the three words that `populi invite` shows'],
  ['tiger maple canoe zoo', 'invalid words "tiger maple canoe zoo"'],
])('%j is refused, and the message names what is wrong', (typed, message) => {
  expect(() => parseJoinWords(typed)).toThrow(message)
})

test.each(['populi1.AAAA', '/tmp/my invite', 'invite', 'tiger', '-', '', 'a b c d e f g'])(
  '%j does not look like words',
  (typed) => expect(looksLikeJoinWords(typed)).toBe(false),
)
