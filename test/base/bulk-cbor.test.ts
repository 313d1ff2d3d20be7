import { expect, test } from 'vitest'
import { decodeUnchecked, decodeZeroCopy, encode, encodeZeroCopy } from '../../src/base/index.ts'

const messageOf = (length: number) => ({
  kind: '\ufeffoutput',
  bytes: new Uint8Array(length).fill(7),
  offset: 9,
})
const bytesOf = (value: unknown): Uint8Array => (value as { bytes: Uint8Array }).bytes

test.each([0, 65_500, 65_535, 65_536, 70_000])(
  'both codecs read what the other wrote, with %i bytes',
  (length) => {
    const message = messageOf(length)
    expect(decodeUnchecked(new Uint8Array(Buffer.concat(encodeZeroCopy(message))), 'test')).toEqual(message)
    expect(decodeZeroCopy(encode(message), 'test')).toEqual(message)
  },
)

test('large bytes are not copied', () => {
  const message = messageOf(65_536)
  expect(encodeZeroCopy(message).at(-1)).toBe(message.bytes)
  const encoded = encode(message)
  expect(bytesOf(decodeZeroCopy(encoded, 'test')).buffer).toBe(encoded.buffer)
})

test.each([
  ['are cut off', encode(new Uint8Array(70_000)).subarray(0, -1)],
  ['have bytes behind them', Buffer.concat([encode(new Uint8Array(70_000)), Buffer.of(0)])],
  [
    'have half a head behind them',
    Buffer.concat([Buffer.of(0x82), encode(new Uint8Array(70_000)), Buffer.of(0x5a, 0)]),
  ],
  [
    'follow a length that is not in its shortest form',
    Buffer.concat([Buffer.of(0x82, 0x5a, 0, 0, 0, 1, 7), encode(new Uint8Array(70_000))]),
  ],
])('large bytes that %s are refused', (_, bytes) => {
  expect(() => decodeZeroCopy(bytes, 'test')).toThrow('the bytes are not CBOR')
})
