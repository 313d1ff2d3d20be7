import { encode as encodeUnmarked } from 'cborg'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { decodeUnchecked, encode } from '../../src/base/index.ts'

const MARK = '\ufeff'
const read = (bytes: Uint8Array): unknown => decodeUnchecked(bytes, 'test')

/** U+FEFF where decoders drop it, where they keep it, and beside every other kind of character. */
const text = fc
  .tuple(
    fc.nat({ max: 3 }),
    fc.oneof(fc.string({ unit: 'binary' }), fc.constantFrom('', 'x'.repeat(70_000), MARK)),
  )
  .map(([marks, rest]) => MARK.repeat(marks) + rest)
const value = fc.letrec((tie) => ({
  any: fc.oneof(
    { depthSize: 'small' },
    text,
    fc.integer(),
    fc.uint8Array({ maxLength: 9 }),
    fc.array(tie('any'), { maxLength: 4 }),
    fc.dictionary(text, tie('any'), { maxKeys: 4 }),
  ),
})).any

describe('texts with U+FEFF at their beginning', () => {
  test.each([0xff, 0x1ff, 0x1ffff])('a text of %i bytes after the mark keeps it', (length) => {
    const given = [MARK + 'x'.repeat(length), { [MARK]: MARK }]
    expect(read(encode(given))).toEqual(given)
  })

  test('every value comes back as it was', async () => {
    await fc.assert(
      fc.property(value, (given) => {
        expect(read(encode(given))).toEqual(given)
      }),
      { numRuns: 500 },
    )
  })

  test('a single one, as version 0.1 stored it, is kept', () => {
    const given = [`${MARK}payload`, { name: MARK }, `in${MARK}side`]
    expect(read(encodeUnmarked(given))).toEqual(given)
  })
})
