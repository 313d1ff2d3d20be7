/** Declares requests between nodes. `Rpc` uses the declaration to encode, validate and authorise on both ends. */

import { z } from 'zod'
import { CodedError, decode, encode, LIMITS } from '../../base/index.ts'
import type { Roles } from '../roles/role-table.ts'
import { fromJson, toJson } from '../transport/json.ts'

/** A codec for the body of a request or response. A request may declare a zod schema instead, which is then encoded as CBOR. */
interface Body<Sent, Received = Sent> {
  encode(value: Sent): Uint8Array
  /** @throws CodedError `wire.malformed` */
  decode(bytes: Uint8Array, what: string): Received
}

/** An empty body. The receiver ignores any bytes in it. */
export const EMPTY_BODY: Body<void> = { encode: () => new Uint8Array(), decode: () => undefined }

/** An empty CBOR map. */
export const EMPTY_OBJECT_SCHEMA = z.object({})

const errorText = z.string().max(LIMITS.errorTextBytesMax)
/** The wire format of a `CodedError` sent by another node. */
export const peerErrorSchema = z.object({ code: z.string().max(64), message: errorText, hint: errorText })

/** Creates a codec that uses JSON instead of CBOR. Needed for bodies that contain views, whose schemas expect JSON. */
export const jsonBodyCodec = <Value>(
  schema: z.ZodType<Value>,
  bytesMax = Number.POSITIVE_INFINITY,
): Body<Value> => ({
  encode: (value) => Buffer.from(toJson(value)),
  decode: (bytes, what) => {
    if (bytes.length > bytesMax) throw new CodedError('wire.malformed', { what, reason: 'it is too long' })
    return fromJson(schema, Buffer.from(bytes).toString(), what)
  },
})

export interface PeerRequest<Asked, Received, Given, Answer> {
  /** The RPC method name that is sent to the peer. */
  readonly name: string
  /** The roles that may send the request. Both nodes enforce this. */
  readonly roles: Roles
  readonly input: Body<Asked, Received>
  readonly output: Body<Given, Answer>
  /** The request is safe to repeat, so it is resent when its connection is replaced. */
  readonly isIdempotent?: true
  /** The entry that the responder adds to its audit log after answering. */
  audit?(input: Received): { readonly action: string; readonly subject: string }
}

type AnyBody = z.ZodType | Body<never, unknown>
/** Lets a sender pass `readonly` values and omit fields that have defaults. */
type Sendable<Value> = Value extends Uint8Array | string | number
  ? Value
  : Value extends object
    ? { readonly [Key in keyof Value]: Sendable<Value[Key]> }
    : Value
type SentAs<Of> = Of extends z.ZodType
  ? Sendable<z.input<Of>>
  : Of extends Body<infer Sent, unknown>
    ? Sent
    : never
type ReadAs<Of> = Of extends z.ZodType ? z.output<Of> : Of extends Body<never, infer Read> ? Read : never

export function peerRequest<Input extends AnyBody, Output extends AnyBody>(
  name: string,
  declared: Pick<PeerRequest<never, ReadAs<Input>, never, unknown>, 'roles' | 'audit' | 'isIdempotent'> & {
    readonly input: Input
    readonly output: Output
  },
): PeerRequest<SentAs<Input>, ReadAs<Input>, SentAs<Output>, ReadAs<Output>> {
  return { ...declared, name, input: bodyOf(declared.input), output: bodyOf(declared.output) }
}

function bodyOf<Of extends AnyBody>(body: Of): Body<SentAs<Of>, ReadAs<Of>> {
  const cbor = body instanceof z.ZodType && {
    encode: (value: unknown) => encode(value),
    decode: (bytes: Uint8Array, what: string) => decode(body, bytes, what),
  }
  return (cbor || body) as Body<SentAs<Of>, ReadAs<Of>>
}
