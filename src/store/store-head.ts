/**
 * The first records that are read of a store: its format and its ledger. They are compared with the high-water mark.
 *
 * Format 2 introduced the high-water mark and the compact ledger. A store of format 1 is migrated when it is first
 * opened: it gets its mark first, and then the new format in one batch, so a crash between the two repeats the
 * migration. After that, a store without its mark counts as damaged.
 */
import { z } from 'zod'
import { CodedError, encode } from '../base/index.ts'
import type { BatchWriter } from './batch-writer.ts'
import type { Operation, RecordSource, StorageEngine } from './engine.ts'
import { SECTION_KEY_PREFIX, singletonKey } from './keyspace.ts'
import {
  decodeIntegrityLedger,
  emptyIntegrityLedger,
  encodeIntegrityLedger,
  type IntegrityLedger,
} from './ledger.ts'
import { corruptStoreError, decodeCheckedRecord, decodePayload, encodeCheckedRecord } from './record.ts'

/** Version of the layout as a whole: keys, sections, ledger, mark. */
const FORMAT_VERSION = 2
const FORMAT = 'the format record'
const formatSchema = z.object({ format: z.int().positive() })

export interface StoreHead {
  readonly format: number
  readonly ledger: IntegrityLedger
}

/** Reads the store's format version and ledger; `undefined` if the store is empty. @throws CodedError `store.version`, `store.corrupt` */
export async function readStoreHead(source: RecordSource): Promise<StoreHead | undefined> {
  const { path } = source
  let format: number | undefined
  await source.scan(SECTION_KEY_PREFIX.format, (key, value) => {
    format = decodePayload(
      path,
      FORMAT,
      formatSchema,
      decodeCheckedRecord(path, FORMAT, key, value).payload,
    ).format
    if (format > FORMAT_VERSION)
      throw new CodedError('store.version', { path, got: format, max: FORMAT_VERSION })
  })
  const ledger = await readLedger(source, format ?? FORMAT_VERSION)
  if (format === undefined && ledger === undefined && (await isEmpty(source))) return undefined
  if (format === undefined) throw corruptStoreError(path, `${FORMAT} is missing`)
  if (ledger === undefined) throw corruptStoreError(path, 'the ledger is missing')
  return { format, ledger }
}

/**
 * Checks that no acknowledged batch is missing: the high-water mark may lag the ledger after a crash, but must never be ahead of it.
 * @param mark the batch number in the mark file, if there is one.
 * @throws CodedError `store.lost_batches`, `store.corrupt`
 */
export function checkHighWaterMark(
  path: string,
  { format, ledger }: StoreHead,
  mark: number | undefined,
): void {
  if (mark === undefined && format >= 2) throw corruptStoreError(path, 'the high-water mark is missing')
  if (mark !== undefined && mark > ledger.batch)
    throw new CodedError('store.lost_batches', {
      path,
      count: mark - ledger.batch,
      got: ledger.batch,
      acknowledged: mark,
    })
}

/** Writes the first batch of a new store. @throws CodedError `store.write_failed` */
export async function writeStoreHead(engine: StorageEngine): Promise<IntegrityLedger> {
  const ledger = emptyIntegrityLedger()
  await engine.mark.start(ledger.batch)
  const { key, value } = encodeIntegrityLedger(ledger)
  await engine.write([putFormat(), { type: 'put', key, value }])
  return ledger
}

/** @throws CodedError `store.write_failed` */
export async function migrateStoreFormat(writer: BatchWriter, { format }: StoreHead): Promise<void> {
  if (format < FORMAT_VERSION) await writer.write({ operations: [putFormat()], accept: () => ({}) })
}

function putFormat(): Operation {
  const { key, value } = encodeCheckedRecord(singletonKey('format'), encode({ format: FORMAT_VERSION }))
  return { type: 'put', key, value }
}

async function readLedger(source: RecordSource, format: number): Promise<IntegrityLedger | undefined> {
  let ledger: IntegrityLedger | undefined
  await source.scan(SECTION_KEY_PREFIX.ledger, (key, value) => {
    ledger = decodeIntegrityLedger(source.path, key, value, format)
  })
  return ledger
}

async function isEmpty(source: RecordSource): Promise<boolean> {
  let records = 0
  for (const prefix of Object.values(SECTION_KEY_PREFIX))
    await source.scan(prefix, () => {
      records += 1
    })
  return records === 0
}
