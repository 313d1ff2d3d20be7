import { decode as cborDecode, encode as cborEncode } from 'cborg'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { tryFastDecodeCbor, tryFastEncodeCbor } from '../../src/base/plain-cbor.ts'

const STRICT = {
  strict: true,
  allowIndefinite: false,
  allowUndefined: false,
  allowNaN: false,
  allowInfinity: false,
  rejectDuplicateMapKeys: true,
} as const

/** The value that cborg reads from the bytes; `undefined` when it refuses them. */
function byCborg(bytes: Uint8Array): unknown {
  try {
    return cborDecode(bytes, STRICT)
  } catch {
    return undefined
  }
}

const sizes = [0, 1, 23, 24, 255, 256, 65_535, 65_536, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER]
const plainItem = fc.oneof(
  fc.constantFrom<unknown>(...sizes, null, true, false, '', 'x'.repeat(23), 'x'.repeat(24), 'x'.repeat(256)),
  fc.maxSafeNat(),
  fc.string({ unit: 'binary-ascii' }),
  fc.uint8Array({ maxLength: 300 }),
)
const plain = fc.letrec((tie) => ({
  value: fc.oneof({ depthSize: 'small' }, plainItem, fc.array(tie('value'), { maxLength: 30 })),
})).value
const other = fc.oneof(
  fc.constantFrom<unknown>(
    -1,
    -0,
    0.5,
    2 ** 53,
    1n,
    undefined,
    'é',
    '\ud800',
    { a: 1 },
    [undefined],
    new Map([[1, 2]]),
  ),
  fc.jsonValue(),
  fc.string({ unit: 'binary' }),
)
const mixed = fc.oneof(plain, other, fc.array(fc.oneof(plain, other), { maxLength: 5 }))

describe('plain CBOR', () => {
  test('is written byte for byte as cborg writes it, or left to it', async () => {
    let written = 0
    await fc.assert(
      fc.property(mixed, (value) => {
        const bytes = tryFastEncodeCbor(value)
        if (bytes === undefined) return
        written += 1
        expect(bytes).toEqual(new Uint8Array(cborEncode(value)))
      }),
      { numRuns: 5000 },
    )
    expect(written).toBeGreaterThan(2000)
  })

  test('is read as cborg reads it, or left to it', async () => {
    let read = 0
    await fc.assert(
      fc.property(plain, (value) => {
        const bytes = cborEncode(value)
        const got = tryFastDecodeCbor(bytes)
        if (got === undefined) return
        read += 1
        expect(got).toEqual(byCborg(bytes))
      }),
      { numRuns: 3000 },
    )
    expect(read).toBeGreaterThan(2500)
  })

  test('of damaged and random bytes it accepts none that cborg refuses', async () => {
    let read = 0
    const damaged = fc
      .tuple(plain, fc.nat(), fc.nat({ max: 255 }), fc.nat({ max: 2 }))
      .map(([value, at, byte, cut]) => {
        const bytes = new Uint8Array(cborEncode(value))
        bytes[at % bytes.length] = byte
        return bytes.subarray(0, bytes.length - cut)
      })
    await fc.assert(
      fc.property(fc.oneof(damaged, fc.uint8Array({ maxLength: 12 })), (bytes) => {
        const got = tryFastDecodeCbor(bytes)
        if (got === undefined) return
        read += 1
        expect(got).toEqual(byCborg(bytes))
      }),
      { numRuns: 30_000 },
    )
    expect(read).toBeGreaterThan(1000)
  })

  test('what is nested too deeply, or in itself, or too long is left to cborg', () => {
    const circle: unknown[] = []
    circle.push(circle)
    const deep = Array.from({ length: 9 }).reduce<unknown>((inner) => [inner], 1)
    for (const value of [circle, deep, new Uint8Array(20_000), 'x'.repeat(20_000), Array(20_000).fill(0)])
      expect(tryFastEncodeCbor(value)).toBeUndefined()
    expect(tryFastDecodeCbor(new Uint8Array(100_000).fill(0x81))).toBeUndefined()
  })

  test('bytes that were read are a copy, and those that were written are not written over', () => {
    const source = cborEncode([new Uint8Array([1, 2, 3])])
    const [read] = tryFastDecodeCbor(source) as [Uint8Array]
    const first = tryFastEncodeCbor(['a'])
    source.fill(0)
    tryFastEncodeCbor(['b'])
    expect([read, first]).toEqual([new Uint8Array([1, 2, 3]), new Uint8Array([0x81, 0x61, 0x61])])
  })
})
