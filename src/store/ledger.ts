/**
 * The expected contents of the whole store, in one record that every batch rewrites.
 *
 * A checksum in each record detects a changed record but never a missing one, and LevelDB can lose whole batches
 * silently: its log reader skips a record that does not fit and continues. So each batch also carries the number of
 * records and a digest over them for every section. When a batch is missing, the surviving ledger and the surviving
 * records disagree, whichever section the batch changed. One case remains: when the *newest* batches are lost together
 * with their ledgers, the store looks like an older one. `batch` counts the batches, and the high-water mark outside
 * the database shows how many there should be.
 *
 * The ledger is written with every batch, so it is stored as one flat list of numbers: `batch`, then count and digest
 * of each section in the order of `SECTIONS`.
 */
import { z } from 'zod'
import { encode } from '../base/index.ts'
import { SECTIONS, type Section, singletonKey } from './keyspace.ts'
import { decodeCheckedRecord, decodePayload, type EncodedStoreRecord, encodeCheckedRecord } from './record.ts'

export interface Fingerprint {
  readonly count: number
  /** A checksum over all records of the section; 0 if the section is empty. */
  readonly digest: number
}

type Fingerprints = Readonly<Record<Section, Fingerprint>>

export interface IntegrityLedger {
  /** Number of batches since the store was created. */
  readonly batch: number
  readonly sections: Fingerprints
}

export const EMPTY_FINGERPRINT: Fingerprint = { count: 0, digest: 0 }

const number = z.int().nonnegative()
const ledgerSchema = z.array(number).length(1 + 2 * SECTIONS.length)

export function emptyIntegrityLedger(): IntegrityLedger {
  return { batch: 0, sections: sectionsFrom(() => EMPTY_FINGERPRINT) }
}

export function encodeIntegrityLedger({ batch, sections }: IntegrityLedger): EncodedStoreRecord {
  const numbers = [batch]
  for (const section of SECTIONS) numbers.push(sections[section].count, sections[section].digest)
  return encodeCheckedRecord(singletonKey('ledger'), encode(numbers))
}

/** @throws CodedError `store.corrupt` */
export function decodeIntegrityLedger(path: string, key: Uint8Array, value: Uint8Array): IntegrityLedger {
  const what = 'the ledger'
  const { payload } = decodeCheckedRecord(path, what, key, value)
  const [batch = 0, ...numbers] = decodePayload(path, what, ledgerSchema, payload)
  const at = (place: number) => numbers[place] ?? 0
  const sections = sectionsFrom((_, place) => ({ count: at(2 * place), digest: at(2 * place + 1) }))
  return { batch, sections }
}

function sectionsFrom(make: (section: Section, place: number) => Fingerprint): Fingerprints {
  const made = SECTIONS.map((section, place) => [section, make(section, place)] as const)
  return Object.fromEntries(made) as Record<Section, Fingerprint>
}
