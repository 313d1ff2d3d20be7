/**
 * The records of the Raft log: entries, hard state, base.
 *
 * Entries that were written together lie in one record, a *run*, under the index of the first entry. LevelDB and its
 * bindings have a cost per record, and a busy voter writes thousands of entries a second. A run counts up to the
 * beginning of the next one, so replacing a suffix does not rewrite the run that it begins in.
 *
 * A run holds the check of the previous run, and its own check covers that value. So the last check vouches for the
 * whole log, and the ledger, which every batch rewrites, names the last index and that check. The first run after a
 * compaction links to the base, which keeps the check of the run before it.
 */
import { z } from 'zod'
import { bytesSchema, encode, logIndex, type PeerId, present, term } from '../base/index.ts'
import type { Entry, HardState, LogBase } from '../raft/index.ts'
import { ENTRY_KEY_BYTES, readUint64, writeEntryKey, writeUint64 } from './keyspace.ts'
import { EMPTY_FINGERPRINT } from './ledger.ts'
import {
  type CheckedRecord,
  corruptStoreError,
  decodePayload,
  type EncodedStoreRecord,
  RecordDraft,
} from './record.ts'

type EntryKind = Entry['kind']

/** The log base as stored on disk. `check` is the checksum that the first run after it links to, or 0 after a snapshot replaced the log. */
export interface StoredLogBase extends LogBase {
  readonly check: number
}

export const INITIAL_STORED_LOG_BASE: StoredLogBase = {
  index: logIndex(0),
  term: term(0),
  configuration: new Uint8Array(),
  check: EMPTY_FINGERPRINT.digest,
}

const count = z.int().nonnegative()

const hardStateSchema = z.strictObject({
  term: count.transform(term),
  // The cast is safe: the peer id was validated before it was stored.
  vote: z.optional(z.string().transform((id) => id as PeerId)),
  commitIndex: count.transform(logIndex),
  votesFrom: z.optional(count.transform(logIndex)),
})

const baseSchema = z.strictObject({
  index: count.transform(logIndex),
  term: count.transform(term),
  configuration: bytesSchema,
  check: count,
})

const ENTRY_RUN_VERSION = 3
const KINDS = ['empty', 'command', 'configuration'] as const satisfies readonly EntryKind[]
/** The size of the previous run's checksum, with which each run of entries starts. */
const CHECK_BYTES = 4
/** The size of an entry's term (8) and kind (1). */
const FIELDS_BYTES = 9
/** The size of an entry's header: term, kind, and the length of the data (4). */
const ENTRY_BYTES = FIELDS_BYTES + 4

/** Encodes consecutive entries as one checksummed record. CBOR is avoided because entries make up most of what a voter writes. */
export function encodeEntryRun(entries: readonly Entry[], previous: number): EncodedStoreRecord {
  let bytesInAll = CHECK_BYTES
  for (const { data } of entries) bytesInAll += ENTRY_BYTES + data.length
  const draft = new RecordDraft(ENTRY_KEY_BYTES, bytesInAll)
  const { bytes, payloadAt } = draft
  writeEntryKey(bytes, present(entries[0], 'an entry of the run').index)
  bytes.writeUInt32BE(previous, payloadAt)
  let at = payloadAt + CHECK_BYTES
  for (const { term, kind, data } of entries) {
    writeUint64(bytes, at, term)
    bytes[at + 8] = KINDS.indexOf(kind)
    bytes.writeUInt32BE(data.length, at + FIELDS_BYTES)
    bytes.set(data, at + ENTRY_BYTES)
    at += ENTRY_BYTES + data.length
  }
  return draft.seal(ENTRY_RUN_VERSION)
}

type RunEntry = Omit<Entry, 'index'>

interface LinkedEntries {
  readonly previous: number
  readonly entries: readonly RunEntry[]
}

/** @throws CodedError `store.corrupt` */
export function decodeEntryRun(
  path: string,
  what: string,
  { version, payload }: CheckedRecord,
): LinkedEntries {
  if (version !== ENTRY_RUN_VERSION) throw corruptStoreError(path, what)
  const view = new DataView(payload.buffer, payload.byteOffset, payload.length)
  const entries: RunEntry[] = []
  for (let at = CHECK_BYTES; at < payload.length;) {
    const dataAt = at + ENTRY_BYTES
    const end = dataAt <= payload.length ? dataAt + view.getUint32(at + FIELDS_BYTES) : 0
    const kind = dataAt <= end && end <= payload.length ? KINDS[view.getUint8(at + 8)] : undefined
    if (kind === undefined) throw corruptStoreError(path, what)
    entries.push({ term: term(readUint64(view, at)), kind, data: payload.subarray(dataAt, end) })
    at = end
  }
  if (entries.length === 0) throw corruptStoreError(path, what)
  return { previous: view.getUint32(0), entries }
}

/** @throws CodedError `store.corrupt` */
export function decodeHardState(path: string, payload: Uint8Array): HardState {
  const state = decodePayload(path, 'hard state', hardStateSchema, payload)
  const { term, vote, commitIndex, votesFrom } = state
  return { term, vote, commitIndex, ...(votesFrom !== undefined && { votesFrom }) }
}

export function encodeHardState({ term, vote, commitIndex, votesFrom }: HardState): Uint8Array {
  return encode({ term, vote, commitIndex, votesFrom })
}

/** @throws CodedError `store.corrupt` */
export function decodeLogBase(path: string, payload: Uint8Array): StoredLogBase {
  return decodePayload(path, 'base of the log', baseSchema, payload)
}

export function encodeLogBase({ index, term, configuration, check }: StoredLogBase): Uint8Array {
  return encode({ index, term, configuration, check })
}
