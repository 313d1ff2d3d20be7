import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { CodedError } from '../../../src/base/index.ts'
import {
  byteSizeKind,
  choiceKind,
  durationKind,
  findMatchingName,
  integerKind,
  labelsKind,
  parseValueOrThrow,
  timeKind,
} from '../../../src/base/values/index.ts'
import { readAs } from './support.ts'

test.each([
  ['gaming pc, big', ['gaming pc', 'big']],
  ['"gaming pc, big"', ['gaming pc', 'big']],
  ['"gaming pc", big,', ['gaming pc', 'big']],
  ['gaming pc\nbig\n', ['gaming pc', 'big']],
  ['', []],
])('labels written %j are split at commas, never at spaces', (text, labels) => {
  expect(readAs(labelsKind, text)).toEqual(labels)
})

test('a list that is one already stays as it is', () => {
  expect(readAs(labelsKind, ['gaming pc', 'a, b'])).toEqual(['gaming pc', 'a, b'])
})

test('of several labels the one that is too long is named, with its length', () => {
  expect(() => parseValueOrThrow(labelsKind, 'node.labels', `big, ${'a'.repeat(65)}`)).toThrow(
    expect.objectContaining({ message: expect.stringContaining('("aaaaaaaaaaaa…" has 65 characters)') }),
  )
})

test('a word is taken in any case, and a slip is told what was meant', () => {
  const presets = choiceKind(['lan', 'wan', 'local'])
  expect(readAs(presets, 'WAN')).toBe('wan')
  expect(readAs(presets, '\u200b“wan.”')).toBe('wan')
  expect(readAs(presets, 'wna')).toBe('refused: did you mean wan?')
  expect(readAs(presets, 'moon')).toBe('refused: one of lan, wan, local')
})

test('a node is found in any case, its exact name first, and never two by one name', () => {
  expect(findMatchingName('Attic', ['attic', 'desk'])).toBe('attic')
  expect(findMatchingName(' attic. ', ['attic', 'desk'])).toBe('attic')
  expect(findMatchingName('Attic', ['attic', 'Attic'])).toBe('Attic')
  expect(findMatchingName('nas', ['attic'])).toBeUndefined()
  expect(() => findMatchingName('ATTIC', ['attic', 'Attic'])).toThrow(
    expect.objectContaining({
      code: 'input.invalid',
      message:
        'invalid node "ATTIC": expected one of attic, Attic, with exactly these capital and small letters',
    }),
  )
})

test('whole numbers', () => {
  const port = integerKind(0, 65_535)
  expect(readAs(port, ' 9846 ')).toBe(9846)
  for (const text of ['65536', '-1', '0x10', '1.5', '1e3', '', '9846 9847'])
    expect(readAs(port, text)).toMatch(/^refused/)
  expect(readAs(port, ['1'])).toBe('refused: it takes one value, not a list')
})

const KINDS = [
  choiceKind(['a', 'b']),
  durationKind({ maxMs: 1e9 }),
  labelsKind,
  byteSizeKind({ unitBytes: 1 }),
  timeKind({ now: 0 }),
  integerKind(0, 10),
]

test('no text makes a kind throw anything but an error that names the field', async () => {
  const pieces = fc.constantFrom(
    ...'0123456789.,:+-/ TZhmsdGiB"“％\u00a0\ufeff\n\0',
    '12',
    'min',
    'GB',
    '2027-01-02',
    '🙂',
  )
  const texts = fc.oneof(
    fc.string({ unit: 'binary' }),
    fc.array(pieces, { maxLength: 12 }).map((all) => all.join('')),
  )
  await fc.assert(
    fc.property(fc.constantFrom(...KINDS), texts, (kind, text) => {
      try {
        parseValueOrThrow<unknown>(kind, 'field', text)
      } catch (error) {
        expect(error).toBeInstanceOf(CodedError)
        expect(error).toMatchObject({ code: 'input.invalid', details: { field: 'field' } })
      }
    }),
    { numRuns: 2000 },
  )
})
