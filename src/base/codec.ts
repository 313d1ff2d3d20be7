/**
 * Encodes and decodes everything that peers exchange and stores keep, as strict CBOR (RFC 8949). All bytes from outside pass through this file, and a
 * decoded value is `unknown` until a schema has checked it.
 */
import { decode as cborDecode, encode as cborEncode } from 'cborg'
import { z } from 'zod'
import { assert, present } from './assert.ts'
import { encodeCborBytesHeader, ZERO_COPY_BYTES_MIN, ZeroCopyCborTokenizer } from './bulk-cbor.ts'
import { CodedError } from './errors.ts'
import { tryFastDecodeCbor, tryFastEncodeCbor } from './plain-cbor.ts'
import { BOM_ENCODERS, BomPreservingTokenizer, mayContainBom } from './text-marks.ts'

const DECODE_OPTIONS = {
  strict: true,
  allowBigInt: true,
  allowIndefinite: false,
  allowUndefined: false,
  allowNaN: false,
  allowInfinity: false,
  rejectDuplicateMapKeys: true,
} as const

/** The largest one-byte CBOR map header. */
const SHORT_MAP_MAX = 0xb7

const ENCODE_OPTIONS = { ignoreUndefinedProperties: true } as const

/** Encodes a value without its `undefined` fields. */
export function encode(value: unknown): Uint8Array {
  const plain = tryFastEncodeCbor(value)
  if (plain !== undefined) return plain
  const short = cborEncode(value, ENCODE_OPTIONS)
  const bytes = mayContainBom(short)
    ? cborEncode(value, { ...ENCODE_OPTIONS, typeEncoders: BOM_ENCODERS })
    : short
  // For some lengths cborg returns a Buffer. Convert it, because `Buffer.slice` shares memory where `Uint8Array.slice` copies.
  return bytes.constructor === Uint8Array
    ? bytes
    : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
}

/** Like `encode`, but returns chunks. A large `bytes` field becomes the last chunk, without being copied. */
export function encodeZeroCopy(message: object): readonly Uint8Array[] {
  const bytes = 'bytes' in message ? message.bytes : undefined
  if (!(bytes instanceof Uint8Array) || bytes.length < ZERO_COPY_BYTES_MIN) return [encode(message)]
  const others = encode({ ...message, bytes: undefined })
  const head = present(others[0], 'the head of a map')
  assert(head < SHORT_MAP_MAX, 'a message has few fields')
  others[0] = head + 1
  return [Buffer.concat([others, encode('bytes'), encodeCborBytesHeader(bytes.length)]), bytes]
}

/**
 * @param what names the message in the error, such as `raft message`.
 * @throws CodedError `wire.malformed` when the bytes are not CBOR or do not fit the schema.
 */
export function decode<Schema extends z.ZodType>(
  schema: Schema,
  bytes: Uint8Array,
  what: string,
): z.output<Schema> {
  return validateDecoded(schema, decodeUnchecked(bytes, what), what)
}

/** Decodes CBOR without schema validation, for messages that have a faster hand-written reader. @throws as `decode` */
export function decodeUnchecked(bytes: Uint8Array, what: string): unknown {
  const plain = tryFastDecodeCbor(bytes)
  if (plain !== undefined) return plain
  try {
    if (!mayContainBom(bytes)) return cborDecode(bytes, DECODE_OPTIONS)
    const view = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
    const tokenizer = new BomPreservingTokenizer(view, DECODE_OPTIONS)
    return cborDecode(bytes, { ...DECODE_OPTIONS, tokenizer })
  } catch (cause) {
    throw notCbor(what, cause)
  }
}

/** Like `decodeUnchecked`, but large byte strings are views of `bytes`. @throws as `decode` */
export function decodeZeroCopy(bytes: Uint8Array, what: string): unknown {
  if (bytes.length < ZERO_COPY_BYTES_MIN) return decodeUnchecked(bytes, what)
  try {
    return cborDecode(bytes, {
      ...DECODE_OPTIONS,
      tokenizer: new ZeroCopyCborTokenizer(bytes, DECODE_OPTIONS),
    })
  } catch (cause) {
    throw notCbor(what, cause)
  }
}

const notCbor = (what: string, cause: unknown): CodedError =>
  new CodedError('wire.malformed', { what, reason: 'the bytes are not CBOR' }, { cause })

/** The second half of `decode`: checks a value against a schema. @throws as `decode` */
export function validateDecoded<Schema extends z.ZodType>(
  schema: Schema,
  value: unknown,
  what: string,
): z.output<Schema> {
  const result = safeParse(schema, value, what)
  if (result.success) return result.data
  const issue = result.error.issues[0]
  const where = issue === undefined || issue.path.length === 0 ? 'the message' : issue.path.join('.')
  throw new CodedError('wire.malformed', {
    what,
    reason: `${where}: ${issue?.message ?? 'it does not match the schema'}`,
  })
}

function safeParse<Schema extends z.ZodType>(schema: Schema, value: unknown, what: string) {
  try {
    return schema.safeParse(value)
  } catch (cause) {
    // zod throws a TypeError if a `readonly()` schema receives bytes: it freezes even invalid values, and bytes cannot be frozen.
    if (!(cause instanceof TypeError)) throw cause
    throw new CodedError(
      'wire.malformed',
      { what, reason: 'it has bytes instead of a list or a map' },
      { cause },
    )
  }
}

/** The schema of a byte string. `z.instanceof(Uint8Array)` would exclude views of shared buffers. */
export const bytesSchema = z.custom<Uint8Array>((value) => value instanceof Uint8Array, 'expected bytes')
