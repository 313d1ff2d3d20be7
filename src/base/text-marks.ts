/**
 * A text that begins with U+FEFF is written with one more, because many CBOR decoders take the first for a byte order mark
 * ([ADR 0026](../../docs/decisions/0026-entries-that-every-replica-reads-alike.md)). A single one is read as it is.
 */
import { type EncodeOptions, Token, Tokenizer, Type } from 'cborg'

const MARK = '\ufeff'
const MARK_BYTES = Buffer.from(MARK)

/** Whether the bytes contain U+FEFF anywhere. This cheap check lets nearly all messages skip the BOM handling. */
export const mayContainBom = (bytes: Uint8Array): boolean =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(MARK_BYTES)

export const BOM_ENCODERS: NonNullable<EncodeOptions['typeEncoders']> = {
  string: (text: string) => (text.startsWith(MARK) ? new Token(Type.string, MARK + text) : null),
}

/** Strips the U+FEFF that `BOM_ENCODERS` has added. */
export class BomPreservingTokenizer extends Tokenizer {
  override next(): Token {
    const token = super.next()
    if (token.type === Type.string && token.value.startsWith(MARK + MARK)) token.value = token.value.slice(1)
    return token
  }
}
