/** CBOR for messages that carry input or output. Their large byte strings are not copied, so callers must not modify the bytes afterwards. */
import { type DecodeOptions, Token, Type } from 'cborg'
import { BomPreservingTokenizer } from './text-marks.ts'

/** Byte strings of at least this length are not copied. Their CBOR header is `BYTES_32` followed by a four-byte length. */
export const ZERO_COPY_BYTES_MIN = 0x1_0000
const BYTES_32 = 0x5a
const HEAD_BYTES = 5

export function encodeCborBytesHeader(length: number): Uint8Array {
  const head = Buffer.allocUnsafe(HEAD_BYTES)
  head.writeUInt32BE(length, head.writeUInt8(BYTES_32))
  return head
}

/** A cborg tokenizer that returns large byte strings as views instead of copies. Malformed ones are passed on to cborg, which throws. */
export class ZeroCopyCborTokenizer extends BomPreservingTokenizer {
  constructor(bytes: Uint8Array, options: DecodeOptions) {
    super(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length), options)
  }

  override next(): Token {
    const { data, _pos: at } = this
    const start = at + HEAD_BYTES
    if (data[at] !== BYTES_32 || start > data.length) return super.next()
    const length = new DataView(data.buffer, data.byteOffset).getUint32(at + 1)
    if (length < ZERO_COPY_BYTES_MIN || start + length > data.length) return super.next()
    this._pos = start + length
    return new Token(Type.bytes, data.subarray(start, start + length), HEAD_BYTES + length)
  }
}
