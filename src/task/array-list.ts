/**
 * The rows of a task in the submitter's journal. The record of an array is written again and again as its members end, so a long
 * list of lines or indices has a row of its own, which is written once.
 */

import { CodedError } from '../base/index.ts'
import type { JournalRecord, JournalWrite } from './journal-store.ts'
import { decodeReadableRecords, decodeRecord, encodeRecord } from './record-codec.ts'
import { arrayInputsSchema, decodeTaskRecord, encodeTaskRecord, type TaskRecord } from './task-record.ts'

const LIST_SUFFIX = '-list'
const INLINE_RANGES_MAX = 64

const hasLongList = ({ array }: TaskRecord): boolean =>
  array !== undefined && (array.lines !== undefined || array.indices.length > INLINE_RANGES_MAX)

/** @param isFirst whether this is the first write of the task since the node started. */
export function encodeTaskRows(record: TaskRecord, isFirst: boolean): readonly JournalWrite[] {
  const { taskId, array } = record
  if (array === undefined || !hasLongList(record)) return [{ key: taskId, value: encodeTaskRecord(record) }]
  const { indices, lines, ...rest } = array
  const row = { key: taskId, value: encodeTaskRecord({ ...record, array: { ...rest, indices: [] } }) }
  return isFirst ? [row, { key: taskId + LIST_SUFFIX, value: encodeRecord({ indices, lines }) }] : [row]
}

export const buildTaskRowDeletions = (record: TaskRecord): readonly JournalWrite[] =>
  [record.taskId, ...(hasLongList(record) ? [record.taskId + LIST_SUFFIX] : [])].map((key) => ({
    key,
    value: undefined,
  }))

/** Decodes all tasks of the journal. A record that cannot be read is passed to `unreadable` and skipped. */
export function decodeJournalTasks(
  journal: readonly JournalRecord[],
  unreadable: (key: string, error: CodedError) => void,
): TaskRecord[] {
  const rows = new Map(journal.map(({ key, value }) => [key, value]))
  const decode = (bytes: Uint8Array): TaskRecord => {
    const record = decodeTaskRecord(bytes)
    if (record.array === undefined || record.array.indices.length > 0) return record
    const list = rows.get(record.taskId + LIST_SUFFIX)
    if (list === undefined)
      throw new CodedError('wire.malformed', { what: 'array', reason: 'its list is missing' })
    return {
      ...record,
      array: { ...record.array, ...decodeRecord(arrayInputsSchema, list, 'list of an array') },
    }
  }
  return decodeReadableRecords(
    journal.filter(({ key }) => !key.endsWith(LIST_SUFFIX)),
    decode,
    unreadable,
  )
}
