/**
 * The change between two versions of a node record, for nodes that have the previous one. A record has about 2 KiB,
 * while the values that change from minute to minute (running tasks, free memory) take a few dozen bytes.
 *
 * A change names top-level fields. `capabilities`, the only field whose parts could change alone, is small and changes
 * only with the hardware, so it is sent as a whole. A change can therefore be applied without knowledge of any field,
 * which includes fields of newer versions. Rejected: paths into nested values (JSON Patch, RFC 6902, and Merge Patch,
 * RFC 7396, in which `null` removes a field, while the contract distinguishes `null` from absent).
 *
 * Two values are equal when their canonical encodings are, because the encoding is signed and sent.
 */
import { CodedError, encode, findFirstDifference, LIMITS, validateDecoded } from '../base/index.ts'
import type { NodeRecordDelta } from './gossip.ts'
import { type NodeRecord, nodeRecordSchema } from './node-record.ts'

type FieldChanges = Pick<NodeRecordDelta, 'set' | 'unset'>

/** Computes the delta from `old` to `next`. @returns `undefined` if the delta is not smaller than `next`, or exceeds its limits. */
export function diffNodeRecords(old: NodeRecord, next: NodeRecord): FieldChanges | undefined {
  const before = new Map(fieldsOf(old))
  const after = new Map(fieldsOf(next))
  const set = Object.fromEntries([...after].filter(([name, value]) => !isSame(before.get(name), value)))
  const unset = [...before.keys()].filter((name) => !after.has(name))
  const fits =
    unset.length <= LIMITS.recordFieldsMax && unset.every((name) => name.length <= LIMITS.idBytesMax)
  return fits && encode({ set, unset }).length < encode(next).length ? { set, unset } : undefined
}

/**
 * Applies a change to `old`. @throws CodedError `wire.malformed` when the result is no node record, or a field is both
 * set and unset.
 */
export function applyRecordChange(old: NodeRecord, { set, unset }: FieldChanges): NodeRecord {
  const gone = new Set(unset)
  for (const name of Object.keys(set))
    if (gone.has(name))
      throw new CodedError('wire.malformed', { what: 'record change', reason: `${name} is set and unset` })
  const kept = fieldsOf(old).filter(([name]) => !gone.has(name))
  return validateDecoded(nodeRecordSchema, { ...Object.fromEntries(kept), ...set }, 'record change')
}

/** Leaves out fields that are `undefined`, because they are not sent. */
function fieldsOf(record: NodeRecord): [string, unknown][] {
  return Object.entries(record).filter(([, value]) => value !== undefined)
}

function isSame(one: unknown, other: unknown): boolean {
  if (one === other) return true
  if (typeof one !== 'object' || typeof other !== 'object') return false
  return findFirstDifference(encode(one), encode(other)) === undefined
}
