import { expect, test } from 'vitest'
import { stringifyJsonOrThrow } from '../../../src/exec/index.ts'

test.each([
  [{ a: Number.NaN, b: 2 }, 'NaN in a'],
  [[1, Number.POSITIVE_INFINITY], 'Infinity in 1'],
  [new Map([['a', 1]]), 'Map'],
  [{ seen: new Set([1]) }, 'Set in seen'],
])('%o is refused, because JSON would lose %s', (value, lost) => {
  expect(() => stringifyJsonOrThrow(value, 'input')).toThrow(lost)
})

test('a date, an absent field and a class with toJSON are converted as usual', () => {
  const table = Object.assign(new Map([['a', 1]]), { toJSON: () => ({ a: 1 }) })
  expect(stringifyJsonOrThrow({ at: new Date(0), none: undefined, table }, 'input')).toBe(
    '{"at":"1970-01-01T00:00:00.000Z","table":{"a":1}}',
  )
})
