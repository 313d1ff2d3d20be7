/**
 * The whole replicated state as bytes: `[version, [[key, value], …]]` with the records of a store, in the order of
 * their keys. Replicas that applied the same log create the same bytes.
 *
 * A received snapshot is checked completely before anything is stored. If a node stored one that it could not read
 * again, it could never start.
 */
import { z } from 'zod'
import { bytesSchema, CodedError, checkLimit, decode, encode, LIMITS } from '../base/index.ts'
import { AuthorityTables } from './tables.ts'

const SNAPSHOT_VERSION = 1

const snapshot = z.tuple([
  z.literal(SNAPSHOT_VERSION, { error: 'another version of populi made it' }),
  z.array(z.tuple([z.string(), bytesSchema])),
])

export function encodeSnapshot(tables: AuthorityTables): Uint8Array {
  return encode([SNAPSHOT_VERSION, tables.records()])
}

/**
 * Decodes and validates a snapshot for `AuthorityStateMachine.install`.
 * @throws CodedError `limit.exceeded` above `LIMITS.snapshotBytesMax`, `wire.malformed`
 */
export function decodeSnapshot(data: Uint8Array): ReadonlyMap<string, Uint8Array> {
  checkLimit('the snapshot of the lease authority', data.length, LIMITS.snapshotBytesMax, 'bytes')
  const [, list] = decode(snapshot, data, 'authority snapshot')
  const records = new Map(list)
  const isOrdered = list.every(([key], at) => at === 0 || (list[at - 1]?.[0] ?? key) < key)
  if (!isOrdered) {
    throw new CodedError('wire.malformed', { what: 'authority snapshot', reason: 'records out of order' })
  }
  new AuthorityTables().restore(records)
  return records
}
