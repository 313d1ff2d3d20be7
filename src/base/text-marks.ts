/**
 * Preserves texts that begin with U+FEFF. Version 0.1 takes this character for a byte order mark when it decodes a text, and drops it.
 * So a text that begins with U+FEFF gets one extra U+FEFF for each time that it will be decoded
 * ([ADR 0026](../../docs/decisions/0026-entries-that-every-replica-reads-alike.md)).
 */
import { type DecodeOptions, type EncodeOptions, Token, Tokenizer, Type } from 'cborg'

const MARK = '\ufeff'
const MARK_CODE = 0xfeff
const MARK_BYTES = Buffer.from(MARK)

/** How many times a value will be decoded on its way. In version 0.1, each decoding drops one leading U+FEFF from a string. */
export type DecodeCount = 0 | 1 | 2

/** Whether the bytes contain U+FEFF anywhere. This cheap check lets nearly all messages skip the BOM handling. */
export const mayContainBom = (bytes: Uint8Array): boolean =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(MARK_BYTES)

/** Creates cborg `typeEncoders` that prepend one extra U+FEFF per decoding to each string that starts with U+FEFF. */
export const createBomEncoders = (readings: DecodeCount): NonNullable<EncodeOptions['typeEncoders']> => ({
  string: (text: string) =>
    text.charCodeAt(0) === MARK_CODE ? new Token(Type.string, MARK.repeat(readings) + text) : null,
})

/** A cborg tokenizer that strips only the extra U+FEFFs added by the encoder. Version 0.1 added none, so a single U+FEFF is kept. */
export class BomPreservingTokenizer extends Tokenizer {
  private readonly readings: DecodeCount

  constructor(bytes: Uint8Array, options: DecodeOptions, readings: DecodeCount) {
    super(bytes, options)
    this.readings = readings
  }

  override next(): Token {
    const token = super.next()
    if (token.type === Type.string) token.value = this.unmarked(token.value)
    return token
  }

  private unmarked(text: string): string {
    let marks = 0
    while (text.charCodeAt(marks) === MARK_CODE) marks += 1
    if (this.readings === 0) return text.slice(Math.min(marks, 1))
    return marks > this.readings ? text.slice(this.readings) : text
  }
}
