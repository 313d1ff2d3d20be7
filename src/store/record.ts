/**
 * The checked record: `version (1 byte) · check (4 bytes) · payload`. The check is a CRC-32 over key, version and
 * payload, so a value that LevelDB returns under a wrong key is found as well as one with a flipped bit. LevelDB
 * verifies its table blocks only on request, and the `level` package offers no such option.
 *
 * Key, header and payload lie in one buffer, so that sealing copies the payload once and computes the check in two
 * passes. A busy voter seals hundreds of records for each batch.
 */
import { crc32 } from 'node:zlib'
import type { z } from 'zod'
import { CodedError, decode } from '../base/index.ts'

/** The format of the payload. 1: CBOR. 3: entries of the Raft log in fixed fields (`log-records.ts`). Any change takes a new number. */
type RecordVersion = 1 | 3
const RECORD_VERSION_MAX = 3
const HEADER_BYTES = 5

export interface CheckedRecord {
  /** The record's checksum. It chains the runs of the log and goes into the fingerprint of the section. */
  readonly check: number
  readonly version: RecordVersion
  readonly payload: Uint8Array
}

export interface EncodedStoreRecord {
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly check: number
}

/** A buffer for building a checksummed record. Write the key at offset 0 and the payload at `payloadAt`, then call `seal`. */
export class RecordDraft {
  readonly bytes: Buffer
  readonly payloadAt: number
  private readonly keyBytes: number

  constructor(keyBytes: number, payloadBytes: number) {
    this.keyBytes = keyBytes
    this.payloadAt = keyBytes + HEADER_BYTES
    this.bytes = Buffer.allocUnsafe(this.payloadAt + payloadBytes)
  }

  seal(version: RecordVersion): EncodedStoreRecord {
    const { bytes, keyBytes, payloadAt } = this
    bytes[keyBytes] = version
    const check = crc32(bytes.subarray(payloadAt), crc32(bytes.subarray(0, keyBytes + 1)))
    bytes.writeUInt32BE(check, keyBytes + 1)
    return { key: bytes.subarray(0, keyBytes), value: bytes.subarray(keyBytes), check }
  }
}

/** Wraps a payload, in CBOR or the caller's own format, in a checksummed record. */
export function encodeCheckedRecord(key: Uint8Array, payload: Uint8Array): EncodedStoreRecord {
  const draft = new RecordDraft(key.length, payload.length)
  draft.bytes.set(key)
  draft.bytes.set(payload, draft.payloadAt)
  return draft.seal(1)
}

/**
 * @param path, what identify the record in errors.
 * @throws CodedError `store.corrupt` on a checksum mismatch, `store.version` when a newer program wrote the record.
 */
export function decodeCheckedRecord(
  path: string,
  what: string,
  key: Uint8Array,
  value: Uint8Array,
): CheckedRecord {
  if (value.length < HEADER_BYTES) throw corruptStoreError(path, what)
  const view = new DataView(value.buffer, value.byteOffset)
  const version = view.getUint8(0)
  const check = view.getUint32(1)
  // Return a plain `Uint8Array`, not LevelDB's Buffer, so that `slice` on the payload makes a copy as callers expect.
  const payload = new Uint8Array(value.buffer, value.byteOffset + HEADER_BYTES, value.length - HEADER_BYTES)
  if (check !== crc32(payload, crc32(Uint8Array.of(version), crc32(key)))) throw corruptStoreError(path, what)
  if (version !== 1 && version !== 3)
    throw new CodedError('store.version', { path, got: version, max: RECORD_VERSION_MAX })
  return { check, version, payload }
}

/** @throws CodedError `store.corrupt` when the payload does not match `schema`. */
export function decodePayload<Schema extends z.ZodType>(
  path: string,
  what: string,
  schema: Schema,
  payload: Uint8Array,
): z.output<Schema> {
  try {
    return decode(schema, payload, what)
  } catch (cause) {
    throw corruptStoreError(path, what, cause)
  }
}

/** Called for each corruption found. Opening a store throws the error; checking a store collects it and continues. */
export type CorruptionHandler = (damage: CodedError) => void

export const throwOnDamage: CorruptionHandler = (damage) => {
  throw damage
}

/** Runs `read` and passes any `CodedError` to `onDamage`. @throws every other error */
export function catchStoreDamage(onDamage: CorruptionHandler, read: () => void): void {
  try {
    read()
  } catch (thrown) {
    if (!(thrown instanceof CodedError)) throw thrown
    onDamage(thrown)
  }
}

/** Reports a permission error as such, so that it is not mistaken for corruption. @throws CodedError `store.unreadable` */
export function throwIfPermissionDenied(path: string, cause: unknown): void {
  const code = cause instanceof Error && 'code' in cause ? cause.code : undefined
  if (code === 'EACCES' || code === 'EPERM')
    throw new CodedError('store.unreadable', { path, reason: code }, { cause })
}

/** `what` names the damaged or missing part, e.g. `raft entry 17`. */
export function corruptStoreError(path: string, what: string, cause?: unknown): CodedError {
  return new CodedError('store.corrupt', { path, what }, { cause })
}
