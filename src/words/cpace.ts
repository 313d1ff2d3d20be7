/**
 * CPace (draft-irtf-cfrg-cpace-21) with ristretto255 and SHA-512. Two sides that know the same password compute the same key from two public shares. An
 * eavesdropper learns nothing about the password, and a side that does not know it can test one guess in each exchange. The names are those of the draft.
 */
import { ristretto255, ristretto255_hasher } from '@noble/curves/ed25519.js'
import { sha512 } from '@noble/hashes/sha2.js'
import { CodedError, present } from '../base/index.ts'

export const SESSION_BYTES = 16
/** The size of a random scalar, whose highest bits are not used. */
export const SCALAR_BYTES = 32

const DSI = 'CPaceRistretto255'
/** SHA-512 reads its input in blocks of this size. */
const BLOCK_BYTES = 128
/** Masks a scalar to below 2²⁵², which is less than the order of the group. */
const HIGHEST_BYTE = 0x0f

type Point = InstanceType<typeof ristretto255.Point>

/** The inputs that both sides know before the exchange. */
export interface CpaceInputs {
  readonly password: string
  /** CI: the channel identifier, which names the purpose of the key. */
  readonly channel: Uint8Array
  /** The session id (`sid` in the CPace draft): random, and new for each exchange. */
  readonly session: Uint8Array
}

/** The message that each side sends to the other. */
export interface CpaceMessage {
  readonly share: Uint8Array
  /** AD: associated data, on which both sides must agree. */
  readonly data: Uint8Array
}

/** Computes a side's public share from its secret `scalar`. */
export function computeCpaceShare(common: CpaceInputs, scalar: Uint8Array): Uint8Array {
  return generatorOf(common).multiply(numberOf(scalar)).toBytes()
}

/**
 * ISK: the shared key.
 * @param own our secret scalar.
 * @param other the peer's share.
 * @param first the initiator's message, and `second` the responder's.
 * @throws CodedError `wire.malformed` for a share that would make the key predictable.
 */
export function deriveCpaceKey(
  session: Uint8Array,
  { own, other }: { readonly own: Uint8Array; readonly other: Uint8Array },
  { first, second }: { readonly first: CpaceMessage; readonly second: CpaceMessage },
): Uint8Array {
  const secret = pointOf(other).multiply(numberOf(own))
  return sha512(
    concatByteArrays(
      concatLengthPrefixed(utf8(`${DSI}_ISK`), session, secret.toBytes()),
      concatLengthPrefixed(first.share, first.data),
      concatLengthPrefixed(second.share, second.data),
    ),
  )
}

/** Concatenates the values, each preceded by its length (`lv_cat` in the CPace draft). */
export const concatLengthPrefixed = (...values: readonly Uint8Array[]): Uint8Array =>
  concatByteArrays(...values.flatMap((value) => [lengthOf(value), value]))

export const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text)

export function concatByteArrays(...parts: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const part of parts) {
    bytes.set(part, at)
    at += part.length
  }
  return bytes
}

function generatorOf({ password, channel, session }: CpaceInputs): Point {
  const [prefix, secret] = [concatLengthPrefixed(utf8(DSI)), concatLengthPrefixed(utf8(password))]
  // Padding fills the first hash block, so that hashing time does not reveal the password's length.
  const padding = new Uint8Array(Math.max(0, BLOCK_BYTES - 1 - secret.length - prefix.length))
  const hash = sha512(concatByteArrays(prefix, secret, concatLengthPrefixed(padding, channel, session)))
  return present(ristretto255_hasher.deriveToCurve?.(hash), 'the element derivation of RFC 9496')
}

function pointOf(share: Uint8Array): Point {
  let point: Point | undefined
  try {
    point = ristretto255.Point.fromBytes(share)
  } catch {
    // Not a valid group element; rejected below.
  }
  if (point === undefined || point.is0())
    throw new CodedError('wire.malformed', { what: 'share of the words', reason: 'not a valid element' })
  return point
}

function numberOf(scalar: Uint8Array): bigint {
  let number = 0n
  for (const [index, byte] of [...scalar.entries()].toReversed())
    number = (number << 8n) | BigInt(index === SCALAR_BYTES - 1 ? byte & HIGHEST_BYTE : byte)
  return number
}

/** The length in LEB128. */
function lengthOf({ length }: Uint8Array): Uint8Array {
  const bytes: number[] = []
  let rest = length
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80)
  return Uint8Array.of(...bytes, rest)
}
