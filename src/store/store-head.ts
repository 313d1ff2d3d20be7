/** The first records that are read of a store: its format and its ledger. They are compared with the high-water mark. */
import { z } from 'zod'
import { CodedError, encode } from '../base/index.ts'
import type { Operation, RecordSource, StorageEngine } from './engine.ts'
import { DATA_FORMAT } from './format.ts'
import { SECTION_KEY_PREFIX, singletonKey } from './keyspace.ts'
import {
  decodeIntegrityLedger,
  emptyIntegrityLedger,
  encodeIntegrityLedger,
  type IntegrityLedger,
} from './ledger.ts'
import { corruptStoreError, decodeCheckedRecord, decodePayload, encodeCheckedRecord } from './record.ts'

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
    if (format > DATA_FORMAT) throw new CodedError('store.version', { path, got: format, max: DATA_FORMAT })
  })
  const ledger = await readLedger(source)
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
export function checkHighWaterMark(path: string, { ledger }: StoreHead, mark: number | undefined): void {
  if (mark === undefined) throw corruptStoreError(path, 'the high-water mark is missing')
  if (mark > ledger.batch)
    throw new CodedError('store.lost_batches', {
      path,
      count: mark - ledger.batch,
      got: ledger.batch,
      acknowledged: mark,
    })
}

/** Writes the first batch of a new store. @throws CodedError `store.write_failed` */
export async function writeStoreHead(engine: StorageEngine): Promise<StoreHead> {
  const ledger = emptyIntegrityLedger()
  await engine.mark.start(ledger.batch)
  const { key, value } = encodeIntegrityLedger(ledger)
  await engine.write([putFormat(DATA_FORMAT), { type: 'put', key, value }])
  return { format: DATA_FORMAT, ledger }
}

export function putFormat(format: number): Operation {
  const { key, value } = encodeCheckedRecord(singletonKey('format'), encode({ format }))
  return { type: 'put', key, value }
}

async function readLedger(source: RecordSource): Promise<IntegrityLedger | undefined> {
  let ledger: IntegrityLedger | undefined
  await source.scan(SECTION_KEY_PREFIX.ledger, (key, value) => {
    ledger = decodeIntegrityLedger(source.path, key, value)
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
