/** The exchange of both machines, without a network: who knows the words gets the key, and nobody else. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'
import { parseJoinWords, WordExchangeInitiator, WordExchangeResponder } from '../../src/words/index.ts'

const WORDS = parseJoinWords('tiger maple canoe')
const OTHERS = parseJoinWords('tiger maple canal')

let count = 0
/** Each call gives other bytes. */
const fresh = (length: number): Uint8Array => new Uint8Array(length).fill(7).fill(++count, 0, 2)
const typing = (words = WORDS): WordExchangeInitiator =>
  new WordExchangeInitiator(words, { session: fresh(16), scalar: fresh(32) })

/** The whole exchange. @returns the keys of both sides. */
function exchange(shown: WordExchangeResponder, typed: WordExchangeInitiator) {
  const { session, share } = typed
  const { proof, sealKey } = typed.confirm(shown.begin({ session, share }, fresh(32)))
  return { typed: sealKey, shown: shown.confirm({ session, share, proof }) }
}

test('with the same words, both sides get the same key, and another one each time', () => {
  const shown = new WordExchangeResponder(WORDS)
  const [one, other] = [exchange(shown, typing()), exchange(shown, typing())]
  expect(one.typed).toEqual(one.shown)
  expect(one.typed).toHaveLength(32)
  expect(other.typed).toEqual(other.shown)
  expect(other.typed).not.toEqual(one.typed)
  for (let more = 0; more < LIMITS.wordsGuessesMax; more += 1) exchange(shown, typing())
  expect(shown.isVoid).toBe(false)
})

test('after five wrong guesses, the right words are refused as well', () => {
  const shown = new WordExchangeResponder(WORDS)
  for (let guess = 1; guess <= LIMITS.wordsGuessesMax; guess += 1) {
    expect(shown.isVoid).toBe(false)
    expect(() => exchange(shown, typing(OTHERS))).toThrow(
      expect.objectContaining({ code: 'enrol.words_wrong' }),
    )
  }
  expect(shown.isVoid).toBe(true)
  expect(() => exchange(shown, typing())).toThrow(expect.objectContaining({ code: 'enrol.words_void' }))
})

test('exchanges that are begun and never confirmed are guesses as well', () => {
  const shown = new WordExchangeResponder(WORDS)
  const begun = Array.from({ length: LIMITS.wordsGuessesMax }, () => typing())
  const answers = begun.map(({ session, share }) => shown.begin({ session, share }, fresh(32)))
  expect(() => shown.begin(typing(), fresh(32))).toThrow(
    expect.objectContaining({ code: 'enrol.words_void' }),
  )
  const [first] = begun
  const { proof } = first?.confirm(answers[0] ?? fresh(32)) ?? expect.fail()
  expect(() => shown.confirm({ session: fresh(16), share: fresh(32), ...first, proof })).toThrow(
    expect.objectContaining({ code: 'enrol.words_void' }),
  )
})

test('the fifth exchange still succeeds with the right words', () => {
  const shown = new WordExchangeResponder(WORDS)
  for (let guess = 1; guess < LIMITS.wordsGuessesMax; guess += 1) shown.begin(typing(OTHERS), fresh(32))
  const { typed, shown: key } = exchange(shown, typing())
  expect(typed).toEqual(key)
})

test('a repeated message gets the same answer, and counts once', () => {
  const shown = new WordExchangeResponder(WORDS)
  const { session, share } = typing()
  const answers = Array.from({ length: 9 }, () => shown.begin({ session, share }, fresh(32)))
  expect(new Set(answers.map((answer) => answer.join())).size).toBe(1)
  expect(shown.isVoid).toBe(false)
})

test('what was recorded proves nothing in another exchange', () => {
  const shown = new WordExchangeResponder(WORDS)
  const typed = typing()
  const { session, share } = typed
  const { proof } = typed.confirm(shown.begin({ session, share }, fresh(32)))
  shown.confirm({ session, share, proof })
  const later = new WordExchangeResponder(WORDS)
  later.begin({ session, share }, fresh(32))
  expect(() => later.confirm({ session, share, proof })).toThrow(
    expect.objectContaining({ code: 'enrol.words_wrong' }),
  )
  const other = typing()
  shown.begin(other, fresh(32))
  expect(() => shown.confirm({ session: other.session, share: other.share, proof })).toThrow(
    expect.objectContaining({ code: 'enrol.words_wrong' }),
  )
})

test('a confirmed exchange still refuses other proofs, which spoil nothing', () => {
  const shown = new WordExchangeResponder(WORDS)
  const typed = typing()
  const { session, share } = typed
  const { proof } = typed.confirm(shown.begin({ session, share }, fresh(32)))
  const key = shown.confirm({ session, share, proof })
  for (let count = 0; count <= LIMITS.wordsGuessesMax; count += 1)
    expect(() => shown.confirm({ session, share, proof: fresh(64) })).toThrow(
      expect.objectContaining({ code: 'enrol.words_wrong' }),
    )
  expect(shown.confirm({ session, share, proof })).toEqual(key)
})

test('a side that only pretends to show the words cannot compute the key', () => {
  const typed = typing()
  const neighbour = new WordExchangeResponder(OTHERS)
  const { session, share } = typed
  const { proof } = typed.confirm(neighbour.begin({ session, share }, fresh(32)))
  expect(() => neighbour.confirm({ session, share, proof })).toThrow(
    expect.objectContaining({ code: 'enrol.words_wrong' }),
  )
})

test('random messages never get a key', async () => {
  const bytes = (length: number) => fc.uint8Array({ minLength: length, maxLength: length })
  await fc.assert(
    fc.property(bytes(16), bytes(32), bytes(64), (session, share, proof) => {
      const shown = new WordExchangeResponder(WORDS)
      try {
        shown.begin({ session, share }, fresh(32))
      } catch (thrown) {
        expect(thrown).toMatchObject({ code: 'wire.malformed' })
      }
      expect(() => shown.confirm({ session, share, proof })).toThrow()
    }),
    { numRuns: 50 },
  )
})
