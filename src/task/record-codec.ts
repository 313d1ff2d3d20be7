/**
 * Encodes the records of both journals as JSON text. A task is written two or three times in its lifecycle, each time with
 * its whole history. CBOR has to sort the names of every map, so it takes three times as long as JSON (31 µs against 9
 * µs for one record).
 */
import type { z } from 'zod'
import { CodedError, validateDecoded } from '../base/index.ts'
import type { JournalRecord } from './journal-store.ts'

const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { fatal: true })

/** Encodes a journal record as JSON. @param record must hold only JSON values; `undefined` fields are omitted. */
export const encodeRecord = (record: object): Uint8Array => encoder.encode(JSON.stringify(record))

/** @throws CodedError `wire.malformed` */
export function decodeRecord<Schema extends z.ZodType>(
  schema: Schema,
  bytes: Uint8Array,
  what: string,
): z.output<Schema> {
  let value: unknown
  try {
    value = JSON.parse(decoder.decode(bytes))
  } catch (cause) {
    throw new CodedError('wire.malformed', { what, reason: 'not JSON' }, { cause })
  }
  return validateDecoded(schema, value, what)
}

/**
 * Returns the records of a journal that can be read. An unreadable record is reported and stays in the journal, and
 * the other tasks continue.
 */
export function decodeReadableRecords<Record>(
  journal: readonly JournalRecord[],
  decodeOne: (bytes: Uint8Array) => Record,
  unreadable: (key: string, error: CodedError) => void,
): Record[] {
  return journal.flatMap(({ key, value }) => {
    try {
      return [decodeOne(value)]
    } catch (thrown) {
      if (!(thrown instanceof CodedError)) throw thrown
      unreadable(key, thrown)
      return []
    }
  })
}
