/** Texts that begin with U+FEFF, between nodes of this version and of version 0.1, which used plain cborg. */
import { decode, encode as encode01, Tokenizer, Type } from 'cborg'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { decodeUnchecked, encode } from '../../src/base/index.ts'

const MARK = '\ufeff'
const read = (bytes: Uint8Array, readings?: 0 | 1 | 2): unknown => decodeUnchecked(bytes, 'test', readings)

/** Up to 6.1.5, cborg read texts with a plain `TextDecoder`. */
class Tokenizer01 extends Tokenizer {
  override next() {
    const token = super.next()
    if (token.type === Type.string) token.value = new TextDecoder().decode(Buffer.from(token.value))
    return token
  }
}
const decode01 = (bytes: Uint8Array): unknown => decode(bytes, { tokenizer: new Tokenizer01(bytes) })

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

  test('every value comes back as it was, and version 0.1 reads the same', async () => {
    await fc.assert(
      fc.property(value, (given) => {
        const bytes = encode(given)
        expect(read(bytes)).toEqual(given)
        expect(decode01(bytes)).toEqual(given)
      }),
      { numRuns: 500 },
    )
  })

  test('a request that a leader of version 0.1 reads and writes again arrives as it was', async () => {
    await fc.assert(
      fc.property(value, (given) => {
        const bytes = encode(given, 2)
        expect(read(bytes, 2)).toEqual(given)
        expect(read(encode01(decode01(bytes)), 0)).toEqual(given)
      }),
      { numRuns: 500 },
    )
  })

  test('what version 0.1 wrote is read as it was meant; of an entry of the log, as version 0.1 reads it', () => {
    const given = [`${MARK}payload`, { name: MARK }, `in${MARK}side`]
    expect(read(encode01(given))).toEqual(given)
    expect(read(encode01(given), 2)).toEqual(given)
    expect(read(encode01(given), 0)).toEqual(['payload', { name: '' }, `in${MARK}side`])
  })

  test('bytes to be signed are those that version 0.1 signs', async () => {
    await fc.assert(
      fc.property(value, (given) => {
        expect(encode(given, 0)).toEqual(new Uint8Array(encode01(given)))
      }),
      { numRuns: 200 },
    )
  })
})
